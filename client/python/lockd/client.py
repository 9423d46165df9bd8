"""The blocking front end."""
import contextlib
import functools
import inspect
import time
from collections.abc import Callable, Generator
from typing import ParamSpec, TypeVar

from . import arguments, entry, lazy
from .arguments import Duration, Name, Names, Value
from .base import CURRENT_LOCK, BaseClient, BaseWatch
from .core import reads
from .errors import LockdError, LockLost, OtherCluster, TimedOut, Unavailable
from .holds import Hold
from .lock import Lock, current_thread
from .once import Period
from .records import Event, Holder, LockInfo
from .rlock import RLock

P = ParamSpec("P")
T = TypeVar("T")


class Client(BaseClient):
    """A client of one cluster. Any thread may use it. All its locks share one session, connection and background thread."""

    def lock(self, name: Names, *, wait: Duration | None = None, shared: bool = False, permits: int = 0, of: int = 0,
             value: Value = b"", at_least: Duration | None = None, lock_delay: Duration | None = None,
             max_hold: Duration | None = None) -> Lock:
        """Waits until the lock is granted, and returns it. Release it with a `with` statement or with `release`.

        `name`: one name, or several that are granted together. A mapping gives each name a mode.
        `wait`: how long to wait if the lock is busy. 0 does not wait, and None waits without a limit.
        `shared`: allows other shared holders.
        `permits`, `of`: takes `permits` permits of a semaphore that has `of` permits in total.
        `value`: data that other clients can read while the lock is held.
        `at_least`: conflicting requests stay blocked for this time after the grant, even if the lock is released.
        `lock_delay`: if the session expires or `max_hold` passes, conflicting requests stay blocked for this time.
        `max_hold`: the lock is lost this long after the grant, even if the session lives.

        Raises TimedOut, Unavailable or Refused.
        """
        lock = Lock(self, arguments.lock_spec(name, wait, shared, permits, of, value, at_least, lock_delay, max_hold))
        hold = lock._explicit = lock._latest = Hold(lock._spec, current_thread(), lock)
        entry.guard_first(lock)
        try:
            lock._acquire(hold)
            return lock
        except BaseException:  # After KeyboardInterrupt, a grant may still be on its way.
            self._driver.discard(hold, is_unused=True)
            raise

    def rlock(self, name: Names, *, wait: Duration | None = None, shared: bool = False, permits: int = 0, of: int = 0,
              value: Value = b"", at_least: Duration | None = None, lock_delay: Duration | None = None,
              max_hold: Duration | None = None) -> RLock:
        """Returns a re-entrant lock for `with` statements. It is not acquired yet. The arguments are those of `lock`."""
        return RLock(self, arguments.lock_spec(name, wait, shared, permits, of, value, at_least, lock_delay, max_hold))

    def locked(self, name: Names, *, wait: Duration | None = None, shared: bool = False, permits: int = 0, of: int = 0,
               value: Value = b"", at_least: Duration | None = None, lock_delay: Duration | None = None,
               max_hold: Duration | None = None,
               reentrant: bool = False) -> Callable[[Callable[P, T]], Callable[P, T]]:
        """Returns a decorator that holds the lock during each call. Inside, `lockd.current_lock()` returns the lock.

        A call raises TypeError if the function returns an unfinished future or a generator, which the lock cannot protect.
        """
        spec = arguments.lock_spec(name, wait, shared, permits, of, value, at_least, lock_delay, max_hold)

        def decorate(function: Callable[P, T]) -> Callable[P, T]:
            if inspect.iscoroutinefunction(function):
                raise lazy.error(function, "Use lockd.AsyncClient")
            if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
                raise lazy.error(function, "Use a `with` block inside the generator")

            @functools.wraps(function)
            def call(*args: P.args, **kwargs: P.kwargs) -> T:
                guard: Lock | RLock = RLock(self, spec) if reentrant else Lock(self, spec)
                try:
                    with guard as lock:
                        before = CURRENT_LOCK.set(lock)
                        try:
                            result = function(*args, **kwargs)
                            lazy.check_result(function, result, is_blocking=True)
                        finally:
                            CURRENT_LOCK.reset(before)
                except BaseException:
                    guard._abort()
                    raise
                return result

            return call

        return decorate

    def once(self, name: Name, job: Callable[[Lock, str], object], *, every: Duration | None = None,
             period: str | None = None, keep: Duration | None = None, wait: Duration | None = None, value: Value = b"",
             lock_delay: Duration | None = None, max_hold: Duration | None = None) -> bool:
        """Calls `job(lock, period)` under the lock and returns True, or returns False if the period is already done.

        `every`: the length of the periods, which are counted in UTC from the epoch. A call just before a period
            sleeps until its start.
        `period`: a key of your own, such as the scheduled date, instead of `every`. It needs `keep`.
        `keep`: how long the cluster remembers that the period is done.
        The other arguments are those of `lock`, and do not apply to the period's marker.

        If `job` raises an exception, the period stays due. Raises TimedOut if another run outlasts `wait`, LockLost if
        the lock was lost or the marker could not be written, and also TooLate, Unavailable or Refused.
        """
        due, has_run = Period(name, every, period, keep, wait), None
        lock = Lock(self, arguments.lock_spec(name, due.wait, False, 0, 0, value, None, lock_delay, max_hold))
        lock._is_unused = True
        time.sleep(due.starts_in)
        try:
            with lock:
                has_run = self._run_if_due(due, lock, job)
        except LockLost as loss:
            if has_run is None:
                due.check_has_started(lock, loss)
                raise
        finally:
            lock._abort()
        return has_run

    def _run_if_due(self, due: Period, lock: Lock, job: Callable[[Lock, str], object]) -> bool:
        if (cluster_ms := self._probe(due, lock, due.marker)) is None:
            return False
        due.check_deadline()
        for marker, too_late in due.recent_markers(cluster_ms).items():
            if self._probe(due, lock, marker) is None:
                raise too_late
        due.check_start(lock)
        try:
            lazy.check_job(job, job(lock, due.key), is_blocking=True)
            due.check_end(lock)
        except BaseException as error:
            due.log_exit(lock, error)
            with contextlib.suppress(LockdError, ValueError):  # Only operators read this marker. Its name can be too long.
                mark = self.locked(due.failure_reserve, wait=0, shared=True)(self._touch)
                mark(due.failure_marker, at_least=due.length)
            raise
        with due.marking(lock):
            try:
                self._touch(due.marker, at_least=due.keep)
            except Unavailable:
                self._touch(due.marker, wait=due.outage_wait(lock, self._config.ttl), at_least=due.keep)
        return True

    def _probe(self, due: Period, lock: Lock, marker: bytes) -> int | None:
        """Returns None if the marker exists, and otherwise the leader's time of day."""
        try:
            while True:
                with due.probing(lock, self._config.timeout):
                    return self._touch(marker, shared=True)
        except TimedOut:
            return None

    def _touch(self, marker: bytes, wait: float = 0, shared: bool = False, at_least: float = 0) -> int:
        """Tries a name and releases it, even if a signal handler raises an exception. Returns the leader's time of day."""
        guarded = self.locked(marker, wait=wait, shared=shared, at_least=at_least)
        return guarded(lambda: CURRENT_LOCK.get()._acquired_hold().leader_ms)()

    def election(self, name: Name) -> "Election":
        return Election(self, arguments.name_bytes(name))

    def get(self, name: Name) -> LockInfo:
        """Returns the state of a lock. The read is linearizable."""
        return self._read(reads.get(arguments.name_bytes(name)))

    def watch(self, name: Name | None = None, *, prefix: Name | None = None) -> "Watch":
        """Returns an iterator over the events of one lock, or of all locks with a prefix.

        The first events have the kind "state", and describe the current holds. `has_state` shows when they are complete.
        """
        cursor = self._watch_cursor(name, prefix)
        self._read(cursor.start())
        return Watch(self, cursor)

    def list(self, prefix: Name = "") -> list[LockInfo]:
        """Returns the held and delayed locks whose names start with `prefix`, sorted by name.

        The `value` of a holder may be missing from the result. Use `get` to read it. Raises `Denied` unless the policy
        lets the client read the whole prefix. Without a prefix, the list omits what the client may not read.
        """
        return self._read(reads.list_locks(arguments.name_bytes(prefix, "prefix", 0)))

    def close(self) -> None:
        """Cancels all requests and ends the session. Release your locks first, because `close` releases none.

        A lock that is still held counts as lost at once, and is no longer renewed. It passes on as expired when the
        program has released all such locks, or after the TTL.

        `close` waits up to 10 seconds for running `on_lost` callbacks, up to 5 seconds for the cluster to confirm earlier
        releases, and up to 10 seconds for the `with` blocks of daemon threads.
        """
        self._is_closed = True
        if not self._is_finalizing() and not self._driver.is_inherited():
            try:
                self._driver.wait_for_callbacks()
            finally:
                self._driver.close()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _read(self, read: reads.Read[T]) -> T:
        while True:
            try:
                call = next(read)
            except StopIteration as stop:
                result: T = stop.value
                return result
            self._driver.wait(call)
            call.raise_failure()


