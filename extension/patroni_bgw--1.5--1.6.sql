/* extension/patroni_bgw--1.5--1.6.sql */

-- complain if the script is sourced in psql, rather than by ALTER EXTENSION
\echo Use "ALTER EXTENSION patroni_bgw UPDATE TO '1.6'" to load this file. \quit

-- The argument accept_data_loss ------------------------------------------------

-- An argument can be added only by replacing the function.  Each new function has the symbol
-- patroni_command, so it also works on a member that still runs an earlier library.
DO $$
DECLARE
    old_function pg_catalog.record;
    privilege pg_catalog.record;
    new_function pg_catalog.regprocedure;
BEGIN
    FOR old_function IN
        SELECT p.oid::pg_catalog.regprocedure AS signature, p.proname, p.proacl, p.proowner,
               pg_catalog.pg_get_function_arguments(p.oid) AS arguments,
               pg_catalog.obj_description(p.oid, 'pg_proc') AS description,
               (SELECT i.initprivs FROM pg_catalog.pg_init_privs AS i
                 WHERE i.classoid = p.tableoid AND i.objoid = p.oid) AS initial_privileges
          FROM pg_catalog.pg_proc AS p
         WHERE p.oid = ANY (ARRAY[
                   'patroni.switchover', 'patroni.switchover_to_site', 'patroni.citus_switchover',
                   'patroni.failover', 'patroni.rolling_restart', 'patroni.reinitialize',
                   'patroni.site_switchover', 'patroni.demote_cluster', 'patroni.promote_cluster'
               ]::pg_catalog.regproc[]::pg_catalog.oid[])
         ORDER BY p.proname
    LOOP
        EXECUTE pg_catalog.format('DROP FUNCTION %s', old_function.signature);
        EXECUTE pg_catalog.format(
            'CREATE FUNCTION patroni.%I(%s, accept_data_loss pg_catalog.bool DEFAULT false) '
            'RETURNS pg_catalog.text LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE '
            'SECURITY INVOKER NOT LEAKPROOF COST 100 AS %L, %L',
            old_function.proname, old_function.arguments, 'MODULE_PATHNAME', 'patroni_command');
        new_function := pg_catalog.format('patroni.%I', old_function.proname)::pg_catalog.regproc;
        EXECUTE pg_catalog.format('COMMENT ON FUNCTION %s IS %L', new_function, old_function.description);
        EXECUTE pg_catalog.format('ALTER FUNCTION %s OWNER TO %s', new_function,
                                  old_function.proowner::pg_catalog.regrole);
        EXECUTE pg_catalog.format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', new_function);

        -- The roles that could call the old function can call the new one.
        FOR privilege IN
            SELECT * FROM pg_catalog.aclexplode(old_function.proacl) WHERE grantee <> old_function.proowner
        LOOP
            EXECUTE pg_catalog.format(
                'GRANT EXECUTE ON FUNCTION %s TO %s %s', new_function,
                CASE WHEN privilege.grantee = 0 THEN 'PUBLIC'
                     ELSE privilege.grantee::pg_catalog.regrole::pg_catalog.text END,
                CASE WHEN privilege.is_grantable THEN 'WITH GRANT OPTION' END);
        END LOOP;

        -- A GRANT in this script counts as part of the extension (recordExtensionInitPriv() in
        -- aclchk.c), so pg_dump would omit it.  No command can restore the earlier record.
        IF FOUND AND old_function.initial_privileges IS NOT NULL THEN
            UPDATE pg_catalog.pg_init_privs SET initprivs = old_function.initial_privileges
             WHERE classoid = 'pg_catalog.pg_proc'::pg_catalog.regclass AND objoid = new_function;
            DELETE FROM pg_catalog.pg_shdepend
             WHERE classid = 'pg_catalog.pg_proc'::pg_catalog.regclass AND objid = new_function
               AND dbid = (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())
               AND deptype = 'i'
               AND refobjid NOT IN (SELECT grantee FROM pg_catalog.aclexplode(old_function.initial_privileges));
        END IF;
    END LOOP;
END
$$;

COMMENT ON FUNCTION patroni.failover IS
'make the candidate the leader although the cluster is not healthy; a possible loss needs accept_data_loss';
COMMENT ON FUNCTION patroni.promote_cluster IS
'make this standby cluster accept writes; without contact with its source, this needs accept_data_loss';

-- Abandoned commits -------------------------------------------------------------

-- A running server keeps the library that it was started with.
DO $$
BEGIN
    CREATE FUNCTION patroni.release_commit(pid pg_catalog.int4)
    RETURNS pg_catalog.bool
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE SECURITY INVOKER NOT LEAKPROOF COST 1
    AS 'MODULE_PATHNAME', 'patroni_release_commit';
EXCEPTION WHEN undefined_function THEN
    RAISE object_not_in_prerequisite_state USING
        MESSAGE = 'version 1.6 of extension "patroni_bgw" needs a newer library than this server has loaded',
        DETAIL = 'The server was started before patroni_bgw was upgraded.',
        HINT = 'Restart the members with "patroni_ctl restart --rolling", then repeat the command.';
END
$$;
COMMENT ON FUNCTION patroni.release_commit IS
'terminate a backend whose commit waits for a standby; the commit becomes visible, and a failover can lose it';
REVOKE ALL ON FUNCTION patroni.release_commit FROM PUBLIC;
