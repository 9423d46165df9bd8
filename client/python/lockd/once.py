"""The part of `once` that both front ends share: the key of a period, its markers, and its deadline."""
import contextlib
import re
import time
from collections.abc import Iterator

from . import arguments, callbacks, clock, records
from .arguments import Duration, Name
from .base import BaseLock
from .errors import LockdError, LockLost, TooLate, Unavailable, one_line

_KEEP_MAX = 31 * 24 * 3600
_KEEP_PERIODS = 3
# Schedulers can fire early. A call this close to the next period, and in the last tenth of its own, belongs to the next one.
_EARLY_MS_MAX = 500
_INTERVAL = r"(?ai)([0-9]{1,9}(\.[0-9]+)?m?s|[0-9]{1,5}(\.[0-9]+)?[mhdw])+|@?(hourly|daily|nightly|weekly|monthly)"
_WARNED: dict[str, object] = {}  # by the suspect part of a key, because the rest changes with each period


def key_of(start_ms: int) -> str:
    seconds, rest = divmod(start_ms, 1000)
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(seconds)) + (f".{rest:03}Z" if rest else "Z")


def _check_key(key: str) -> None:
    is_interval = re.fullmatch(_INTERVAL, key)
    if is_interval or re.search("[$`%]", key):
        mistake = "an interval" if is_interval else "an unexpanded variable or format (it has $, ` or %)"
        raise ValueError(f'period key "{one_line(key)}" looks like {mistake}; the job runs only once for each key, so pass '
                         "one that changes with each period, such as the date, or use every")
    call = object()
    if (found := re.search("/(done/|failed/)", "/" + key)) and _WARNED.setdefault(found[1], call) is call:
        callbacks.LOG.warning('period key "%s" has the part %s, so lockctl jobs will show it under another job', key, found[1])


def _check_held(lock: BaseLock) -> None:
    if not lock.held:
        raise lock._loss(lock._acquired_hold())


class Period:
    def __init__(self, name: Name, every: Duration | None, key: str | None, keep: Duration | None,
                 wait: Duration | None) -> None:
        if (every is None) == (key is None) or (every is None and keep is None):
            raise TypeError("once() needs either every, or period and keep")
        start, length, age_ms = clock.now(), 0.001, 0
        self._start_ms: int | None = None  # since the epoch; set only with `every`
        if key is None:
            length = arguments.seconds("every", every, 0.001, _KEEP_MAX)
            now_ms, every_ms = time.time_ns() // 1_000_000, round(1000 * length)
            early_ms = min(_EARLY_MS_MAX, every_ms // 10)
            age_ms = (now_ms + early_ms) % every_ms - early_ms
            self._start_ms = now_ms - age_ms
            key, start = key_of(self._start_ms), start - age_ms / 1000
        self.key = key
        self.starts_in = max(0, -age_ms / 1000)
        self.keep = (min(_KEEP_PERIODS * length, _KEEP_MAX) if keep is None
                     else arguments.seconds("keep", keep, length, _KEEP_MAX))
        self.wait = self.keep if wait is None else wait
        self.marker = arguments.name_bytes(arguments.name_bytes(name) + b"/done/" + arguments.name_bytes(key, "period"),
                                           "the marker (name and period)")
        # A failed run holds the reserve while it writes its marker, which then leaves room in a quota for a later success.
        self.failure_reserve = arguments.name_bytes(name) + b"/failed"
        self.failure_marker = self.failure_reserve + b"/" + arguments.name_bytes(key)
        self.length = max(length, self.keep * 1000 // _KEEP_PERIODS / 1000) if every is None else length
        self._deadline = start + self.keep
        self._waits_until = clock.now() + arguments.time_limit("wait", self.wait)
        _check_key(records.decode(arguments.name_bytes(key)))

    @contextlib.contextmanager
    def probing(self, lock: BaseLock, timeout: float) -> Iterator[None]:
        """Surrounds one probe of the marker, and suppresses its error if it should be repeated after an outage."""
        start = clock.now()
        try:
            yield
        except Unavailable:
            if not (lock.held and start + timeout / 2 <= clock.now() < self._waits_until):  # A quota fails at once.
                raise

    def check_deadline(self) -> None:
        """Raises if the call has waited so long that the absence of the marker proves nothing."""
        if clock.now() >= self._deadline:
            raise TooLate(f"the job did not run, because the marker '{one_line(records.decode(self.marker))}' may have expired "
                          f"during the wait: use a longer keep than {self.keep:g} s")

    def recent_markers(self, cluster_ms: int) -> dict[bytes, TooLate]:
        """Returns further markers to probe if the clocks differ by more than a marker lasts, each with the error if it exists."""
        if self._start_ms is None or not cluster_ms:
            return {}
        every_ms, keep_ms = round(1000 * self.length), round(1000 * self.keep)
        current_ms = cluster_ms - cluster_ms % every_ms
        if cluster_ms - self._start_ms < keep_ms and self._start_ms - (current_ms + every_ms) < keep_ms:
            return {}
        lag = round(cluster_ms / 1000 - time.time())
        markers = (self.marker.removesuffix(self.key.encode()) + key_of(ms).encode() for ms in (current_ms, current_ms - every_ms))
        return {marker: TooLate(f"the job did not run, because this host's clock is {abs(lag)} s "
                                f"{'ahead of' if lag < 0 else 'behind'} the cluster's, by which the job has just run "
                                f"('{one_line(records.decode(marker))}'); synchronize the clocks") for marker in markers}

    @staticmethod
    def check_start(lock: BaseLock) -> None:
        """Raises unless the lock is still held."""
        if not lock.held:
            raise Unavailable(f"the job did not run, because lock '{lock._spec.shown}' was lost")
        lock._is_unused = False

    @staticmethod
    def check_has_started(lock: BaseLock, loss: LockLost) -> None:
        """Raises Unavailable if the loss came before the job, because LockLost means that the job ran."""
        if lock._is_unused:
            raise Unavailable(f"the job did not run: {loss}") from loss

    def check_end(self, lock: BaseLock) -> None:
        """Raises LockLost if the lock has ended before the job."""
        with self.marking(lock):
            pass

    def log_exit(self, lock: BaseLock, error: BaseException) -> None:
        """Logs a SystemExit of the job, which has no traceback, and can end the process with status 0."""
        if isinstance(error, SystemExit):
            callbacks.LOG.warning("the job '%s' ended with %r, so period %s is not marked as done and may run again; a job "
                                  "succeeds only by returning", lock.name, error, self.key)

    @staticmethod
    def outage_wait(lock: BaseLock, ttl: float) -> float:
        """Returns how long to wait for the marker after a try has met an outage. The lock survives none that is longer.

        Another try would not do, because the first one may still be granted and then given back.
        """
        _check_held(lock)
        return ttl

    @contextlib.contextmanager
    def marking(self, lock: BaseLock) -> Iterator[None]:
        """Surrounds the writing of the marker, and turns each failure into LockLost."""
        try:
            _check_held(lock)
            yield
        except LockdError as error:
            raise LockLost(f"the job ran, but period {self.key} is not marked as done and may run again: {error}") from error
