-- The database "app" of application.pl.  Names are qualified, because pg_dump clears the search_path of a pooled session.
SET ROLE app;

CREATE TABLE orders (id bigint PRIMARY KEY, number bigserial);
CREATE PUBLICATION orders FOR TABLE orders;

-- Returns the host and the timeline.
CREATE FUNCTION place_order(new_id bigint, payload text) RETURNS text LANGUAGE sql AS $$
	INSERT INTO public.orders VALUES (new_id)
	RETURNING format('host%s %s', inet_server_addr() - '10.77.0.10', ('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::int)
$$;

-- Filled by the subscription "incoming".
CREATE TABLE inbox (id bigint PRIMARY KEY);

CREATE UNLOGGED TABLE cache AS SELECT 1 AS id;
CREATE UNLOGGED TABLE staging (payload text);
ALTER TABLE staging ALTER payload SET STORAGE EXTERNAL;

-- Small on disk, but its dump of 40 MB exceeds the socket buffers on any route.
CREATE TABLE history AS SELECT repeat('x', 100000) AS payload FROM generate_series(1, 400);

-- A COPY into "imports" waits while the row of "gate" is locked, and stores little.
CREATE TABLE gate AS SELECT 1 AS id;
CREATE TABLE imports (payload text);
CREATE FUNCTION pass_gate() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	PERFORM FROM public.gate FOR SHARE;
	NEW.payload := length(NEW.payload);
	RETURN NEW;
END
$$;
CREATE TRIGGER pass_gate BEFORE INSERT ON imports FOR EACH ROW EXECUTE FUNCTION pass_gate();
