/* extension/patroni_bgw--1.0--1.1.sql */

-- complain if the script is sourced in psql, rather than by ALTER EXTENSION
\echo Use "ALTER EXTENSION patroni_bgw UPDATE TO '1.1'" to load this file. \quit

-- "baton" is a word of our own for what the log calls control of the node.  The
-- columns that have it stay as they are, for queries written for 1.0.

CREATE OR REPLACE VIEW patroni.event ("time", kind, rule, reason, duration, topic)
AS SELECT (e.value ->> 'time')::pg_catalog.timestamptz,
          e.value ->> 'kind',
          e.value ->> 'rule',
          e.value ->> 'reason',
          pg_catalog.make_interval(secs => (e.value ->> 'duration_ms')::pg_catalog.float8 / 1000),
          CASE e.value ->> 'kind' WHEN 'baton' THEN 'control' ELSE e.value ->> 'kind' END
     FROM pg_catalog.jsonb_array_elements(patroni.snapshot() -> 'events')
          WITH ORDINALITY AS e (value, number)
    ORDER BY e.number;
COMMENT ON COLUMN patroni.event.kind IS 'as topic, but baton for control; for queries written for 1.0';
COMMENT ON COLUMN patroni.event.topic IS 'decision, action, command, store or control';

-- also of a server that runs on with the library of 1.0, which says "baton" only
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
COMMENT ON COLUMN patroni.lease.generation IS 'how often control of this node went from one process to the other';
COMMENT ON COLUMN patroni.lease.baton IS 'the same as control; for queries written for 1.0';
COMMENT ON COLUMN patroni.lease.control IS 'which process controls this node: worker, supervisor or none';
COMMENT ON COLUMN patroni.lease.is_waiting_for_sync IS 'whether clients wait after a crash until the synchronous standbys have what was recovered';
COMMENT ON COLUMN patroni.lease.refused_no_sync_standby IS 'writes refused because synchronous standbys were missing for longer than patroni.commit_wait_timeout';
