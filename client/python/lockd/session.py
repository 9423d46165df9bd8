"""One lock, from the request for it to its end.

The cluster has a session of its own for each lock of a client. So it asks one thing at a time, as a simple client
does: open, acquire, close. To close the session is to release the lock, and leaves nothing behind whatever came before.
"""
import logging
import os
import threading
from collections.abc import Callable
from typing import Any

from . import lock_pb2 as pb
from .connection import ACQUIRE, ATTACH, CLOSE, KEEP_ALIVE, OPEN
from .errors import Denied, LockdError, LockLost, Refused, TimedOut, Unavailable
from .lease import Lease, boot_clock

PATIENCE = 10.0  # seconds for a cluster that does not answer
_REFUSALS = {pb.ERROR_CODE_INVALID_ARGUMENT: Refused, pb.ERROR_CODE_BAD_SEQUENCE: Refused,
             pb.ERROR_CODE_WRONG_SECRET: Refused, pb.ERROR_CODE_PERMISSION_DENIED: Denied}
_BUSY = (pb.ACQUIRE_RESULT_BUSY, pb.ACQUIRE_RESULT_TIMED_OUT)


class Session:
    """The background thread of the client sends what is `due`, and hands in the answers."""

    def __init__(self, request: Any, wait: float | None, ttl: float, owner: bytes) -> None:
        now = boot_clock()
        self.name: str = request.name.decode(errors="backslashreplace")
        self.lease = Lease(PATIENCE, now)  # time to open the session; then that of the session
        self.token = 0
        self.failure: LockdError | None = None  # why there is no lock, or no longer
        self.trouble = ""  # what a node has said that may do it later
        self.is_released = False
        self.settled = threading.Event()  # the lock is granted, or failed
        self.ended = threading.Event()
        self._mutex = threading.Lock()
        self._on_lost: list[Callable[[], object]] = []

        self._request, self._ttl, self._owner = request, ttl, owner
        self._waits_until = None if wait is None else now + wait
        self._nonce, self._id = os.urandom(16), 0
        self._renew_at = self._quiet_until = 0.0
        self._may_be_closed = False  # a close was sent, and its answer is lost
        self._is_attached = False
        self._asked: set[int] = set()  # opcodes without an answer, on this connection

    def call_when_lost(self, callback: Callable[[], object]) -> None:
        with self._mutex:
            if not self.ended.is_set():
                self._on_lost.append(callback)
                return
        if self.failure and not self.is_released:
            callback()

    # ---- Only for the background thread

    def due(self, now: float) -> int | None:
        """The opcode of what has to be sent now."""
        if now < self._quiet_until:
            return None
        if not self._is_attached:
            opcode = ATTACH if self._id else OPEN
        elif self.is_released:
            opcode = CLOSE
        elif not self.settled.is_set() and ACQUIRE not in self._asked:
            opcode = ACQUIRE
        elif now >= self._renew_at:
            opcode = KEEP_ALIVE
        else:
            return None
        return None if opcode in self._asked else opcode

    def message(self, opcode: int, now: float) -> Any:
        self._asked.add(opcode)
        if opcode == OPEN:
            return pb.OpenSessionRequest(nonce=self._nonce, ttl_ms=round(self._ttl * 1000), owner_id=self._owner)
        if opcode == ATTACH:
            return pb.AttachSessionRequest(session_id=self._id, nonce=self._nonce)
        if opcode == KEEP_ALIVE:
            return pb.KeepAliveRequest(session_id=self._id)
        if opcode == CLOSE:
            return pb.CloseSessionRequest(session_id=self._id)
        if not self._request.mutation.sequence:  # a repeated request is the same to the last byte
            self._request.mutation.session_id, self._request.mutation.sequence = self._id, 1
            self._request.wait_ms = -1 if self._waits_until is None else max(0, round(1000 * (self._waits_until - now)))
        return self._request

    def disconnected(self) -> None:
        self._may_be_closed |= CLOSE in self._asked
        self._is_attached = False
        self._asked.clear()

    def answered(self, opcode: int, sent: float, reply: Any, endpoint: str) -> None:
        self._asked.discard(opcode)
        self.trouble = ""
        if opcode == OPEN:
            self._id, self.lease = reply.session_id, Lease(self._ttl, sent)
        if opcode in (OPEN, ATTACH, KEEP_ALIVE):
            self._is_attached = True
            self.lease.renew(sent)
            self._renew_at = sent + min(self._ttl / 3, PATIENCE / 3)
        elif opcode == CLOSE:
            self.end()
        elif reply.result == pb.ACQUIRE_RESULT_GRANTED:
            self.token = reply.grant.token
            self.settled.set()
        else:
            self._give_up(_why_not(reply, self.name, endpoint))

    def refused(self, opcode: int, error: Any, endpoint: str) -> bool:
        """False: another node may do it."""
        self._asked.discard(opcode)
        said = f"{endpoint} says: {error.message.decode(errors='replace')}"
        if error.code == pb.ERROR_CODE_SESSION_ENDED:
            self.end("" if self._may_be_closed else said)
        elif error.code in _REFUSALS:
            self._give_up(_REFUSALS[error.code](f"lock '{self.name}' is refused. {said}"))
            if opcode != ACQUIRE:
                self.end(said)
        elif error.code == pb.ERROR_CODE_RESOURCE_EXHAUSTED:
            self.trouble = said
            self._quiet_until = boot_clock() + min(max(error.retry_after_ms / 1000, 0.1), self._ttl / 6)
        else:
            return False
        return True

    def reject(self, reason: str) -> None:
        """Fails the request with Refused. The session must not have been opened."""
        self._give_up(Refused(f"lock '{self.name}' is refused. {reason}"))
        self.end()

    def end_if_lost(self, troubles: str) -> None:
        trouble = f"No node has helped in time. {self.trouble or troubles}".strip()
        if self.is_released and not self._id and not self._asked:
            self.end()  # before it began
        elif self.lease.remaining() == 0:
            self.end("" if self.is_released else trouble)
        elif self._waits_until is not None and boot_clock() > self._waits_until + PATIENCE:
            self._give_up(Unavailable(f"lock '{self.name}' is not granted. {trouble}"))

    def end(self, trouble: str = "") -> None:
        """The cluster has no such session any more, or will soon have none. No trouble: it was closed."""
        with self._mutex:
            if self.ended.is_set():
                return
            self.lease.end()
            if not self.failure and not self.token:
                self.failure = Unavailable(f"lock '{self.name}' is not granted. {trouble or 'The client was closed'}")
            elif not self.failure and trouble:
                self.failure = LockLost(f"lock '{self.name}' is lost. {trouble}")
            self.settled.set()
            self.ended.set()
        if not self.failure or self.is_released:
            return
        for callback in self._on_lost:
            try:
                callback()
            except Exception:  # the other locks of this client still need the thread
                logging.getLogger("lockd").exception("a callback for the loss of lock '%s' failed", self.name)

    def _give_up(self, failure: LockdError) -> None:
        """There will be no lock, but there is a session, which is closed next."""
        if not self.settled.is_set():
            self.failure, self.is_released = failure, True
            self.settled.set()


def _why_not(reply: Any, name: str, endpoint: str) -> LockdError:
    if reply.result in _BUSY:
        return TimedOut(f"lock '{name}' is held by somebody else, says {endpoint}")
    if reply.result == pb.ACQUIRE_RESULT_LIMIT:
        limit = reply.limit_name.decode(errors="replace")
        return Unavailable(f"lock '{name}' is not granted. {endpoint} says: the cluster has reached its limit {limit}")
    return Unavailable(f"lock '{name}' is not granted. {endpoint} says: {pb.AcquireResult.Name(reply.result)}")
