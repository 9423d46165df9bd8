"""The locks of the asyncio front end."""
import asyncio
import inspect
import threading
import weakref
from collections.abc import Callable, Coroutine, Generator
from types import TracebackType
from typing import Any, NoReturn

from . import arguments, callbacks, clock
from .arguments import Duration, Value
from .base import BaseLock
from .core.operations import Operation, Release, SetValue
from .driver import Driver, Flush
from .errors import LockLost
from .holds import Block, Callback, Hold, Owner

_CALLBACK_TASKS: dict["asyncio.Future[Any]", Driver] = {}  # An event loop keeps only weak references to its tasks.


def current_task() -> Owner:
    try:
        task = asyncio.current_task()
    except RuntimeError:  # No event loop runs in this thread.
        task = None
    return weakref.ref(task or threading.current_thread())


def _has_ended(owner: Owner) -> bool:
    task = owner()
    return not isinstance(task, asyncio.Task) or task.done()


def _future() -> tuple["asyncio.Future[None]", Callable[[], object]]:
    """Returns a future, and a function with which any thread can complete it."""
    loop = asyncio.get_running_loop()
    future: asyncio.Future[None] = loop.create_future()

    def complete() -> None:
        if not future.done():
            future.set_result(None)

    return future, lambda: loop.call_soon_threadsafe(complete)


async def perform(driver: Driver, operation: Operation) -> None:
    """Submits an operation and waits until it is complete. If the caller is cancelled, the operation continues."""
    future, operation.notify = _future()
    driver.submit(operation)
    await future


async def wait_for_callbacks(driver: Driver) -> None:
    """Waits up to `callbacks.WAIT_MAX` for the `on_lost` callbacks of the locks that `driver` has lost so far.

    If the caller is itself a callback, or a task that a callback has started, it returns at once.
    """
    if callbacks.IS_CALLBACK.get():
        return
    deadline = clock.now() + callbacks.WAIT_MAX
    await perform(driver, Flush())
    while callbacks.are_running(driver) and clock.now() < deadline:
        await asyncio.sleep(callbacks.POLL_INTERVAL)
    await asyncio.sleep(0)  # The callback threads have only scheduled the callbacks in the event loop.
    loop = asyncio.get_running_loop()
    if tasks := [task for task, source in _CALLBACK_TASKS.copy().items() if source is driver and task.get_loop() is loop]:
        await asyncio.wait(tasks, timeout=deadline - clock.now())


