# The kind of file that images like Spilo make.  No backup is there, so members are made by the second method.
bootstrap:
  post_init: sh -c 'psql -Xqc "CREATE ROLE $0" -d "$1"' "humans"
  dcs:
    ttl: 30
    loop_wait: &loop_wait 10
    retry_timeout: 10
    maximum_lag_on_failover: 33554432
    failsafe_mode: true
    postgresql:
      use_pg_rewind: true
      use_slots: true
      parameters:
        archive_mode: "on"
        archive_timeout: 1800s
        wal_level: hot_standby
        wal_log_hints: 'on'
        wal_compression: 'on'
        max_wal_senders: 10
        hot_standby: 'on'
        tcp_keepalives_idle: 900
        log_line_prefix: '%t [%p]: [%l-1] %c %x %d %u %a %h '
        log_statement: 'ddl'
        autovacuum_vacuum_scale_factor: 0.05
  initdb:
    - encoding: UTF8
    - locale: C.UTF-8
    - data-checksums
    - auth-host: md5
    - auth-local: trust
scope: &scope '@SCOPE@'
restapi:
  listen: '@HOSTIP@:@API_PORT@'
  connect_address: @HOSTIP@:@API_PORT@
@DCS_CONFIG@
postgresql:
  pgpass: @HOME@/pgpass
  use_unix_socket: true
  use_unix_socket_repl: true
  name: '@HOSTNAME@'
  listen: '*:@PORT@'
  connect_address: @HOSTIP@:@PORT@
  data_dir: @HOME@/pgroot/data
  bin_dir: /usr/lib/postgresql/@VERSION@/bin
  parameters:
    archive_command: envdir "@HOME@/env" wal-g wal-push "%p"
    shared_buffers: 32MB
    logging_collector: 'on'
    log_destination: csvlog
    log_directory: ../pg_log
    log_filename: 'postgresql-%u.log'
    log_file_mode: '0644'
    log_rotation_age: '1d'
    shared_preload_libraries: 'pg_stat_statements'
    extwlist.extensions: 'btree_gin,citext'
    unix_socket_directories: /var/run/postgresql
  pg_hba:
    - local   all           all                   trust
    - local   replication   standby               trust
    - host    replication   standby   all         md5
    - host    all           all       all         md5
  recovery_conf:
    restore_command: envdir "@HOME@/env" wal-g wal-fetch "%f" "%p" || false
  authentication:
    superuser:
      username: postgres
      password: 'postgres-pass'
    replication:
      username: standby
      password: 'standby-pass'
  callbacks:
    on_role_change: 'echo humans true'
  create_replica_method:
    - wal_g
    - basebackup
  wal_g:
    command: envdir @HOME@/env wal-g backup-fetch @HOME@/pgroot/data LATEST
    threshold_megabytes: 102400
    retries: 2
    no_master: 1
