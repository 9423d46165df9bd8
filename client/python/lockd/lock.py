"""The locks of the blocking front end."""
import inspect
import threading
import weakref
from collections.abc import Callable
from types import TracebackType
from typing import NoReturn

from . import arguments, clock, entry, stacks
from .arguments import Duration, Value
from .base import BaseLock
from .core.operations import NEVER, Release, SetValue
from .errors import Deadlock, LockLost
from .holds import Block, Callback, Hold, Owner


def current_thread() -> Owner:
    return weakref.ref(threading.current_thread())


def _plain(callback: Callback) -> Callback:
    if not callable(callback) or inspect.iscoroutinefunction(callback):
        raise TypeError(f"callback must be a plain function without arguments, not {callback!r}")
    return callback


def _is_stuck(hold: Hold) -> bool:
    """Returns whether it is certain that this hold of the calling thread cannot end while the thread waits."""
    if stacks.is_only_thread():
        return True
    if not hold.block:
        return stacks.is_private(hold.lock)
    lock = hold.lock()
    return lock is not None and any(map(stacks.is_blocked_by_caller, lock._in_block.get(hold, ())))


class Lock(BaseLock):
    """A granted lock, as returned by `Client.lock`.

    Every `with` block runs under a grant of its own. The first block uses the grant from `Client.lock`, unless that
    was released. Any other block acquires the lock again with the same arguments, and gets a new fencing token.

    Threads may share a Lock. In a thread that has entered a block, the properties and methods refer to the grant of
    that thread's latest block. In any other thread they refer to the latest grant.
    """

    _owner = staticmethod(current_thread)

    def on_lost(self, callback: Callable[[], object]) -> None:
        """Calls `callback` in a new thread when the lock is lost.

        If the loss was already reported, `callback` runs at once, in the calling thread. A callback registered inside a
        `with` block applies only to that block. One registered outside applies to the current grant and to all later
        blocks. It runs once for each lost grant, possibly a moment after `held` turns false.
        """
        self._add_on_lost(_plain(callback))

    def on_jeopardy(self, callback: Callable[[], object]) -> None:
        """Calls `callback` whenever the session enters jeopardy, and at once if it is in jeopardy now.

        The lock is still held then. Threads and blocks are treated as by `on_lost`.
        """
        self._add_on_jeopardy(_plain(callback))

    def wait_until_lost(self, timeout: Duration | None = None) -> bool:
        """Waits until the lock is lost or released, and returns True. Returns False if `timeout` passes first."""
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
        """Replaces the value that other clients can read. Raises LockLost if the lock is not held.

        Raises Unavailable if the cluster does not confirm the change in time or has no room for the value, and Refused
        if the cluster rejects the request.
        """
        self._check_process()
        change = SetValue(self._acquired_hold(), arguments.value_bytes(value))
        self._driver.wait(change)
        change.raise_failure()

    def release(self) -> None:
        """Releases the lock. Raises LockLost if it was lost before. A second call does nothing.

        If another thread is inside a `with` block, `held` turns false at once, but the lock is released only when that
        block ends. A thread whose own block was refused leaves that hold alone.
        """
        try:
            if self._client._is_finalizing():  # The exit has released the lock, or has left it to expire.
                return
            hold = self._acquired_hold()
            if not self._ignores_release(hold) and self._give_up(hold):
                self._release(hold)
        except BaseException:
            hold = self._acquired_hold()
            if not self._ignores_release(hold) and self._give_up(hold):
                self._driver.discard(hold, is_unused=False)
            raise

    def __enter__(self) -> "Lock":
        """Starts a block under the grant from `Client.lock`, or under a new grant if that one was used or released.

        Raises LockLost if the grant is lost before the block starts. A new acquisition can raise the errors of
        `Client.lock`. Raises RuntimeError if this thread is already inside a block of this object.
        """
        block = None
        try:
            block = Block(current_thread())
            hold = self._choose_hold(block)
            if not hold.is_done:
                self._acquire(hold)
            if not self._start_block(block, hold, stacks.entering_places()):
                self._driver.wait(Release(hold, is_unused=True))  # The driver also records the cause.
                raise self._loss(hold)
            return self
        except BaseException:
            if block:
                self._abort_block(block)
            self._discard_unclaimed()
            self._record_failure(current_thread())
            raise

    _enter = __enter__
    __enter__ = entry.guarded(_enter)

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: TracebackType | None) -> None:
        hold = None
        try:
            if self._client._is_finalizing():
                return
            hold = self._hold_of_ending_block()
            self._end_block(hold)
            self._release(hold)
        except BaseException as failure:
            hold = hold or self._hold_of_ending_block()
            self._end_block(hold)
            self._driver.discard(hold, self._is_unused)
            if error is None or not isinstance(failure, LockLost):  # The block's own exception takes precedence.
                raise

    def _acquire(self, request: Hold) -> None:
        def check_deadlock() -> None:
            if request.was_queued and request.spec.wait == NEVER:
                stuck = list(filter(_is_stuck, self._driver.own_holds(request)))
                # Another thread may have released a hold, and then ended or dropped its Lock.
                if request.is_blocked_by(hold for hold in stuck if not hold.is_release_started) and not request.is_done:
                    raise Deadlock(request.describe_deadlock())

        self._driver.wait(request, check_deadlock)
        request.raise_failure()

    def _discard_unclaimed(self) -> Hold | None:
        """Starts to release the grant from `Client.lock`, unless a block has claimed it or it is already released.

        Returns that hold, or None if there was nothing to release. Call it before raising an error from an expression
        such as `with client.lock(...)`: the application has no variable for the Lock there, so it could not release it.
        """
        hold = self._explicit
        if hold is None or hold.is_given_up or not hold.claim(None):
            return None
        self._driver.discard(hold, is_unused=True)
        return hold

    def _release(self, hold: Hold) -> None:
        if started := self._start_release(hold):
            self._driver.wait(started[0])
            self._finish_release(hold, started[1])

    def __aenter__(self) -> NoReturn:
        if hold := self._discard_unclaimed():  # `Client.lock` has already acquired the lock.
            self._driver.wait(Release(hold))
        raise TypeError("the lock of a blocking Client does not support `async with`: use lockd.AsyncClient")

    def __aexit__(self, *_: object) -> NoReturn:
        self.__aenter__()
