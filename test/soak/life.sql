-- The tables of life.pl: pages that never change, and one row for each write of a client.
CREATE TABLE ballast AS SELECT id, md5(id::text) AS payload FROM generate_series(1, 5000) AS id;
CREATE TABLE writes (id bigint PRIMARY KEY);

-- Returns NULL on a standby.  Timelines begin again at an upgrade, so the result has two digits of the major version,
-- five of the system identifier's time, and three of the timeline.
CREATE FUNCTION write_row(new_id bigint) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
	IF pg_is_in_recovery() THEN
		RETURN NULL;
	END IF;
	INSERT INTO public.writes VALUES (new_id);
	RETURN current_setting('server_version_num')::bigint / 10000 * 100000000
		+ ((pg_control_system()).system_identifier >> 32 & 65535) * 1000
		+ ('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::int;
END
$$;
