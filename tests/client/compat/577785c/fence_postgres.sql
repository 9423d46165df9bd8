CREATE TABLE fences (name TEXT PRIMARY KEY, token BIGINT NOT NULL);

CREATE PROCEDURE fence(lock_name TEXT, own BIGINT) LANGUAGE plpgsql AS $$
DECLARE newest BIGINT;
BEGIN
  INSERT INTO fences VALUES (lock_name, own)
    ON CONFLICT (name) DO UPDATE SET token = greatest(fences.token, own)
    RETURNING token INTO newest;
  IF newest > own THEN RAISE 'stale fencing token' USING ERRCODE = 'LK001'; END IF;
END $$;
