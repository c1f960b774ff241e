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

CREATE OR REPLACE VIEW patroni.member
(name, role, state, host, port, timeline, lag, tags, pending_restart, api_url, conn_url, version,
 site, replay_lag, product_version)
AS SELECT m.value ->> 'name',
          m.value ->> 'role',
          m.value ->> 'state',
          m.value ->> 'host',
          (m.value ->> 'port')::pg_catalog.int4,
          (m.value ->> 'timeline')::pg_catalog.int8,
          CASE pg_catalog.jsonb_typeof(m.value -> 'lag')
              WHEN 'number' THEN (m.value ->> 'lag')::pg_catalog.int8
          END,
          m.value -> 'tags',
          COALESCE((m.value ->> 'pending_restart')::pg_catalog.bool, false),
          m.value ->> 'api_url',
          m.value ->> 'conn_url',
          m.value ->> 'version',
          m.value ->> 'site',
          CASE pg_catalog.jsonb_typeof(m.value -> 'replay_lag')
              WHEN 'number' THEN (m.value ->> 'replay_lag')::pg_catalog.int8
          END,
          m.value ->> 'product_version'
     FROM pg_catalog.jsonb_array_elements(patroni.snapshot() -> 'cluster' -> 'members') AS m (value);
COMMENT ON COLUMN patroni.member.version IS 'the Patroni version whose protocol it implements';
COMMENT ON COLUMN patroni.member.site IS 'its site; null if it has none';
COMMENT ON COLUMN patroni.member.replay_lag IS 'bytes of the leader''s WAL that it has not replayed; null if that is not known';
COMMENT ON COLUMN patroni.member.product_version IS 'its version of patroni_bgw; null for Patroni and for older releases';

CREATE VIEW patroni.health
(verdict, summary, writes, leader, members_expected, members_up, dcs_is_reachable, dcs_spare_votes)
AS SELECT COALESCE(s.status -> 'health' ->> 'verdict', s.status ->> 'state'),
          COALESCE(s.status -> 'health' ->> 'summary', s.status ->> 'hint'),
          s.status -> 'health' ->> 'writes',
          s.status -> 'health' ->> 'leader',
          (s.status -> 'health' ->> 'members_expected')::pg_catalog.int4,
          (s.status -> 'health' ->> 'members_up')::pg_catalog.int4,
          (s.status -> 'health' -> 'dcs' ->> 'is_reachable')::pg_catalog.bool,
          (s.status -> 'health' -> 'dcs' ->> 'spare_votes')::pg_catalog.int4
     FROM patroni.status() AS s (status);
COMMENT ON VIEW patroni.health IS 'the health of the cluster as this member sees it; patroni.health_reason says why';
COMMENT ON COLUMN patroni.health.verdict IS 'healthy, degraded or down; standalone on a server without a supervisor';
COMMENT ON COLUMN patroni.health.summary IS 'one line of text';
COMMENT ON COLUMN patroni.health.writes IS 'accepted, refused or unknown; read_only in a standby cluster';
COMMENT ON COLUMN patroni.health.leader IS 'name of the leader; null if none is known';
COMMENT ON COLUMN patroni.health.members_expected IS 'number of members that should be up';
COMMENT ON COLUMN patroni.health.members_up IS 'number of members that are up; null without the DCS';
COMMENT ON COLUMN patroni.health.dcs_is_reachable IS 'whether this member can read the DCS';
COMMENT ON COLUMN patroni.health.dcs_spare_votes IS 'how many more servers of the DCS may fail; null if that is not known';

CREATE VIEW patroni.health_reason (code, severity, member, message, hint)
AS SELECT r.value ->> 'code',
          r.value ->> 'severity',
          r.value ->> 'member',
          r.value ->> 'message',
          r.value ->> 'hint'
     FROM patroni.status() AS s (status),
          pg_catalog.jsonb_array_elements((s.status -> 'health' -> 'reasons') || (s.status -> 'health' -> 'notes'))
          WITH ORDINALITY AS r (value, number)
    ORDER BY r.number;
