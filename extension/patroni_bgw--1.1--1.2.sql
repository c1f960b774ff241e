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

CREATE VIEW patroni.citus_group
(group_id, is_local, leader, host, port, state, timeline, standbys, synchronous_standbys,
 synchronous_mode, is_paused, is_current)
AS SELECT (g.value ->> 'group')::pg_catalog.int4,
          (g.value -> 'group') = (c.citus -> 'group'),
          g.value ->> 'leader',
          l.value ->> 'host',
          (l.value ->> 'port')::pg_catalog.int4,
          l.value ->> 'state',
          (l.value ->> 'timeline')::pg_catalog.int8,
          ARRAY(SELECT m.value ->> 'name'
                  FROM pg_catalog.jsonb_array_elements(g.value -> 'members') AS m (value)
                 WHERE m.value ->> 'role' <> 'leader'
                 ORDER BY 1),
          ARRAY(SELECT m.value ->> 'name'
                  FROM pg_catalog.jsonb_array_elements(g.value -> 'members') AS m (value)
                 WHERE m.value ->> 'role' IN ('sync_standby', 'quorum_standby')
                 ORDER BY 1),
          g.value ->> 'synchronous_mode',
          (g.value ->> 'pause')::pg_catalog.bool,
          (c.citus ->> 'is_current')::pg_catalog.bool
     FROM (SELECT patroni.snapshot() -> 'citus') AS c (citus)
          CROSS JOIN pg_catalog.jsonb_array_elements(c.citus -> 'groups') AS g (value)
          LEFT JOIN pg_catalog.jsonb_array_elements(g.value -> 'members') AS l (value)
                 ON l.value ->> 'role' = 'leader'
    ORDER BY 1;
COMMENT ON VIEW patroni.citus_group IS 'the groups of a Citus cluster as the DCS shows them, one a row; empty without Citus';
COMMENT ON COLUMN patroni.citus_group.group_id IS 'number of the group, as groupid in pg_dist_node; 0 is the coordinator';
COMMENT ON COLUMN patroni.citus_group.is_local IS 'whether this server belongs to the group';
COMMENT ON COLUMN patroni.citus_group.leader IS 'member that holds the leader lock; null if none does';
COMMENT ON COLUMN patroni.citus_group.host IS 'host of the leader''s PostgreSQL';
COMMENT ON COLUMN patroni.citus_group.port IS 'port of the leader''s PostgreSQL';
COMMENT ON COLUMN patroni.citus_group.state IS 'state of the leader: running, stopping, ...';
COMMENT ON COLUMN patroni.citus_group.timeline IS 'timeline of the leader';
COMMENT ON COLUMN patroni.citus_group.standbys IS 'the other members that are up';
COMMENT ON COLUMN patroni.citus_group.synchronous_standbys IS 'those of them that are synchronous or in the quorum';
COMMENT ON COLUMN patroni.citus_group.synchronous_mode IS 'off, on or quorum';
COMMENT ON COLUMN patroni.citus_group.is_paused IS 'whether the group is in maintenance mode';
COMMENT ON COLUMN patroni.citus_group.is_current IS 'false if the row may be outdated, because the DCS cannot be read or the supervisor is not running';
GRANT SELECT ON patroni.citus_group TO pg_monitor;