class AsyncLock(BaseLock):
    """A lock, as returned by `AsyncClient.lock`. It is acquired by `async with` or by `await`.

    Every `async with` block runs under a grant of its own, so tasks may share an AsyncLock. In a task that has entered
    a block, the properties and methods refer to the grant of that task's latest block. In any other task they refer to
    the latest grant.
    """

    _owner = staticmethod(current_task)
    _may_be_helper = staticmethod(_has_ended)

    def acquire(self) -> Coroutine[Any, Any, "AsyncLock"]:
        """Acquires the lock, which stays held until `release`. `await lock` does the same.

        If the caller is cancelled while it waits, the request is withdrawn, and a grant that still arrives is released.
        """
        return self._acquire(current_task())  # asyncio.wait_for runs the coroutine in another task than the caller's.

    async def _acquire(self, caller: Owner) -> "AsyncLock":
        self._check_process()
        if self._is_in_block(caller) or (self._explicit and not self._explicit.is_given_up):
            self._record_failure(caller)
            raise RuntimeError(f"lock '{self._spec.shown}' is already in use: call lock() for each acquisition, or share the "
                               "object through `async with`")
        hold = self._explicit = Hold(self._spec, current_task(), self)
        hold.caller = caller
        try:
            await perform(self._driver, hold)
            hold.raise_failure()
            self._set_own(caller, hold)
            self._adopt(hold)
            return self
        except BaseException:
            hold.claim(None)
            self._driver.discard(hold, is_unused=True)
            self._record_failure(caller)
            raise

    def _may_take_over(self, hold: Hold, owner: Owner) -> bool:
        # While the task that has awaited the lock is running, it may be working under it.
        if owner == hold.caller or _has_ended(hold.caller):
            return hold is self._latest
        if hold.token and not hold.is_given_up and not hold.block:
            callbacks.LOG.warning("lock '%s' belongs to the task that awaited it, so this block acquires it again. To "
                                  "pass a hold to another task, call hand_on() first", self.name)
        return False

    def _hold(self) -> Hold | None:
        # asyncio.wait_for and asyncio.gather acquire the lock in a helper task. If the caller has already released its
        # own hold, and such a helper has ended, the helper's hold becomes the caller's.
        own = super()._hold()
        if own and own.is_given_up and not own.block:
            for hold in (self._explicit, self._latest):
                if hold and hold.token and not hold.is_given_up:
                    block = hold.block
                    if _has_ended(block.owner if block else hold.caller):
                        self._set_own(current_task(), hold)
                        return hold
        return own

    def __await__(self) -> Generator[Any, None, "AsyncLock"]:
        return self.acquire().__await__()

    def on_lost(self, callback: Callable[[], object]) -> None:
        """Calls `callback` in the running event loop when the lock is lost. `callback` may be a coroutine function.

        A callback registered inside a block applies only to that block. One registered outside applies to the current
        grant, if there is one, and to all later grants.
        """
        self._add_on_lost(self._in_loop(callback))

    def on_jeopardy(self, callback: Callable[[], object]) -> None:
        """Like `on_lost`, but calls `callback` whenever the session enters jeopardy. The lock is still held then."""
        self._add_on_jeopardy(self._in_loop(callback))

    def _in_loop(self, callback: Callback) -> Callback:
        if not callable(callback):
            raise TypeError(f"callback must be a function without arguments, not {callback!r}")
        loop, driver = asyncio.get_running_loop(), self._client._driver

        def run() -> None:
            callbacks.IS_CALLBACK.set(True)  # The loop calls `run` in a context of its own.
            if inspect.isawaitable(result := callback()):
                task = asyncio.ensure_future(result)
                _CALLBACK_TASKS[task] = driver
                task.add_done_callback(_CALLBACK_TASKS.pop)

        return lambda: loop.is_closed() or loop.call_soon_threadsafe(run)

    async def wait_until_lost(self, timeout: Duration | None = None) -> bool:
        """Waits until the lock is lost or released, and returns True. Returns False if `timeout` passes first."""
        deadline = clock.now() + arguments.time_limit("timeout", timeout)
        hold = self._acquired_hold()
        ended, wake = _future()
        hold.on_end.append(wake)
        try:
            while not hold.is_given_up and (remaining := self._remaining(hold)):
                if (left := deadline - clock.now()) <= 0:
                    return False
                await asyncio.wait([ended], timeout=min(left, remaining, 1.0))
            return True
        finally:
            try:
                hold.on_end.remove(wake)
            except ValueError:  # The driver has taken it.
                pass

    async def set_value(self, value: Value) -> None:
        """Replaces the value that other clients can read. Raises LockLost if the lock is not held.

        Raises Unavailable if the cluster does not confirm the change in time or has no room for the value, and Refused
        if the cluster rejects the request.
        """
        self._check_process()
        change = SetValue(self._acquired_hold(), arguments.value_bytes(value))
        await perform(self._driver, change)
        change.raise_failure()

    async def release(self) -> None:
        """Releases the lock. Raises LockLost if it was lost before. A second call does nothing.

        If another task is inside a block, `held` turns false at once, but the lock is released only when that block
        ends. A task that has failed to acquire the lock cannot release another task's hold, unless it was handed on.
        """
        if self._client._is_finalizing():  # The exit has released the lock, or has left it to expire.
            return
        hold = self._acquired_hold()
        if not self._ignores_release(hold) and self._give_up(hold):
            await self._release(hold)

    async def __aenter__(self) -> "AsyncLock":
        block = Block(current_task())
        try:
            hold = self._choose_hold(block)
            if not hold.is_done:
                await perform(self._driver, hold)
                hold.raise_failure()
            if not self._start_block(block, hold, []):
                await perform(self._driver, Release(hold, is_unused=True))  # The driver also records the cause.
                raise self._loss(hold)
            return self
        except BaseException:
            self._abort_block(block)
            self._record_failure(block.owner)
            raise

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None,
                        trace: TracebackType | None) -> None:
        if self._client._is_finalizing():
            return
        hold = self._hold_of_ending_block()
        self._end_block(hold)
        if kind is GeneratorExit:  # A coroutine that is being closed must not await.
            self._driver.discard(hold, self._is_unused)
            return
        try:
            await self._release(hold)
        except LockLost:
            if error is None:  # The block's own exception takes precedence.
                raise

    async def _release(self, hold: Hold) -> None:
        if started := self._start_release(hold):
            await perform(self._driver, started[0])
            self._finish_release(hold, started[1])

    def __enter__(self) -> NoReturn:
        raise TypeError("the lock of an AsyncClient needs `async with`")

    def __exit__(self, *_: object) -> NoReturn:
        self.__enter__()