COMMENT ON VIEW patroni.health_reason IS 'the reasons for the verdict in patroni.health, worst first';
COMMENT ON COLUMN patroni.health_reason.code IS 'name of the reason, for programs';
COMMENT ON COLUMN patroni.health_reason.severity IS 'down, degraded, or note, which does not lower the verdict';
COMMENT ON COLUMN patroni.health_reason.member IS 'the member that it concerns; null for the whole cluster';
COMMENT ON COLUMN patroni.health_reason.message IS 'what is wrong';
COMMENT ON COLUMN patroni.health_reason.hint IS 'what to do about it';

CREATE VIEW patroni.dcs_member (name, state)
AS SELECT d.value ->> 'name',
          d.value ->> 'state'
     FROM pg_catalog.jsonb_array_elements(patroni.status() -> 'health' -> 'dcs' -> 'servers') AS d (value);
COMMENT ON VIEW patroni.dcs_member IS 'the servers of the DCS; empty if they cannot be checked from here';
COMMENT ON COLUMN patroni.dcs_member.name IS 'host and port';
COMMENT ON COLUMN patroni.dcs_member.state IS 'leader, follower, learner, up (its role is not known), no_leader (it belongs to no majority) or down';

CREATE VIEW patroni.scheduled_action (action, scheduled_at, member, options)
AS SELECT a.action, a.scheduled_at::pg_catalog.timestamptz, a.member, a.options
     FROM patroni.snapshot() AS s (snapshot),
          LATERAL (SELECT 'switchover',
                          s.snapshot -> 'cluster' -> 'scheduled_switchover' ->> 'at',
                          s.snapshot -> 'cluster' -> 'scheduled_switchover' ->> 'from',
                          pg_catalog.jsonb_strip_nulls(pg_catalog.jsonb_build_object(
                              'candidate', s.snapshot -> 'cluster' -> 'failover' -> 'member',
                              'site', s.snapshot -> 'cluster' -> 'failover' -> 'site'))
                    UNION ALL
                   SELECT 'restart',
                          m.value -> 'scheduled_restart' ->> 'schedule',
                          m.value ->> 'name',
                          (m.value -> 'scheduled_restart') - '{schedule,postmaster_start_time}'::pg_catalog._text
                     FROM pg_catalog.jsonb_array_elements(s.snapshot -> 'cluster' -> 'members') AS m (value))
          AS a (action, scheduled_at, member, options)
    WHERE a.scheduled_at IS NOT NULL
    ORDER BY 2, 3;
COMMENT ON VIEW patroni.scheduled_action IS 'the scheduled switchover and restarts, earliest first';
COMMENT ON COLUMN patroni.scheduled_action.action IS 'switchover or restart';
COMMENT ON COLUMN patroni.scheduled_action.scheduled_at IS 'when it is due';
COMMENT ON COLUMN patroni.scheduled_action.member IS 'the member to restart, or the leader that is to step down';
COMMENT ON COLUMN patroni.scheduled_action.options IS 'the candidate or site of a switchover; the conditions and timeout of a restart';

CREATE FUNCTION patroni.settings(OUT name pg_catalog.text,
                                 OUT setting pg_catalog.text,
                                 OUT source pg_catalog.text)
RETURNS SETOF pg_catalog.record
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL RESTRICTED SECURITY INVOKER NOT LEAKPROOF COST 100 ROWS 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.settings IS
'the rows of the view patroni.setting';
REVOKE ALL ON FUNCTION patroni.settings FROM PUBLIC;
GRANT EXECUTE ON FUNCTION patroni.settings TO pg_monitor;

CREATE VIEW patroni.setting (name, setting, source)
AS SELECT s.name, s.setting, s.source FROM patroni.settings() AS s;
COMMENT ON VIEW patroni.setting IS 'the settings in force on this member, without secrets';
COMMENT ON COLUMN patroni.setting.name IS 'path of the setting, joined by dots';
COMMENT ON COLUMN patroni.setting.setting IS 'its value; a list is JSON, and *** stands for a secret';
COMMENT ON COLUMN patroni.setting.source IS 'file, line and column; an environment variable; dynamic configuration; or default';

