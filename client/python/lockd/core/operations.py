"""The inputs and outputs of the core. All times are seconds on one clock that also counts while the machine sleeps."""
from collections.abc import Callable
from typing import Any, NamedTuple

from .. import lock_pb2 as pb
from ..endpoints import Endpoint
from ..errors import LockdError, one_line
from .lease import Lease
from .wire import ABANDON, text

NEVER = float("inf")


class Config(NamedTuple):
    endpoints: list[Endpoint]
    ttl: float
    timeout: float  # for operations that do not wait for a lock
    owner: bytes
    clock_rate_min: float = 1.0  # A lease lasts for this part of the TTL.
    grace: float = 0.0  # the disconnect grace; 0 turns it off
    connect_timeout: float = NEVER  # for lock requests, until a node has replied for the first time

    @property
    def silence_max(self) -> float:
        """The longest time that a session survives without any reply."""
        return min(self.ttl, self.grace or NEVER)


class Spec(NamedTuple):
    """The validated arguments of a lock request."""
    claims: tuple[tuple[bytes, int], ...]  # name and mode, sorted by name
    wait: float = NEVER
    permits: int = 0
    of: int = 0
    value: bytes = b""
    at_least_ms: int = 0
    lock_delay_ms: int = 0
    max_hold_ms: int = 0

    @property
    def name(self) -> str:
        return ", ".join(text(name) for name, _ in self.claims)

    @property
    def shown(self) -> str:
        return one_line(self.name)

    def to_request(self) -> Any:
        name, mode = self.claims[0]
        request = pb.AcquireRequest(name=name, mode=mode)
        if self.permits:
            request.permits, request.of = self.permits, self.of
        if self.value or self.at_least_ms or self.lock_delay_ms:
            request.value, request.at_least_ms, request.lock_delay_ms = self.value, self.at_least_ms, self.lock_delay_ms
        if self.max_hold_ms:
            request.max_hold_ms = self.max_hold_ms
        for name, mode in self.claims[1:]:
            request.also.add(name=name, mode=mode, permits=self.permits, of=self.of)
        return request


class Failure(NamedTuple):
    """The type and message of an exception that the caller will raise.

    The exception itself is not stored, because its traceback would keep the caller's frames alive.
    """
    kind: type[LockdError] | type[SystemExit]
    message: str


class Operation:
    """A request of the application. The core completes each operation exactly once."""
    is_done = False
    failure: Failure | None = None
    notify: Callable[[], object] | None = None  # The driver calls it on completion.

    def raise_failure(self) -> None:
        if self.failure:
            raise self.failure.kind(self.failure.message)


class Acquire(Operation):
    """Completes when the lock is granted or refused. After a grant, it represents the hold."""
    submitted_at = 0.0
    wait_until = NEVER
    was_queued = False  # The cluster has reported that the lock is busy.
    token = 0
    fence_floor = 0
    previous = 0  # a pb.HoldEnd
    leader_ms = 0  # the leader's time of day when it sent the grant, or 0 if it is unknown
    lease: Lease | None = None  # set by the grant, and cleared when the hold ends
    ends_at = NEVER  # when the maximum hold time is over
    loss = ""  # why the hold ended without a release
    was_taken_away = False  # The cluster ended the hold while the lease was still valid.
    # Set if the hold is lost here, but not in the cluster: the cluster time at which it will have ended by itself, or NEVER.
    lost_until_ms = 0.0
    give_back: "GiveBack | None" = None  # set from the end of the lease until the Release

    def __init__(self, spec: Spec) -> None:
        self.spec = spec

    def remaining(self, now: float) -> float:
        """Returns the seconds for which the lock is certainly held. Any thread may call it."""
        lease = self.lease
        return max(0.0, min(lease.remaining(now), self.ends_at - now)) if lease and not self.loss else 0.0

    def is_in_jeopardy(self, now: float) -> bool:
        lease = self.lease
        return lease is not None and now >= lease.jeopardy_at


class Release(Operation):
    """Releases a hold, or cancels an acquire that is still in progress. It never fails.

    If the cluster does not reply within the timeout, the operation completes anyway. The core keeps repeating the
    release for as long as the session lives.
    """

    def __init__(self, acquire: Acquire, is_unused: bool = False) -> None:
        self.acquire = acquire
        self.is_unused = is_unused  # No code has run under the lock, so `at_least` does not apply.


class SetValue(Operation):
    def __init__(self, acquire: Acquire, value: bytes) -> None:
        self.acquire, self.value = acquire, value


class Call(Operation):
    """A read. It needs no session, and is repeated after a failover."""
    reply: Any = None
    cluster_id = 0  # of the reply
    throttle = ""  # the node's message, if the call had to wait for a quota
    limit_retries_until = NEVER  # set when the call first meets the quota of connections

    def __init__(self, opcode: int, request: Any, subject: str) -> None:
        self.opcode, self.request = opcode, request
        self.subject = subject  # the start of an error message


class GiveBack(Call):
    """Makes a session expire in the cluster, after its lease has ended here. It has no caller and no timeout."""

    def __init__(self, session_id: int, nonce: bytes, holds: int) -> None:
        request = pb.AbandonSessionRequest(session_id=session_id, nonce=nonce, is_lost=True)
        super().__init__(ABANDON, request, "a lost session was not given back")
        self.holds = holds  # It is sent when the application has released all of them.


class Drain(Operation):
    """Completes when all releases and cancellations are confirmed, and each session without holds is closed.

    If the cluster does not reply, it completes after a timeout, without a failure.
    """


class Outputs:
    """Work for the driver, which empties the lists. Connections are identified by link ids."""

    def __init__(self) -> None:
        self.dial: list[tuple[int, Endpoint]] = []  # The driver responds with `Machine.greet`.
        self.send: list[tuple[int, bytes]] = []  # The driver buffers the bytes until the connection is established.
        self.close: list[int] = []
        self.learned: list[Endpoint] = []  # The client may have to dial these when the name server is down.
        self.accepted: list[int] = []  # The cluster has served these links, so their credentials work.
        self.denied: list[tuple[int, str]] = []  # The next link should have other credentials than these.
        self.completed: list[Operation] = []
        self.queued: list[Acquire] = []  # These requests have started to wait behind another hold.
        self.in_jeopardy: list[Acquire] = []
        self.lost: list[Acquire] = []  # A revoked hold stays known until a Release confirms the loss.
        self.released: list[Acquire] = []
        self.warnings: list[str] = []

    def complete(self, operation: Operation, failure: Failure | None = None) -> None:
        """Does nothing if the operation is already complete."""
        if not operation.is_done:
            operation.failure = failure
            operation.is_done = True
            self.completed.append(operation)
