"""The asyncio front end. Its methods match those of the blocking `Client`, which documents the arguments."""
import asyncio
import contextlib
import functools
import inspect
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine
from typing import Any, ParamSpec, TypeVar

from . import arguments, lazy
from .arguments import Duration, Name, Names, Value
from .async_lock import AsyncLock, perform, wait_for_callbacks
from .base import CURRENT_LOCK, BaseClient, BaseWatch
from .core import reads
from .driver import Close
from .errors import LockdError, LockLost, OtherCluster, TimedOut, Unavailable
from .once import Period
from .records import Event, Holder, LockInfo
from .rlock import AsyncRLock

P = ParamSpec("P")
T = TypeVar("T")


class AsyncClient(BaseClient):
    """A client of one cluster for asyncio. It can be created outside an event loop, and used in any loop."""

    def lock(self, name: Names, *, wait: Duration | None = None, shared: bool = False, permits: int = 0, of: int = 0,
             value: Value = b"", at_least: Duration | None = None, lock_delay: Duration | None = None,
             max_hold: Duration | None = None) -> AsyncLock:
        """Returns a lock that is not acquired yet. Use it with `async with`, or `await` it and release it later."""
        return AsyncLock(self, arguments.lock_spec(name, wait, shared, permits, of, value, at_least, lock_delay, max_hold))

    def rlock(self, name: Names, *, wait: Duration | None = None, shared: bool = False, permits: int = 0, of: int = 0,
              value: Value = b"", at_least: Duration | None = None, lock_delay: Duration | None = None,
              max_hold: Duration | None = None) -> AsyncRLock:
        """Returns a lock for `async with` that the same task can enter again."""
        return AsyncRLock(self, arguments.lock_spec(name, wait, shared, permits, of, value, at_least, lock_delay, max_hold))

    def locked(self, name: Names, *, wait: Duration | None = None, shared: bool = False, permits: int = 0, of: int = 0,
               value: Value = b"", at_least: Duration | None = None, lock_delay: Duration | None = None,
               max_hold: Duration | None = None,
               reentrant: bool = False) -> Callable[[Callable[P, Awaitable[T]]], Callable[P, Coroutine[Any, Any, T]]]:
        """Returns a decorator that holds the lock during each call of a coroutine function."""
        spec = arguments.lock_spec(name, wait, shared, permits, of, value, at_least, lock_delay, max_hold)

        def decorate(function: Callable[P, Awaitable[T]]) -> Callable[P, Coroutine[Any, Any, T]]:
            if not any(map(inspect.iscoroutinefunction, (function, inspect.unwrap(function)))):
                raise TypeError(f"AsyncClient.locked() needs an `async def` function without `yield`, not {function!r}")

            @functools.wraps(function)
            async def call(*args: P.args, **kwargs: P.kwargs) -> T:
                guard: AsyncLock | AsyncRLock = AsyncRLock(self, spec) if reentrant else AsyncLock(self, spec)
                try:
                    async with guard as lock:
                        before = CURRENT_LOCK.set(lock)
                        try:
                            result = await function(*args, **kwargs)
                            lazy.check_result(function, result, is_blocking=False)
                        finally:
                            CURRENT_LOCK.reset(before)
                except BaseException:
                    guard._abort()
                    raise
                return result

            return call

        return decorate

    async def once(self, name: Name, job: Callable[[AsyncLock, str], Awaitable[object]], *, every: Duration | None = None,
                   period: str | None = None, keep: Duration | None = None, wait: Duration | None = None,
                   value: Value = b"", lock_delay: Duration | None = None, max_hold: Duration | None = None) -> bool:
        """Awaits `job(lock, period)` under the lock and returns True, or returns False if the period is already done."""
        due, has_run = Period(name, every, period, keep, wait), None
        lock = self.lock(name, wait=due.wait, value=value, lock_delay=lock_delay, max_hold=max_hold)
        lock._is_unused = True
        if due.starts_in:
            await asyncio.sleep(due.starts_in)
        try:
            async with lock:
                has_run = await self._run_if_due(due, lock, job)
        except LockLost as loss:
            if has_run is None:
                due.check_has_started(lock, loss)
                raise
        finally:
            lock._abort()
        return has_run

    async def _run_if_due(self, due: Period, lock: AsyncLock, job: Callable[[AsyncLock, str], Awaitable[object]]) -> bool:
        if (cluster_ms := await self._probe(due, lock, due.marker)) is None:
            return False
        due.check_deadline()
        for marker, too_late in due.recent_markers(cluster_ms).items():
            if await self._probe(due, lock, marker) is None:
                raise too_late
        due.check_start(lock)
        try:
            lazy.check_job(job, await job(lock, due.key), is_blocking=False)
            due.check_end(lock)
        except GeneratorExit:  # A coroutine that is being closed must not await.
            raise
        except BaseException as error:
            due.log_exit(lock, error)
            with contextlib.suppress(LockdError, ValueError):  # Only operators read this marker. Its name can be too long.
                async with self.lock(due.failure_reserve, wait=0, shared=True):
                    async with self.lock(due.failure_marker, wait=0, at_least=due.length):
                        pass
            raise
        with due.marking(lock):
            try:
                async with self.lock(due.marker, wait=0, at_least=due.keep):
                    return True
            except Unavailable:
                async with self.lock(due.marker, wait=due.outage_wait(lock, self._config.ttl), at_least=due.keep):
                    return True

    async def _probe(self, due: Period, lock: AsyncLock, marker: bytes) -> int | None:
        """Returns None if the marker exists, and otherwise the leader's time of day."""
        try:
            while True:
                with due.probing(lock, self._config.timeout):
                    async with self.lock(marker, wait=0, shared=True) as probe:
                        return probe._acquired_hold().leader_ms
        except TimedOut:
            return None

    def election(self, name: Name) -> "AsyncElection":
        return AsyncElection(self, arguments.name_bytes(name))

    async def get(self, name: Name) -> LockInfo:
        return await self._read(reads.get(arguments.name_bytes(name)))

    def watch(self, name: Name | None = None, *, prefix: Name | None = None) -> "AsyncWatch":
        """Returns an iterator over the events of one lock, or of all locks with a prefix.

        The watch starts at `async with`, or when the first event is requested.
        """
        return AsyncWatch(self, self._watch_cursor(name, prefix))

    async def list(self, prefix: Name = "") -> list[LockInfo]:
        return await self._read(reads.list_locks(arguments.name_bytes(prefix, "prefix", 0)))

    async def close(self) -> None:
        """Cancels all requests and ends the session. Release your locks first, because `close` releases none.

        A lock that is still held counts as lost at once, and is no longer renewed. It passes on as expired when the
        program has released all such locks, or after the TTL.
        """
        self._is_closed = True
        if not self._driver.is_inherited():
            try:
                await wait_for_callbacks(self._driver)
            except BaseException:  # A cancelled close() still closes.
                self._driver.submit(Close())
                raise
            await perform(self._driver, Close())

    aclose = close  # for contextlib.aclosing

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _read(self, read: reads.Read[T]) -> T:
        while True:
            try:
                call = next(read)
            except StopIteration as stop:
                result: T = stop.value
                return result
            await perform(self._driver, call)
            call.raise_failure()


