"""The holders and waiters of the random fault test, and the history that they record."""
import threading
import time
from dataclasses import dataclass, field

from .clients import Client, Request
from .episodes import DEFAULT_TTL
from .locks import Lock
from .verdicts import Rule, Violation

_STOP_TIME = 0.8  # TTLs; the lock has either passed on by then, or been renewed


@dataclass(frozen=True)
class Loss:
    """A hold that ended before its release, or a wait that failed."""

    time: float
    interface: str
    route: str
    detail: str


@dataclass
class History:
    """Any thread may add to it."""

    losses: list[Loss] = field(default_factory=list)
    violations: list[Violation] = field(default_factory=list)  # No fault excuses these.
    grants: int = 0
    highest_token: int = 0
    _mutex: threading.Lock = field(default_factory=threading.Lock)

    def record_grant(self, request: Request, earlier_token: int) -> None:
        """`earlier_token` was granted, for any lock, before the request began. The oracle checks the rest."""
        if request.token <= earlier_token:
            raise Violation(Rule.TOKEN, f"{request} has token {request.token}, but an earlier grant had {earlier_token}")
        with self._mutex:
            self.grants += 1
            self.highest_token = max(self.highest_token, request.token)


class Worker:
    """A thread that acquires one lock again and again, until its adapter exits.

    It holds the lock for `seconds`, or until it is lost if that is None, and then rests for as long.
    """

    def __init__(self, history: History, client: Client, route: str, lock: Lock, seconds: float | None,
                 wait: float | None) -> None:
        self.interface = client.adapter.name
        self.route = route
        self.hold: Request | None = None
        self.token = 0  # from the grant until the worker starts to release it, even if it is lost
        self.turns = 0
        self._calls: list[tuple[float, float]] = []  # the start and the end of each acquire and release
        self._history = history
        self._client = client
        self._lock = lock
        self._seconds = seconds
        self._wait = wait
        threading.Thread(target=self._run, daemon=True).start()

    def __str__(self) -> str:
        return f"{self.interface} ({self.route}, {self._lock.names[0]})"

    def longest_call(self, since: float) -> float:
        return max(end - start for start, end in self._calls if end > since)

    def _run(self) -> None:
        try:
            while True:
                self._take_turn()
                time.sleep(self._seconds or 0)
        except Violation as violation:
            self._history.violations.append(violation)

    def _take_turn(self) -> None:
        earlier_token = self._history.highest_token
        request = self._client.request(self._lock, self._wait)
        if request.await_result(timeout=None) != "granted":
            self._record_loss(f"{request} failed: {request.result} {request.message}")
            time.sleep(1)
            return
        self._calls.append((request.started, request.started + request.duration))
        self.token = request.token
        request.expect_granted()
        self._history.record_grant(request, earlier_token)
        self.hold = request
        is_stopped = request.is_stopped_within(self._seconds)
        self.hold = None
        if is_stopped:
            self._record_loss(f"{request} was {'lost' if request.is_lost_within(0) else 'told to stop'}")
        # A job that ignores the signal to stop keeps running, and must still end before the next grant.
        if is_lost := is_stopped and request.is_lost_within(_STOP_TIME * (self._client.ttl or DEFAULT_TTL)):
            request.expect_lost()
        self.token = 0
        started = time.monotonic()
        try:
            request.release(is_lost)
        except Violation as violation:
            if violation.rule is not Rule.FALSE_LOSS:
                raise
            if not is_stopped:
                self._record_loss(f"{request} was lost at its release")
        self._calls.append((started, time.monotonic()))
        self.turns += 1

    def _record_loss(self, detail: str) -> None:
        self._history.losses.append(Loss(time.monotonic(), self.interface, self.route, detail))