CREATE FUNCTION patroni.leader_changes(OUT "time" pg_catalog.timestamptz,
                                       OUT "from" pg_catalog.text,
                                       OUT "to" pg_catalog.text,
                                       OUT cause pg_catalog.text,
                                       OUT without_writes_ms pg_catalog.int8,
                                       OUT is_measured pg_catalog.bool)
RETURNS SETOF pg_catalog.record
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL RESTRICTED SECURITY INVOKER NOT LEAKPROOF COST 100 ROWS 32
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.leader_changes IS
'the rows of the view patroni.leader_change';
REVOKE ALL ON FUNCTION patroni.leader_changes FROM PUBLIC;
GRANT EXECUTE ON FUNCTION patroni.leader_changes TO pg_monitor;

CREATE VIEW patroni.leader_change (changed_at, old_leader, new_leader, cause, duration, is_measured)
AS SELECT c."time", c."from", c."to", c.cause,
          pg_catalog.make_interval(secs => c.without_writes_ms::pg_catalog.float8 / 1000),
          c.is_measured
     FROM patroni.leader_changes() AS c;
COMMENT ON VIEW patroni.leader_change IS 'the last 32 changes of the leader, oldest first';
COMMENT ON COLUMN patroni.leader_change.changed_at IS 'when the new leader took over';
COMMENT ON COLUMN patroni.leader_change.old_leader IS 'null if that is not known';
COMMENT ON COLUMN patroni.leader_change.new_leader IS 'the member that took over';
COMMENT ON COLUMN patroni.leader_change.cause IS 'switchover, manual_failover, lease_expired, primary_stopped, primary_stalled or dcs_outage; null if that is not known';
COMMENT ON COLUMN patroni.leader_change.duration IS 'how long the cluster accepted no writes; null if that is not known';
COMMENT ON COLUMN patroni.leader_change.is_measured IS 'whether duration is counted from the last commit of the old leader, and not estimated';

CREATE FUNCTION patroni.check(timeout pg_catalog.interval DEFAULT '2min',
                              OUT status pg_catalog.text,
                              OUT member pg_catalog.text,
                              OUT message pg_catalog.text,
                              OUT hint pg_catalog.text)
RETURNS SETOF pg_catalog.record
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL RESTRICTED SECURITY INVOKER NOT LEAKPROOF COST 100 ROWS 10
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.check IS
'what would make a failover fail, each with the command that fixes it; changes nothing';
REVOKE ALL ON FUNCTION patroni.check FROM PUBLIC;
GRANT EXECUTE ON FUNCTION patroni.check TO pg_monitor;

REVOKE ALL ON patroni.health, patroni.health_reason, patroni.dcs_member, patroni.scheduled_action,
              patroni.setting, patroni.leader_change FROM PUBLIC;
GRANT SELECT ON patroni.health, patroni.health_reason, patroni.dcs_member, patroni.scheduled_action,
                patroni.setting, patroni.leader_change TO pg_monitor;

-- Commands --------------------------------------------------------------------

CREATE FUNCTION patroni.switchover_to_site(site pg_catalog.text,
                                           scheduled_at pg_catalog.timestamptz DEFAULT NULL,
                                           wait pg_catalog.bool DEFAULT true,
                                           timeout pg_catalog.interval DEFAULT '60s',
                                           reason pg_catalog.text DEFAULT NULL)
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.switchover_to_site IS
'switch over to the best member of a site, now or at a given time';
REVOKE ALL ON FUNCTION patroni.switchover_to_site FROM PUBLIC;

CREATE FUNCTION patroni.flush_switchover()
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.flush_switchover IS
'cancel the scheduled switchover';
REVOKE ALL ON FUNCTION patroni.flush_switchover FROM PUBLIC;

CREATE FUNCTION patroni.schedule_restart(scheduled_at pg_catalog.timestamptz,
                                         member pg_catalog.text DEFAULT NULL,
                                         pending pg_catalog.bool DEFAULT false,
                                         postgres_version pg_catalog.text DEFAULT NULL,
                                         start_timeout pg_catalog.interval DEFAULT NULL)
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.schedule_restart IS
'restart PostgreSQL on a member, by default this one, at a given time; replaces the member''s scheduled restart';
REVOKE ALL ON FUNCTION patroni.schedule_restart FROM PUBLIC;