class Watch(BaseWatch):
    """An iterator over lock events, for one thread.

    If `next` raises Unavailable, call it again: the watch resumes where it stopped.
    """

    def __init__(self, client: Client, cursor: reads.WatchCursor) -> None:
        super().__init__(cursor)
        self._client = client

    def next(self, timeout: Duration | None = None) -> Event | None:
        """Returns the next event, or None after `timeout` or `close`."""
        return self._client._read(self._read_next(timeout))

    def __iter__(self) -> "Watch":
        return self

    def __next__(self) -> Event:
        if event := self.next():
            return event
        raise StopIteration

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Election:
    """A leader election. The leader is the holder of the lock with this name, as for `lockctl elect`."""

    def __init__(self, client: Client, name: bytes) -> None:
        self._client, self._name = client, name

    def campaign(self, value: Value = b"", *, wait: Duration | None = None) -> Lock:
        """Waits until this client is elected, and returns the lock. Release the lock to resign."""
        return self._client.lock(self._name, wait=wait, value=value)

    def run(self, lead: Callable[[Lock], T], value: Value = b"") -> T:
        """Waits until this client is elected, calls `lead(lock)`, resigns, and returns the result of `lead`.

        If the lock was lost before `lead` ended, its result is discarded, or its exception logged. The client then
        campaigns again, and calls `lead` again.
        """
        if inspect.iscoroutinefunction(lead) or inspect.isgeneratorfunction(lead) or inspect.isasyncgenfunction(lead):
            raise TypeError(f"lead must be a plain function, not {lead!r}")
        while True:
            try:
                lock, is_lost = self.campaign(value), True
            except OtherCluster:  # After a restore, campaigns fail until the client follows the new cluster.
                time.sleep(1)
                continue
            try:
                with lock:
                    try:
                        result = lead(lock)
                        lazy.check_result(lead, result, is_blocking=True)
                    except LockLost:
                        is_lost = not lock.held  # Otherwise the exception is about another lock.
                        raise
                return result
            except LockLost:
                if not is_lost:
                    raise
            except Exception:
                if not lock._excuse_lost_term():
                    raise
            finally:
                lock._abort()

    def leader(self) -> Holder | None:
        return self._client._read(reads.leader(self._name))

    def observe(self) -> Generator[Holder | None, None, None]:
        """Yields the current leader or None, and then again whenever the leader or its value has changed."""
        cursor = reads.WatchCursor(self._name, b"")
        yield (leader := self._client._read(reads.first_leader(self._name, cursor)))
        while True:
            yield (leader := self._client._read(reads.next_leader(self._name, cursor, leader)))
