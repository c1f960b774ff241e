---
# The kind of file that Ansible roles make: every default is spelled out.
scope: @SCOPE@
name: @HOSTNAME@
namespace: /service

log:
  level: INFO
  traceback_level: ERROR
  format: "%(asctime)s %(levelname)s: %(message)s"
  dateformat: ""
  max_queue_size: 1000
  dir: @HOME@
  file_num: 4
  file_size: 25000000
  loggers:
    patroni.postmaster: WARNING
    urllib3: WARNING

restapi:
  listen: @HOSTIP@:@API_PORT@
  connect_address: @HOSTIP@:@API_PORT@
  request_queue_size: 5
  authentication:
    username: patroni
    password: rest-pass

@DCS_CONFIG@

bootstrap:
  method: initdb
  dcs:
    ttl: 30
    loop_wait: 10
    retry_timeout: 10
    maximum_lag_on_failover: 1048576
    master_start_timeout: 300
    synchronous_mode: false
    synchronous_mode_strict: false
    synchronous_node_count: 1
    postgresql:
      use_pg_rewind: true
      use_slots: true
      parameters:
        max_connections: "100"
        password_encryption: "scram-sha-256"
        max_locks_per_transaction: "512"
        huge_pages: "try"
        shared_buffers: "32MB"
        archive_mode: "on"
        archive_command: "cd ."
        wal_level: "logical"
        wal_keep_size: "2GB"
        wal_log_hints: "on"
        shared_preload_libraries: "pg_stat_statements,auto_explain"
        pg_stat_statements.max: "10000"
        auto_explain.log_min_duration: "10s"
        log_line_prefix: "'%t [%p-%l] %r %q%u@%d '"
        hot_standby_feedback: "on"
  initdb:
    - encoding: UTF8
    - locale: C.UTF-8
    - data-checksums
  pg_hba:
    - host replication replicator @NETWORK@ scram-sha-256
    - host all all @NETWORK@ scram-sha-256

postgresql:
  listen: @HOSTIP@:@PORT@
  connect_address: @HOSTIP@:@PORT@
  use_unix_socket: true
  data_dir: @HOME@/data
  bin_dir: /usr/lib/postgresql/@VERSION@/bin
  config_dir: @HOME@/data
  pgpass: /var/lib/postgresql/.pgpass_patroni
  authentication:
    replication:
      username: replicator
      password: replicator-pass
    superuser:
      username: postgres
      password: postgres-pass
  parameters:
    unix_socket_directories: /var/run/postgresql
  remove_data_directory_on_rewind_failure: false
  remove_data_directory_on_diverged_timelines: false
  create_replica_methods:
    - basebackup
  basebackup:
    max-rate: '1000M'
    checkpoint: 'fast'

watchdog:
  mode: automatic
  device: @HOME@/no_watchdog
  safety_margin: 5

tags:
  nosync: false
  noloadbalance: false
  nofailover: false
  clonefrom: false
