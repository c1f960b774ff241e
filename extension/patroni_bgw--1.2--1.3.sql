/* extension/patroni_bgw--1.2--1.3.sql */

-- complain if the script is sourced in psql, rather than by ALTER EXTENSION
\echo Use "ALTER EXTENSION patroni_bgw UPDATE TO '1.3'" to load this file. \quit

-- A function with the symbol patroni_command executes the command of its own name:
-- see src/backend/sql_command.c.

-- Backups ---------------------------------------------------------------------

CREATE FUNCTION patroni.backups(OUT label pg_catalog.text,
                                OUT type pg_catalog.text,
                                OUT started_at pg_catalog.float8,
                                OUT finished_at pg_catalog.float8,
                                OUT member pg_catalog.text,
                                OUT database_bytes pg_catalog.int8,
                                OUT repository_bytes pg_catalog.int8,
                                OUT verified_at pg_catalog.float8,
                                OUT verify_error pg_catalog.text)
RETURNS SETOF pg_catalog.record
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL RESTRICTED SECURITY INVOKER NOT LEAKPROOF COST 100 ROWS 20
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.backups IS
'the rows of the view patroni.backup';
REVOKE ALL ON FUNCTION patroni.backups FROM PUBLIC;
GRANT EXECUTE ON FUNCTION patroni.backups TO pg_monitor;

CREATE VIEW patroni.backup
AS SELECT b.label, b.type,
          pg_catalog.to_timestamp(b.started_at) AS started_at,
          pg_catalog.to_timestamp(b.finished_at) AS finished_at,
          b.member, b.database_bytes, b.repository_bytes,
          pg_catalog.to_timestamp(b.verified_at) AS verified_at,
          b.verify_error
     FROM patroni.backups() AS b;
COMMENT ON VIEW patroni.backup IS 'the newest 100 backups in the repository, oldest first';
COMMENT ON COLUMN patroni.backup.label IS 'its name in pgBackRest';
COMMENT ON COLUMN patroni.backup.type IS 'full, incr or diff';
COMMENT ON COLUMN patroni.backup.started_at IS 'when it began';
COMMENT ON COLUMN patroni.backup.finished_at IS 'when it was completed; it can be restored to any later time';
COMMENT ON COLUMN patroni.backup.member IS 'the member that took it; null if that is not known';
COMMENT ON COLUMN patroni.backup.database_bytes IS 'the size of the restored data';
COMMENT ON COLUMN patroni.backup.repository_bytes IS 'what it added to the repository';
COMMENT ON COLUMN patroni.backup.verified_at IS 'when it passed verification; null if it has not';
COMMENT ON COLUMN patroni.backup.verify_error IS 'why it failed verification; null if it has not';
GRANT SELECT ON patroni.backup TO pg_monitor;

CREATE FUNCTION patroni.backup_now(is_full pg_catalog.bool DEFAULT false,
                                   timeout pg_catalog.interval DEFAULT '1h')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.backup_now IS
'have the primary take a backup, and wait for it; the backup continues after a timeout';
REVOKE ALL ON FUNCTION patroni.backup_now FROM PUBLIC;

CREATE FUNCTION patroni.backup_verify(directory pg_catalog.text DEFAULT NULL,
                                      timeout pg_catalog.interval DEFAULT '1h')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.backup_verify IS
'restore the newest backup into a scratch directory on this node, and check it';
REVOKE ALL ON FUNCTION patroni.backup_verify FROM PUBLIC;

-- Passwords -------------------------------------------------------------------

CREATE FUNCTION patroni.rotate_password(role pg_catalog.text,
                                        timeout pg_catalog.interval DEFAULT '15min')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.rotate_password IS
'change a system password on all nodes: superuser, replication, rewind, restapi, dcs or all';
REVOKE ALL ON FUNCTION patroni.rotate_password FROM PUBLIC;

-- Major upgrades --------------------------------------------------------------

CREATE FUNCTION patroni.upgrade(to_version pg_catalog.int4,
                                keep pg_catalog.text DEFAULT NULL,
                                check_only pg_catalog.bool DEFAULT false,
                                bin_dir pg_catalog.text DEFAULT NULL,
                                archive_command pg_catalog.text DEFAULT NULL,
                                restore_command pg_catalog.text DEFAULT NULL,
                                accept_slot_loss pg_catalog.bool DEFAULT false)
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.upgrade IS
'begin to upgrade all members to a new major version of PostgreSQL; patroni.rolling shows the progress';
REVOKE ALL ON FUNCTION patroni.upgrade FROM PUBLIC;
