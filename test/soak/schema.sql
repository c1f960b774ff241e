-- The tables of the soak test: about 115 MB of ballast in a tablespace, and one row for each write of a client.
CREATE TABLE ballast (id int PRIMARY KEY, version bigint NOT NULL, payload text NOT NULL) TABLESPACE cold;
INSERT INTO ballast SELECT id, 0, repeat(md5(id::text), 32) FROM generate_series(0, 99999) AS id;
CREATE TABLE writes (id bigint PRIMARY KEY);

-- Returns the timeline, or NULL on a standby.  The update gives pg_rewind pages to copy.
CREATE FUNCTION write_row(new_id bigint) RETURNS int LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
	IF pg_is_in_recovery() THEN
		RETURN NULL;
	END IF;
	INSERT INTO public.writes VALUES (new_id);
	UPDATE public.ballast SET version = new_id WHERE id = new_id % 100000;
	RETURN ('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::int;
END
$$;

-- The statistics of this many functions need a segment of dynamic shared memory, which each new session then has to open.
-- Unlike tables, functions add no files for a clone to copy.  grow_statistics() also works on a standby.
DO $$
BEGIN
	FOR i IN 1..3000 LOOP
		EXECUTE format('CREATE FUNCTION counted%s() RETURNS void LANGUAGE plpgsql AS ''BEGIN END''', i);
	END LOOP;
END
$$;

CREATE FUNCTION grow_statistics() RETURNS void LANGUAGE plpgsql SET track_functions = 'all' AS $$
BEGIN
	FOR i IN 1..3000 LOOP
		EXECUTE format('SELECT public.counted%s()', i);
	END LOOP;
END
$$;
