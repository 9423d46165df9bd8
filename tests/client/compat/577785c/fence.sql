CREATE TABLE fences (name VARBINARY(1024) PRIMARY KEY, token BIGINT NOT NULL) ENGINE = InnoDB;

DELIMITER //
CREATE PROCEDURE fence(lock_name VARBINARY(1024), own BIGINT)
BEGIN
  DECLARE newest BIGINT;
  INSERT INTO fences VALUES (lock_name, own) ON DUPLICATE KEY UPDATE token = GREATEST(token, own);
  SELECT token INTO newest FROM fences WHERE name = lock_name FOR UPDATE;
  IF newest > own THEN SIGNAL SQLSTATE 'LK001' SET MESSAGE_TEXT = 'stale fencing token'; END IF;
END //
DELIMITER ;
