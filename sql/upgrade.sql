--
-- From each release of the extension to the newest: the result is that of a new
-- installation, and what was made for the old release goes on working.
--
CREATE VIEW catalog (object, definition, privileges, comment) AS
SELECT p.oid::regprocedure::text, pg_get_functiondef(p.oid), p.proacl::text, obj_description(p.oid, 'pg_proc')
  FROM pg_proc p WHERE p.pronamespace = to_regnamespace('patroni')
UNION ALL
SELECT c.oid::regclass::text, pg_get_viewdef(c.oid), c.relacl::text, obj_description(c.oid, 'pg_class')
  FROM pg_class c WHERE c.relnamespace = to_regnamespace('patroni')
UNION ALL
SELECT c.oid::regclass || '.' || a.attname, a.attnum || ' ' || format_type(a.atttypid, a.atttypmod),
       a.attacl::text, col_description(c.oid, a.attnum)
  FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid
 WHERE c.relnamespace = to_regnamespace('patroni') AND a.attnum > 0
UNION ALL
SELECT 'member ' || pg_describe_object(d.classid, d.objid, 0), NULL, NULL, NULL
  FROM pg_depend d JOIN pg_extension e ON d.refclassid = 'pg_extension'::regclass AND d.refobjid = e.oid
 WHERE e.extname = 'patroni_bgw'
UNION ALL
SELECT 'schema', NULL, n.nspacl::text, obj_description(n.oid, 'pg_namespace')
  FROM pg_namespace n WHERE n.nspname = 'patroni';
CREATE TABLE installed AS TABLE catalog;
CREATE VIEW differences AS
SELECT DISTINCT object COLLATE "C"
  FROM ((TABLE catalog EXCEPT TABLE installed) UNION (TABLE installed EXCEPT TABLE catalog)) AS d
 ORDER BY 1;

-- from 1.0
DROP EXTENSION patroni_bgw;
CREATE EXTENSION patroni_bgw VERSION '1.0';
CREATE VIEW who_drives AS SELECT baton, generation FROM patroni.lease;
CREATE VIEW handovers AS SELECT "time", reason FROM patroni.event WHERE kind = 'baton';
ALTER EXTENSION patroni_bgw UPDATE;
SELECT extversion = (SELECT default_version FROM pg_available_extensions WHERE name = 'patroni_bgw') AS is_newest
  FROM pg_extension WHERE extname = 'patroni_bgw';
TABLE differences;
SELECT * FROM who_drives;
SELECT baton = control AS is_same FROM patroni.lease;
DROP VIEW who_drives, handovers;

-- from the early builds of 1.1, whose patroni.lease lacks two columns
DROP EXTENSION patroni_bgw;
CREATE EXTENSION patroni_bgw VERSION '1.1';
SELECT format('CREATE VIEW patroni.lease AS %s; COMMENT ON VIEW patroni.lease IS %L; ',
              regexp_replace(pg_get_viewdef('patroni.lease'), 'AS control,.*AS refused_no_sync_standby', 'AS control'),
              obj_description('patroni.lease'::regclass, 'pg_class')) ||
       string_agg(format('COMMENT ON COLUMN patroni.lease.%I IS %L', attname, col_description(attrelid, attnum)), '; ')
       AS early_lease
  FROM pg_attribute WHERE attrelid = 'patroni.lease'::regclass AND attnum BETWEEN 1 AND 13 \gset
ALTER EXTENSION patroni_bgw DROP VIEW patroni.lease;
DROP VIEW patroni.lease;
:early_lease;
GRANT SELECT ON patroni.lease TO pg_monitor;
ALTER EXTENSION patroni_bgw ADD VIEW patroni.lease;
SELECT object FROM differences WHERE object LIKE 'patroni.lease%';
ALTER EXTENSION patroni_bgw UPDATE;
TABLE differences;

-- from 1.1, with a user's view on each of its views, and a grant on everything
DROP EXTENSION patroni_bgw;
CREATE EXTENSION patroni_bgw VERSION '1.1';
CREATE SCHEMA mine;
SELECT string_agg(format('CREATE VIEW mine.%I AS TABLE patroni.%1$I', relname), '; ') AS my_views
  FROM pg_class WHERE relnamespace = 'patroni'::regnamespace \gset
:my_views;
CREATE ROLE regress_patroni_operator NOLOGIN;
GRANT SELECT ON ALL TABLES IN SCHEMA patroni TO regress_patroni_operator;
GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA patroni TO regress_patroni_operator;
CREATE TABLE granted AS SELECT object, privileges FROM catalog WHERE privileges LIKE '%operator%';
SELECT count(*) FROM granted;
ALTER EXTENSION patroni_bgw UPDATE;
-- a function may have got another argument
SELECT count(*) FROM granted AS g JOIN catalog AS c USING (privileges)
 WHERE split_part(g.object, '(', 1) = split_part(c.object, '(', 1);
SELECT count(*) FROM pg_class WHERE relnamespace = 'mine'::regnamespace;
SELECT is_open FROM mine.lease;
DROP OWNED BY regress_patroni_operator;
DROP ROLE regress_patroni_operator;
TABLE differences;

SET client_min_messages = warning;
DROP SCHEMA mine CASCADE;
DROP TABLE installed, granted CASCADE;
DROP VIEW catalog;