CREATE FUNCTION patroni.flush_restart(member pg_catalog.text DEFAULT NULL)
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.flush_restart IS
'cancel the scheduled restart of a member, by default this one';
REVOKE ALL ON FUNCTION patroni.flush_restart FROM PUBLIC;

CREATE FUNCTION patroni.replace_config(config pg_catalog.jsonb)
RETURNS pg_catalog.jsonb
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.replace_config IS
'replace the whole dynamic configuration of the cluster';
REVOKE ALL ON FUNCTION patroni.replace_config FROM PUBLIC;

CREATE FUNCTION patroni.demote_cluster(host pg_catalog.text DEFAULT NULL,
                                       port pg_catalog.int4 DEFAULT NULL,
                                       restore_command pg_catalog.text DEFAULT NULL,
                                       primary_slot_name pg_catalog.text DEFAULT NULL,
                                       skip_stream_check pg_catalog.bool DEFAULT false,
                                       timeout pg_catalog.interval DEFAULT '10min')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.demote_cluster IS
'make this cluster a standby cluster of another site';
REVOKE ALL ON FUNCTION patroni.demote_cluster FROM PUBLIC;

CREATE FUNCTION patroni.promote_cluster(timeout pg_catalog.interval DEFAULT '10min')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.promote_cluster IS
'make this standby cluster accept writes; WAL that it has not received is lost';
REVOKE ALL ON FUNCTION patroni.promote_cluster FROM PUBLIC;

CREATE FUNCTION patroni.forget(member pg_catalog.text)
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.forget IS
'remove a dead member from the list of expected members';
REVOKE ALL ON FUNCTION patroni.forget FROM PUBLIC;

CREATE FUNCTION patroni.repair_dcs(timeout pg_catalog.interval DEFAULT '5min')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.repair_dcs IS
'remove servers of the built-in DCS that are no longer configured, and free space in it';
REVOKE ALL ON FUNCTION patroni.repair_dcs FROM PUBLIC;

-- Nodes -----------------------------------------------------------------------
--
-- Adding, removing and replacing nodes.

CREATE FUNCTION patroni.node_list(timeout pg_catalog.interval DEFAULT '1min',
                                  OUT node pg_catalog.text,
                                  OUT host pg_catalog.text,
                                  OUT member pg_catalog.text,
                                  OUT vote pg_catalog.text)
RETURNS SETOF pg_catalog.record
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL RESTRICTED SECURITY INVOKER NOT LEAKPROOF COST 100 ROWS 5
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.node_list IS
'the nodes of the cluster, the state of their members, and whether they vote in the DCS';
REVOKE ALL ON FUNCTION patroni.node_list FROM PUBLIC;
GRANT EXECUTE ON FUNCTION patroni.node_list TO pg_monitor;

CREATE FUNCTION patroni.node_add(address pg_catalog.text,
                                 name pg_catalog.text DEFAULT NULL,
                                 witness pg_catalog.bool DEFAULT false,
                                 timeout pg_catalog.interval DEFAULT '6min')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.node_add IS
'admit a new node; returns the command that sets it up';
REVOKE ALL ON FUNCTION patroni.node_add FROM PUBLIC;

CREATE FUNCTION patroni.node_remove(node pg_catalog.text,
                                    timeout pg_catalog.interval DEFAULT '6min')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.node_remove IS
'stop a member, and remove its vote, its slots and its lines in pg_hba.conf';
REVOKE ALL ON FUNCTION patroni.node_remove FROM PUBLIC;

CREATE FUNCTION patroni.node_replace(node pg_catalog.text,
                                     address pg_catalog.text,
                                     name pg_catalog.text DEFAULT NULL,
                                     witness pg_catalog.bool DEFAULT false,
                                     timeout pg_catalog.interval DEFAULT '6min')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.node_replace IS
'remove a node and admit a new one in its place; returns the command that sets it up';
REVOKE ALL ON FUNCTION patroni.node_replace FROM PUBLIC;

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

