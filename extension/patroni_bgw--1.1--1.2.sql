/* extension/patroni_bgw--1.1--1.2.sql */

-- complain if the script is sourced in psql, rather than by ALTER EXTENSION
\echo Use "ALTER EXTENSION patroni_bgw UPDATE TO '1.2'" to load this file. \quit

-- Objects are replaced and never dropped, so that dependent views and grants remain.
-- A function with the symbol patroni_command executes the command of its own name:
-- see src/backend/sql_command.c.

-- A running server keeps the library that it was started with.
DO $$
BEGIN
    CREATE FUNCTION patroni.library_probe() RETURNS pg_catalog.text
    LANGUAGE c AS 'MODULE_PATHNAME', 'patroni_command';
    DROP FUNCTION patroni.library_probe();
EXCEPTION WHEN undefined_function THEN
    RAISE object_not_in_prerequisite_state USING
        MESSAGE = 'version 1.2 of extension "patroni_bgw" needs a newer library than this server has loaded',
        DETAIL = 'The server was started before patroni_bgw was upgraded.',
        HINT = 'Restart the members with "patroni_ctl restart --rolling", then repeat the command.';
END
$$;

-- Early builds of 1.1 lacked the last two columns.
CREATE OR REPLACE VIEW patroni.lease
(is_managed, is_enabled, is_open, deadline, remaining_ms, refused_commits, withheld_acks, generation, baton,
 is_isolated, is_exposed, refused_lonely, control, is_waiting_for_sync, refused_no_sync_standby)
AS SELECT (f.fence ->> 'is_managed')::pg_catalog.bool,
          (f.fence ->> 'is_enabled')::pg_catalog.bool,
          (f.fence ->> 'is_open')::pg_catalog.bool,
          (f.fence ->> 'deadline')::pg_catalog.timestamptz,
          (f.fence ->> 'remaining_ms')::pg_catalog.int8,
          (f.fence ->> 'refused_commits')::pg_catalog.int8,
          (f.fence ->> 'withheld_acks')::pg_catalog.int8,
          (f.fence ->> 'generation')::pg_catalog.int4,
          f.fence ->> 'baton',
          (f.fence ->> 'is_isolated')::pg_catalog.bool,
          (f.fence ->> 'is_exposed')::pg_catalog.bool,
          (f.fence ->> 'refused_lonely')::pg_catalog.int8,
          f.fence ->> 'baton',
          (f.fence ->> 'is_exposed')::pg_catalog.bool,
          (f.fence ->> 'refused_lonely')::pg_catalog.int8
     FROM (SELECT patroni.status() -> 'fence') AS f (fence);
COMMENT ON COLUMN patroni.lease.is_waiting_for_sync IS 'whether clients wait after a crash until the synchronous standbys have what was recovered';
COMMENT ON COLUMN patroni.lease.refused_no_sync_standby IS 'writes refused because synchronous standbys were missing for longer than patroni.commit_wait_timeout';

-- Views of the cluster --------------------------------------------------------

-- Commands --------------------------------------------------------------------

CREATE FUNCTION patroni.flush_switchover()
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.flush_switchover IS 'cancel the scheduled switchover';
REVOKE ALL ON FUNCTION patroni.flush_switchover FROM PUBLIC;

-- Standalone servers ----------------------------------------------------------
--
-- A server that preloads the library and has no supervisor.

-- Nodes -----------------------------------------------------------------------
--
-- Adding, removing and replacing nodes.

-- Rolling restart -------------------------------------------------------------
--
-- Restarting, stopping and starting all members.

-- Citus -----------------------------------------------------------------------
--
-- Clusters that are groups of one Citus cluster.
