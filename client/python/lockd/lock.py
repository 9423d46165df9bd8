"""Lock: the object that Client.lock returns, and the grants behind it."""
import os
import threading
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from types import TracebackType

from .background import Background
from .errors import LockLost
from .session import PATIENCE, Session


class _Grant:
    """One acquisition of a lock. It protects at most one `with` block."""

    def __init__(self, background: Background, session: Session) -> None:
        self.session = session
        self.is_given_up = False  # release() was called, or the block has ended
        self.is_release_started = False
        self._background = background
        self._process = os.getpid()

    def is_inherited(self) -> bool:
        """Whether this process is a fork of the one that acquired the lock."""
        return os.getpid() != self._process

    def remaining(self) -> float:
        if self.session.is_released or self.is_inherited():
            return 0.0
        return self.session.lease.remaining()

    def check_process(self) -> None:
        if self.is_inherited():
            raise LockLost(f"lock '{self.session.name}' belongs to the process that this one was forked from")

    def check_held(self) -> None:
        """Raises LockLost, with the cause, unless the lock is still held."""
        self.check_process()
        if self.remaining() > 0:
            return
        self._background.wait_for_end(self.session, 1)  # The background thread records the cause.
        why = "its client was closed" if self.session.is_released else "it was not renewed in time"
        raise self.session.failure or LockLost(f"lock '{self.session.name}' is lost: {why}")

    def release(self) -> None:
        self.check_held()
        self._background.release(self.session)
        self._background.wait_for_end(self.session, min(self.session.lease.remaining(), PATIENCE))
        if isinstance(self.session.failure, LockLost):
            raise self.session.failure


class Lock:
    """A granted lock, as returned by `Client.lock`.

    Every `with` block runs under a grant of its own. The first block uses the grant from `Client.lock`, unless that
    was released. Any other block acquires the lock again with the same arguments, and gets a new fencing token.

    Threads may share a Lock. In a thread that has entered a block, the properties and methods refer to the grant of
    that thread's latest block. In any other thread they refer to the latest grant.
    """

    def __init__(self, background: Background, acquire: Callable[[], Session]) -> None:
        self._background, self._acquire = background, acquire
        self._local = threading.local()  # `grant`: the grant of this thread's latest block
        self._state_mutex = threading.RLock()  # A signal handler may call release() while its thread holds this.
        self._in_block: set[_Grant] = set()
        self._on_lost: list[Callable[[], object]] = []  # for all future grants
        self._first = self._latest = _Grant(background, acquire())

    @property
    def name(self) -> str:
        return self._first.session.name

    @property
    def token(self) -> int:
        """The fencing token. Send it with each write: the resource refuses a lower one than it has seen."""
        return self._grant().session.token

    @property
    def remaining(self) -> float:
        """Seconds for which the lock stays held even if no node replies any more; 0.0 if it is lost or released."""
        grant = self._grant()
        return 0.0 if grant.is_given_up else grant.remaining()

    @property
    def held(self) -> bool:
        """Whether the lock is still held. Reads only the clock. Always false in a forked process."""
        return self.remaining > 0

    def on_lost(self, callback: Callable[[], object]) -> None:
        """Calls `callback` in the background thread when the lock is lost, or at once if it is already lost.

        A callback registered inside a `with` block applies to that block. One registered outside also applies to all
        later blocks. It runs once for each lost grant, possibly a moment after `held` turns false, and must be quick.
        It may release other locks and close the client; both take effect after it has returned.
        """
        with self._mutex():
            grant = self._grant()
            if not self._is_inside_block():
                self._on_lost.append(callback)
        grant.session.call_when_lost(callback)

    def release(self) -> None:
        """Releases the lock. Raises LockLost if it was lost before. A second call does nothing.

        If another thread is inside a `with` block, `held` turns false at once, but the lock is released only when that
        block ends.
        """
        with self._mutex():
            grant = self._grant()
            grant.is_given_up = True
            if grant in self._in_block and not self._is_inside_block():
                return
        self._release(grant)

    def __enter__(self) -> "Lock":
        """Raises LockLost if the grant from `Client.lock` was lost, and otherwise the errors of `Client.lock`."""
        self._first.check_process()
        if self._is_inside_block():
            raise RuntimeError(f"lock '{self.name}' is not re-entrant: this thread is already inside a `with` block "
                               "of the same Lock object")
        grant = self._claim_first_grant()
        callbacks = []
        if grant is None:
            grant = _Grant(self._background, self._acquire())
            with self._mutex():
                self._latest = grant
                self._in_block.add(grant)
                callbacks = list(self._on_lost)
        try:
            self._local.grant = grant
            for callback in callbacks:
                grant.session.call_when_lost(callback)
            grant.check_held()
        except BaseException as error:
            self._end_block(grant, error)
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: TracebackType | None) -> None:
        with self._mutex():
            # A block can end in another thread than it began in, for example in a generator or an ExitStack.
            grants = [self._grant()] if self._is_inside_block() or not self._in_block else list(self._in_block)
        if len(grants) > 1:
            raise RuntimeError(f"lock '{self.name}' is not released: several threads are inside a `with` block, and "
                               "this thread entered none of them. Call Client.lock once for each block")
        self._end_block(grants[0], error)

    def _mutex(self) -> AbstractContextManager[object]:
        # In a forked process, the mutex may belong to a thread that no longer exists.
        if self._first.is_inherited():
            return nullcontext()
        return self._state_mutex

    def _grant(self) -> _Grant:
        return getattr(self._local, "grant", self._latest)

    def _is_inside_block(self) -> bool:
        return getattr(self._local, "grant", None) in self._in_block

    def _claim_first_grant(self) -> _Grant | None:
        with self._mutex():
            if self._first.is_given_up or self._first in self._in_block:
                return None
            self._in_block.add(self._first)
            return self._first

    def _end_block(self, grant: _Grant, error: BaseException | None) -> None:
        with self._mutex():
            grant.is_given_up = True
            self._in_block.discard(grant)
        try:
            self._release(grant)
        except LockLost:
            if error is None:  # The block's own exception takes precedence.
                raise

    def _release(self, grant: _Grant) -> None:
        with self._mutex():
            if grant.is_release_started:
                return
            grant.is_release_started = True
        grant.release()
