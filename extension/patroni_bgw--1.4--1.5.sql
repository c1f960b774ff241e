/* extension/patroni_bgw--1.4--1.5.sql */

-- complain if the script is sourced in psql, rather than by ALTER EXTENSION
\echo Use "ALTER EXTENSION patroni_bgw UPDATE TO '1.5'" to load this file. \quit

-- The short status ------------------------------------------------------------

-- It calls only patroni.status(), so it also works on a member that still runs an earlier library.
-- psql prints 12 characters around a value, which leaves 67 in a terminal of 80 columns.
CREATE VIEW patroni.summary (item, value)
AS WITH state (status, health, reason) AS MATERIALIZED (
       SELECT s.status, s.status -> 'health', s.status -> 'health' -> 'reasons' -> 0
         FROM patroni.status() AS s (status)
   ), member (name, is_leader, is_up, is_stale, state, key) AS (
       SELECT h.value ->> 'name',
              (h.value ->> 'is_leader')::pg_catalog.bool,
              (h.value ->> 'is_up')::pg_catalog.bool,
              -- a leader whose lease has expired may be cut off from the others
              h.value ->> 'name' <> state.status -> 'node' ->> 'name'
                  AND state.health -> 'reasons' @> pg_catalog.jsonb_build_array(pg_catalog.jsonb_build_object(
                          'code', 'leader_read_only', 'member', state.status -> 'node' ->> 'name')),
              h.value ->> 'state',
              k.value
         FROM state,
              pg_catalog.jsonb_array_elements(state.health -> 'members') AS h (value)
              LEFT JOIN pg_catalog.jsonb_array_elements(state.status -> 'cluster' -> 'members') AS k (value)
              ON k.value ->> 'name' = h.value ->> 'name'
   ), line (section, name, item, value) AS (
       SELECT l.section, NULL, l.item, l.value
         FROM state,
              LATERAL (VALUES
                  (1, 'cluster', status -> 'node' ->> 'scope'),
                  (2, 'health', COALESCE(health ->> 'verdict', status ->> 'state')),
                  (3, 'writes', pg_catalog.replace(health ->> 'writes', '_', '-')),
                  -- the reason "operation" describes its planned work itself
                  (4, 'planned', CASE WHEN reason ->> 'code' IS DISTINCT FROM 'operation'
                                      THEN pg_catalog.concat_ws(': ', health -> 'planned' ->> 'operation',
                                                                NULLIF(health -> 'planned' ->> 'step', ''))
                                 END),
                  (5, 'reason', reason ->> 'message'),
                  -- a command begins a line
                  (6, 'hint', pg_catalog.regexp_replace(COALESCE(reason ->> 'hint', status ->> 'hint'),
                                                        E'(?<=:) (?=(?:sudo )?patroni_ctl )| (?=\\(if this is intended)',
                                                        E'\n', 'g')),
                  (9, 'details', CASE WHEN health -> 'reasons' -> 1 IS NOT NULL
                                      THEN 'the view patroni.finding has further reasons'
                                      WHEN health -> 'notes' -> 0 IS NOT NULL
                                      THEN 'the view patroni.finding has other findings'
                                 END)
              ) AS l (section, item, value)
       UNION ALL
       SELECT CASE WHEN is_leader THEN 7 ELSE 8 END,
              name,
              CASE WHEN is_leader THEN 'leader' WHEN is_up THEN 'standby' ELSE 'member' END,
              name || CASE WHEN is_up AND is_stale THEN ': last seen ' ELSE ': ' END || pg_catalog.concat_ws(', ',
                  CASE WHEN is_up THEN COALESCE(key ->> 'state', state) ELSE state END,
                  CASE WHEN is_up AND key ->> 'role' IN ('sync_standby', 'quorum_standby') THEN 'synchronous' END,
                  CASE WHEN is_up AND pg_catalog.jsonb_typeof(key -> 'replay_lag') = 'number'
                       THEN 'lag ' || pg_catalog.pg_size_pretty((key ->> 'replay_lag')::pg_catalog.int8)
                  END,
                  CASE WHEN is_up AND key ->> 'pending_restart' = 'true' THEN 'pending restart' END)
         FROM member
   )
   SELECT CASE WHEN part.number = 1 THEN line.item ELSE '' END, part.match[1]
     FROM line,
          pg_catalog.regexp_matches(line.value, E'\\S.{0,66}(?=\\s|$)|\\S+', 'gn')
          WITH ORDINALITY AS part (match, number)
    ORDER BY line.section, line.name COLLATE pg_catalog."C", part.number;
COMMENT ON VIEW patroni.summary IS 'the state of the cluster in a few lines, for people; the wording may change';
COMMENT ON COLUMN patroni.summary.item IS 'what the line describes; empty if it continues the previous line';
COMMENT ON COLUMN patroni.summary.value IS 'text of at most 67 characters, unless one word is longer';

REVOKE ALL ON patroni.summary FROM PUBLIC;
GRANT SELECT ON patroni.summary TO pg_monitor;

-- Changes of the leader ---------------------------------------------------------

COMMENT ON COLUMN patroni.leader_change.cause IS
'switchover, manual_failover, lease_expired, primary_stopped, primary_crashed, primary_stalled or dcs_outage; null if that is not known';
