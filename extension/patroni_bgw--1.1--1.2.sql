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

CREATE FUNCTION patroni.rolling_restart(pending pg_catalog.bool DEFAULT false,
                                        step_timeout pg_catalog.interval DEFAULT '10min')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.rolling_restart IS
'begin to restart all members, or those with a pending restart, one at a time; see patroni.rolling';
REVOKE ALL ON FUNCTION patroni.rolling_restart FROM PUBLIC;

CREATE FUNCTION patroni.cancel_rolling_restart()
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.cancel_rolling_restart IS
'cancel the rolling restart, or the stop or start of the cluster; the current step is completed';
REVOKE ALL ON FUNCTION patroni.cancel_rolling_restart FROM PUBLIC;

CREATE FUNCTION patroni.stop_cluster(step_timeout pg_catalog.interval DEFAULT '10min')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.stop_cluster IS
'begin to stop PostgreSQL on all members without a failover; patroni_ctl start-cluster starts them';
REVOKE ALL ON FUNCTION patroni.stop_cluster FROM PUBLIC;

CREATE FUNCTION patroni.start_cluster(step_timeout pg_catalog.interval DEFAULT '10min')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.start_cluster IS
'begin to start the stopped members of a paused cluster, the primary first, and resume it';
REVOKE ALL ON FUNCTION patroni.start_cluster FROM PUBLIC;

CREATE VIEW patroni.rolling (operation, state, message, steps_done, started_at, finished_at)
AS SELECT r.record ->> 'operation',
          r.record ->> 'state',
          r.record ->> 'message',
          (SELECT pg_catalog.count(*) FROM pg_catalog.jsonb_array_elements(r.record -> 'steps') AS s (step)
            WHERE s.step ->> 'state' = 'done')::pg_catalog.int4,
          (r.record ->> 'started_at')::pg_catalog.timestamptz,
          (r.record ->> 'finished_at')::pg_catalog.timestamptz
     FROM (SELECT patroni.snapshot() -> 'cluster' -> 'rolling') AS r (record)
    WHERE r.record IS NOT NULL;
COMMENT ON VIEW patroni.rolling IS 'the current or last rolling restart, cluster stop or cluster start';
COMMENT ON COLUMN patroni.rolling.operation IS 'restart, stop or start';
COMMENT ON COLUMN patroni.rolling.state IS 'running, done, failed or canceled';
COMMENT ON COLUMN patroni.rolling.message IS 'what it is doing or waiting for, or why it has ended';
COMMENT ON COLUMN patroni.rolling.steps_done IS 'number of completed steps';
COMMENT ON COLUMN patroni.rolling.started_at IS 'when it was requested';
COMMENT ON COLUMN patroni.rolling.finished_at IS 'when it ended; null while it is running';

CREATE VIEW patroni.rolling_step (step, action, member, state, started_at, finished_at)
AS SELECT s.number::pg_catalog.int4,
          s.step ->> 'action',
          s.step ->> 'member',
          s.step ->> 'state',
          (s.step ->> 'started_at')::pg_catalog.timestamptz,
          (s.step ->> 'finished_at')::pg_catalog.timestamptz
     FROM pg_catalog.jsonb_array_elements(patroni.snapshot() -> 'cluster' -> 'rolling' -> 'steps')
          WITH ORDINALITY AS s (step, number);
COMMENT ON VIEW patroni.rolling_step IS 'the steps of patroni.rolling that have begun';
COMMENT ON COLUMN patroni.rolling_step.step IS 'its number, from 1';
COMMENT ON COLUMN patroni.rolling_step.action IS 'restart, switchover, pause, stop, start or resume';
COMMENT ON COLUMN patroni.rolling_step.member IS 'the member that is restarted, stopped or started; null for pause and resume';
COMMENT ON COLUMN patroni.rolling_step.state IS 'running, catching up, done, failed or canceled';
COMMENT ON COLUMN patroni.rolling_step.started_at IS 'when it began';
COMMENT ON COLUMN patroni.rolling_step.finished_at IS 'when it ended; null while it is in progress';
GRANT SELECT ON patroni.rolling, patroni.rolling_step TO pg_monitor;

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