class AsyncWatch(BaseWatch):
    """An iterator over lock events.

    If `next` raises Unavailable or is cancelled, call it again: the watch resumes where it stopped.
    """

    def __init__(self, client: AsyncClient, cursor: reads.WatchCursor) -> None:
        super().__init__(cursor)
        self._client = client

    async def next(self, timeout: Duration | None = None) -> Event | None:
        """Returns the next event, or None after `timeout` or `close`."""
        return await self._client._read(self._read_next(timeout))

    def __aiter__(self) -> "AsyncWatch":
        return self

    async def __anext__(self) -> Event:
        if event := await self.next():
            return event
        raise StopAsyncIteration

    async def __aenter__(self) -> "AsyncWatch":
        if not self._cursor.is_started:
            await self._client._read(self._cursor.start())
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


class AsyncElection:
    """A leader election. The leader is the holder of the lock with this name, as for `lockctl elect`."""

    def __init__(self, client: AsyncClient, name: bytes) -> None:
        self._client, self._name = client, name

    def campaign(self, value: Value = b"", *, wait: Duration | None = None) -> AsyncLock:
        """Returns the lock that makes this client the leader. Use it with `async with` or `await`."""
        return self._client.lock(self._name, wait=wait, value=value)

    async def run(self, lead: Callable[[AsyncLock], Awaitable[T]], value: Value = b"") -> T:
        """Waits until this client is elected, awaits `lead(lock)`, resigns, and returns the result of `lead`.

        If the lock was lost before `lead` ended, its result is discarded, or its exception logged. The client then
        campaigns again, and awaits `lead` again.
        """
        while True:
            lock, is_lost, was_elected = self.campaign(value), True, False
            try:
                async with lock:
                    was_elected = True
                    try:
                        result = await lead(lock)
                        lazy.check_result(lead, result, is_blocking=False)
                    except LockLost:
                        is_lost = not lock.held  # Otherwise the exception is about another lock.
                        raise
                return result
            except LockLost:
                if not is_lost:
                    raise
            except Exception as error:
                if isinstance(error, OtherCluster) and not was_elected:
                    await asyncio.sleep(1)  # After a restore, campaigns fail until the client follows the new cluster.
                elif not lock._excuse_lost_term():
                    raise
            finally:
                lock._abort()

    async def leader(self) -> Holder | None:
        return await self._client._read(reads.leader(self._name))

    async def observe(self) -> AsyncGenerator[Holder | None, None]:
        """Yields the current leader or None, and then again whenever the leader or its value has changed."""
        cursor = reads.WatchCursor(self._name, b"")
        yield (leader := await self._client._read(reads.first_leader(self._name, cursor)))
        while True:
            yield (leader := await self._client._read(reads.next_leader(self._name, cursor, leader)))
