package lockd;

/** The field numbers and enum values of protocol/lock.proto that the client uses. SchemaTest compares them. */
interface Pb {
  interface ClientHello {
    int MAGIC = 1, VERSION_MIN = 2, VERSION_MAX = 3, FEATURES = 4, CLUSTER_ID = 5, CLIENT_NAME = 6, TOKEN = 8;
  }
  interface ServerHello {
    int MAGIC = 1, VERSION = 2, FEATURES = 3, CLUSTER_ID = 4, NODE_ID = 5, REQUESTS_IN_FLIGHT_MAX = 7, LEADER = 8,
        FEATURE_LEVEL = 10, PRINCIPAL = 11;
  }
  interface LeaderHint { int NODE_ID = 1, CLIENT_ADDRESS = 2; }
  interface Stamp { int APPLIED_INDEX = 2, CLUSTER_TIME_MS = 3; }
  interface Error { int CODE = 1, MESSAGE = 2, LEADER = 3, RETRY_AFTER_MS = 4, LIMIT_NAME = 45; }
  interface Reason { int CODE = 1, MESSAGE = 2; }
  interface OpenSessionRequest { int NONCE = 1, TTL_MS = 2, GRACE_MS = 3, OWNER_ID = 4; }
  interface OpenSessionReply { int STAMP = 1, SESSION_ID = 2, EPOCH = 3; }
  interface AttachSessionRequest { int SESSION_ID = 1, NONCE = 2; }
  interface AttachSessionReply { int STAMP = 1, EPOCH = 2, OUTCOMES = 3, MARKS = 4; }
  interface HoldMarks { int REVOKED_ACQUIRE_IDS = 1; }
  interface HoldMarked { int SESSION_ID = 2, MARKS = 3; }
  interface KeepAliveRequest { int SESSION_ID = 1, TRANSMISSION = 2, ACKNOWLEDGED_ACQUIRE_IDS = 3; }
  interface KeepAliveReply { int STAMP = 1, MARKS = 3; }
  interface CloseSessionRequest { int SESSION_ID = 1; }
  interface AbandonSessionRequest { int SESSION_ID = 1, NONCE = 2, IS_LOST = 4; }
  interface PingRequest { int SESSION_ID = 1, EPOCH = 2, TRANSMISSION = 3; }
  interface PingReply { int WAITER_INTERVAL_MS = 4; }
  interface SessionEnded { int SESSION_ID = 2, REASON = 3; }
  interface NotLeader { int LEADER = 2; }
  interface Mutation { int SESSION_ID = 1, SEQUENCE = 2, ACKNOWLEDGED_THROUGH = 3, ACKNOWLEDGED_ACQUIRE_IDS = 4; }
  interface Claim { int NAME = 1, MODE = 2, PERMITS = 3, OF = 4; }
  interface AcquireRequest {
    int MUTATION = 1, NAME = 2, MODE = 3, WAIT_MS = 4, MAX_HOLD_MS = 5, PERMITS = 6, OF = 7, ALSO = 8, AT_LEAST_MS = 9,
        LOCK_DELAY_MS = 10, VALUE = 11, CONVERTS_ACQUIRE_ID = 13, WAITED_FOR_BY = 14;
  }
  interface AcquireName { int SESSION_ID = 1, ACQUIRE_ID = 2; }
  interface Grant { int TOKEN = 1, FENCE_FLOOR = 3, GRANTED_TIME_MS = 4, PREVIOUS = 6, TIMESTAMP = 8; }
  interface AcquireReply { int RESULT = 2, GRANT = 3, LIMIT_NAME = 5, LIMIT_MESSAGE = 45; }
  interface AcquireOutcome {
    int SESSION_ID = 2, ACQUIRE_ID = 3, RESULT = 4, GRANT = 5, LIMIT_NAME = 7, LIMIT_MESSAGE = 45;
  }
  interface ReleaseRequest { int MUTATION = 1, NAME = 2, TOKEN = 3, ACQUIRE_ID = 4, IS_UNUSED = 5; }
  interface ReleaseReply { int RESULT = 2; }
  interface CancelRequest { int MUTATION = 1, ACQUIRE_ID = 2; }
  interface CancelReply { int RESULT = 2, OUTCOME = 3; }
  interface GetLockRequest { int NAME = 1; }
  interface HoldRecord { int OWNER_ID = 2, TOKEN = 3, MODE = 4, PERMITS = 5, VALUE = 8, IS_CLOSED = 9, IS_REVOKED = 10, IS_RESTORED = 12; }
  interface LockRecord { int WAITERS = 9, HOLDS = 10; }
  interface GetLockReply { int STAMP = 1, LOCK = 2; }
  interface StatusReply { int NODE_ID = 2, LEADER_ID = 4, VERSION = 13, MEMBERS = 17; }
  interface MemberRecord { int NODE_ID = 1, CLIENT_ADDRESS = 3; }
  interface WatchRequest { int NAME = 1, AFTER_INDEX = 3, WAIT_MS = 5; }

  interface SessionEndReason { int REVOKED = 4; }
  interface ReleaseResult { int RELEASED = 1, STALE = 2; }
  interface CancelResult { int TOO_LATE = 2, ENDED = 3; }
}
