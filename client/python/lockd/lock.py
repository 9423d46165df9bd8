"""The locks of the blocking front end."""
import inspect
import sys
import threading
import weakref
from collections.abc import Callable
from types import TracebackType
from typing import NoReturn

from . import arguments, clock, stacks
from .arguments import Duration, Value
from .base import BaseLock
from .core.operations import Release, SetValue
from .errors import LockLost
from .holds import Block, Frames, Hold, Owner


def current_thread() -> Owner:
    return weakref.ref(threading.current_thread())


class Lock(BaseLock):
    """A granted lock, as returned by `Client.lock`.

    Every `with` block runs under a grant of its own. The first block uses the grant from `Client.lock`, unless that
    was released. Any other block acquires the lock again with the same arguments, and gets a new fencing token.

    Threads may share a Lock. In a thread that has entered a block, the properties and methods refer to the grant of
    that thread's latest block. In any other thread they refer to the latest grant.
    """

    _owner = staticmethod(current_thread)

    def on_lost(self, callback: Callable[[], object]) -> None:
        """Calls `callback` in a new thread when the lock is lost, or at once if it is already lost.

        A callback registered inside a `with` block applies to that block. One registered outside also applies to all
        later blocks. It runs once for each lost grant, possibly a moment after `held` turns false.
        """
        if not callable(callback) or inspect.iscoroutinefunction(callback):
            raise TypeError(f"callback must be a plain function without arguments, not {callback!r}")
        self._add_on_lost(callback)

    def wait_until_lost(self, timeout: Duration | None = None) -> bool:
        """Returns True as soon as `held` is false, or False after `timeout`."""
        deadline = clock.now() + arguments.time_limit("timeout", timeout)
        hold, gate = self._acquired_hold(), threading.Lock()
        gate.acquire()
        wake = gate.release
        hold.on_end.append(wake)
        try:
            while not hold.is_given_up and (remaining := self._remaining(hold)):
                if (left := deadline - clock.now()) <= 0:
                    return False
                gate.acquire(timeout=min(left, remaining, 1.0))
            return True
        finally:
            try:
                hold.on_end.remove(wake)
            except ValueError:  # The driver has taken it.
                pass

    def set_value(self, value: Value) -> None:
        """Replaces the value that other clients can read. Raises LockLost if the lock is not held."""
        self._check_process()
        change = SetValue(self._acquired_hold(), arguments.value_bytes(value))
        self._driver.wait(change)
        change.raise_failure()

    def release(self) -> None:
        """Releases the lock. Raises LockLost if it was lost before. A second call does nothing.

        If another thread is inside a `with` block, `held` turns false at once, but the lock is released only when that
        block ends.
        """
        try:
            hold = self._acquired_hold()
            if self._give_up(hold):
                self._release(hold)
        except BaseException:
            hold = self._acquired_hold()
            if self._give_up(hold):
                self._driver.discard(hold, is_unused=False)
            raise

    def __enter__(self) -> "Lock":
        """Raises LockLost if the grant from `Client.lock` was lost, and otherwise the errors of `Client.lock`."""
        block = None
        try:
            frames = Frames(stacks.entering_frames(sys._getframe()))
            block = Block(current_thread(), frames)
            hold = self._choose_hold(block)
            if not hold.is_done:
                self._driver.wait(hold)
                hold.raise_failure()
            if not self._start_block(block, hold):
                self._driver.wait(Release(hold, is_unused=True))  # The driver also records the cause.
                raise self._loss(hold)
            return self
        except BaseException:
            if block:
                self._abort_block(block)
            self._discard_unclaimed()
            raise

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: TracebackType | None) -> None:
        hold = None
        try:
            hold = self._hold_of_ending_block()
            self._end_block(hold)
            self._release(hold)
        except BaseException as failure:
            hold = hold or self._hold_of_ending_block()
            self._end_block(hold)
            self._driver.discard(hold, is_unused=False)
            if error is None or not isinstance(failure, LockLost):  # The block's own exception takes precedence.
                raise

    def _discard_unclaimed(self) -> Hold | None:
        """Releases the grant from `Client.lock` if no block has used it, because the caller may have no other reference."""
        hold = self._explicit
        if hold is None or hold.is_given_up or not hold.claim(None):
            return None
        self._driver.discard(hold, is_unused=True)
        return hold

    def _release(self, hold: Hold) -> None:
        if started := self._start_release(hold):
            self._driver.wait(started[0])
            self._finish_release(hold, started[1])

    # The lock is already held when Python evaluates these misuses, so they release it before they raise.

    def __call__(self, function: NoReturn) -> NoReturn:
        self._reject("lock() is not a decorator: use @client.locked(name)")

    def __await__(self) -> NoReturn:
        self._reject("the lock of a blocking Client cannot be awaited: use lockd.AsyncClient")

    def __aenter__(self) -> NoReturn:
        self._reject("the lock of a blocking Client does not support `async with`: use lockd.AsyncClient")

    def __aexit__(self, *_: object) -> NoReturn:
        self.__aenter__()

    def _reject(self, message: str) -> NoReturn:
        if hold := self._discard_unclaimed():
            self._driver.wait(Release(hold))
        raise TypeError(message)
