CREATE TABLE fences (name TEXT PRIMARY KEY, token BIGINT NOT NULL, low BIGINT NOT NULL);

CREATE PROCEDURE fence(lock_name TEXT, own BIGINT, fence_floor BIGINT DEFAULT NULL) LANGUAGE plpgsql AS $$
DECLARE newest BIGINT;
BEGIN
  INSERT INTO fences VALUES (lock_name, own, coalesce(fence_floor, own))
    ON CONFLICT (name) DO UPDATE SET token = greatest(fences.token, own), low = greatest(fences.low, excluded.low)
    RETURNING CASE WHEN fence_floor IS NULL THEN token ELSE low END INTO newest;
  IF newest > own THEN RAISE 'stale fencing token' USING ERRCODE = 'LK001'; END IF;
END $$;