CREATE FUNCTION patroni.citus_switchover(group_id pg_catalog.int4,
                                         candidate pg_catalog.text DEFAULT NULL,
                                         scheduled_at pg_catalog.timestamptz DEFAULT NULL,
                                         timeout pg_catalog.interval DEFAULT '60s')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.citus_switchover IS 'change the primary of any group of a Citus cluster without data loss';
REVOKE ALL ON FUNCTION patroni.citus_switchover FROM PUBLIC;

-- Two sites -------------------------------------------------------------------
--
-- Clusters that fail over to each other through a witness.

CREATE VIEW patroni.site
(name, is_local, role, state, leader, members, timeline, lsn, lag, mode, can_take_over, reason, reported_at)
AS SELECT s.value ->> 'name',
          (s.value ->> 'is_local')::pg_catalog.bool,
          s.value ->> 'role',
          s.value ->> 'state',
          s.value ->> 'leader',
          (s.value ->> 'member_count')::pg_catalog.int4,
          (s.value ->> 'timeline')::pg_catalog.int8,
          (s.value ->> 'lsn')::pg_catalog.pg_lsn,
          (s.value ->> 'lag')::pg_catalog.int8,
          s.value ->> 'mode',
          (s.value ->> 'can_take_over')::pg_catalog.bool,
          s.value ->> 'reason',
          (s.value ->> 'reported_at')::pg_catalog.timestamptz
     FROM pg_catalog.jsonb_array_elements(patroni.status() -> 'health' -> 'multisite' -> 'sites') AS s (value);
COMMENT ON VIEW patroni.site IS 'both sites as the witness shows them, the primary site first; empty without the section multisite';
COMMENT ON COLUMN patroni.site.name IS 'its multisite.name';
COMMENT ON COLUMN patroni.site.is_local IS 'whether this server belongs to the site';
COMMENT ON COLUMN patroni.site.role IS 'primary or standby';
COMMENT ON COLUMN patroni.site.state IS 'accepts writes, no primary, streaming or not streaming; unknown if the row is outdated';
COMMENT ON COLUMN patroni.site.leader IS 'its primary or standby leader';
COMMENT ON COLUMN patroni.site.members IS 'number of its members';
COMMENT ON COLUMN patroni.site.timeline IS 'timeline of its leader';
COMMENT ON COLUMN patroni.site.lsn IS 'WAL position of its leader';
COMMENT ON COLUMN patroni.site.lag IS 'bytes of WAL that the standby site lacks';
COMMENT ON COLUMN patroni.site.mode IS 'automatic, manual or observe';
COMMENT ON COLUMN patroni.site.can_take_over IS 'whether the standby site could replace the primary site';
COMMENT ON COLUMN patroni.site.reason IS 'what the site does, and why';
COMMENT ON COLUMN patroni.site.reported_at IS 'when its leader wrote these values, by that host''s clock';
GRANT SELECT ON patroni.site TO pg_monitor;

CREATE FUNCTION patroni.site_switchover(target_site pg_catalog.text DEFAULT NULL,
                                        timeout pg_catalog.interval DEFAULT '10min')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.site_switchover IS
'exchange the roles of two sites without data loss; on the primary it does not wait for the result';
REVOKE ALL ON FUNCTION patroni.site_switchover FROM PUBLIC;

CREATE FUNCTION patroni.site_failover(target_site pg_catalog.text DEFAULT NULL,
                                      accept_data_loss pg_catalog.bool DEFAULT false,
                                      other_site_is_off pg_catalog.bool DEFAULT false,
                                      timeout pg_catalog.interval DEFAULT '10min')
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.site_failover IS
'make a site, by default this one, the primary site after the other has failed; WAL that it has not received is lost';
REVOKE ALL ON FUNCTION patroni.site_failover FROM PUBLIC;

CREATE FUNCTION patroni.site_leave(other_site_is_off pg_catalog.bool DEFAULT false)
RETURNS pg_catalog.text
LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 100
AS 'MODULE_PATHNAME', 'patroni_command';
COMMENT ON FUNCTION patroni.site_leave IS
'make this site an ordinary cluster again, after the section multisite was removed on all its members';
REVOKE ALL ON FUNCTION patroni.site_leave FROM PUBLIC;
