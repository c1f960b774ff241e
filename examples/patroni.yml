# Configuration of one node, for a server of your own with etcd (3.4 or newer).
# Each node has such a file; what differs from node to node is marked "(node)".
# The file holds passwords: chmod 0600 and owned by the user that runs PostgreSQL.

scope: batman                         # name of the cluster; the same on all nodes
namespace: service                    # first part of the keys in the store: /service/batman/...
name: node1                           # (node) name of this member, unique in the cluster

restapi:
  listen: 0.0.0.0:8008                # where the HTTP interface listens
  connect_address: 10.0.0.1:8008      # (node) how other members and load balancers reach it
  authentication:                     # asked for by everything that changes something
    username: admin
    password: CHANGE_ME_REST          # placeholder; any password can also be "password_file: PATH"
#  certfile: /etc/patroni_bgw/node.crt  # HTTPS
#  keyfile: /etc/patroni_bgw/node.key
#  plain_http_checks: true            # with HTTPS, health checks and metrics also answer plain HTTP

etcd3:
  hosts:                              # the etcd servers; one that answers is enough to start
    - 10.0.0.11:2379
    - 10.0.0.12:2379
    - 10.0.0.13:2379
#  protocol: https                    # with TLS
#  cacert: /etc/patroni/etcd-ca.crt   # verifies the servers
#  cert: /etc/patroni/etcd.crt        # client certificate, if the servers ask for one
#  key: /etc/patroni/etcd.key
#  username: patroni                  # if etcd has authentication on
#  password: CHANGE_ME_ETCD           # placeholder

bootstrap:                            # used once, by the node that creates the cluster;
                                      # a node without this section never creates one
  dcs:                                # becomes the dynamic configuration of the cluster
    ttl: 10                           # seconds the leader's lease lives without renewal;
                                      # at least 20 if Patroni members take part
    loop_wait: 5                      # longest pause between two looks at the cluster
    retry_timeout: 3                  # seconds during which an operation of the store is tried again
    maximum_lag_on_failover: 1048576  # bytes a standby may be behind and still be promoted
    synchronous_mode: quorum          # quorum, on or off; with off, a failover can lose commits
    heartbeat_timeout: 2s             # a primary that is silent for so long is replaced
    postgresql:
      use_pg_rewind: true             # rewind a former primary rather than copy it anew
      use_slots: true                 # a replication slot for each member
      parameters:                     # of all servers of the cluster
        max_connections: 100          # controlled: only here, never in the file of a node
        wal_keep_size: 128MB
  initdb:                             # options of initdb
    - encoding: UTF8
    - data-checksums                  # pg_rewind needs checksums or wal_log_hints
    - auth-local: peer
    - auth-host: scram-sha-256

postgresql:
  listen: 0.0.0.0:5432                # listen_addresses and port of the server
  connect_address: 10.0.0.1:5432      # (node) how members and clients reach it
  data_dir: /var/lib/postgresql/15/batman  # not the packaged cluster's, unless that is to be taken over
                                      # (docs/adopt-existing.md); relative paths start where the program was started
  bin_dir: /usr/lib/postgresql/15/bin # without it the programs are looked for in PATH
  pgpass: /var/lib/postgresql/.pgpass-patroni   # password file that is written, mode 0600
  authentication:
    replication:                      # role that standbys replicate with; required
      username: replicator
      password: CHANGE_ME_REPLICATION # placeholder
    superuser:                        # role initdb creates
      username: postgres
      password: CHANGE_ME_SUPERUSER   # placeholder
    rewind:                           # role for pg_rewind; without it the superuser is used
      username: rewinder
      password: CHANGE_ME_REWIND      # placeholder
  pg_hba:                             # the whole of pg_hba.conf
    - local all all peer
    - host all all 127.0.0.1/32 scram-sha-256
    - host replication replicator,patroni_rotation 10.0.0.0/24 scram-sha-256   # the second role is for rotate-password
    - host all all 10.0.0.0/24 scram-sha-256
  parameters:                         # of this server only; wins over the dynamic configuration
    unix_socket_directories: /var/run/postgresql
    shared_preload_libraries: pg_stat_statements   # patroni_bgw is added by itself

tags:                                 # what is special about this member
  nofailover: false                   # true: never promoted
  noloadbalance: false                # true: replica checks of load balancers fail
  clonefrom: false                    # true: preferred source of copies
  nosync: false                       # true: never a synchronous standby
