"""Tells a client's pool how many spare connections it may keep, and which connections have outdated credentials."""
import _thread
import contextlib
import random
import sys
from collections.abc import Callable

from .core import timers
from .core.link import State
from .core.machine import Machine
from .core.operations import NEVER
from .identity import Identity
from .spare_budget import SpareBudget
from .transport import Transport

_REVIEW_INTERVAL = 1.0


def _native_thread_starter() -> Callable[..., object]:
    """Returns the unpatched `_thread.start_new_thread`. A green thread that waits for a file stops all others."""
    start: Callable[..., object] = _thread.start_new_thread
    if monkey := sys.modules.get("gevent.monkey"):
        start = monkey.get_original("_thread", "start_new_thread")
    if (patcher := sys.modules.get("eventlet.patcher")) and patcher.is_monkey_patched("thread"):
        start = patcher.original("_thread").start_new_thread
    return start


class Spares:
    def __init__(self, machine: Machine, identity: Identity, transports: dict[int, Transport]) -> None:
        self.budget = SpareBudget()
        self._machine, self._identity, self._transports = machine, identity, transports
        self._review_at = self._check_at = NEVER  # while the client uses neither a session nor an access token
        self._had_session = False  # at the last review
        self._holder_until = -NEVER
        self._newest = identity.newest()  # at the last check
        self._is_reading = False
        self._has_changed: bool | None = None  # the result of a read, until it is used

    def review(self, has_holds: bool, now: float) -> float:
        """Returns the time by which it must be called again. Without TLS, a dial is cheap, and a client keeps no spares."""
        machine = self._machine
        if has_holds:  # A client that takes and releases locks all the time should not gain and lose its spares.
            self._holder_until = now + timers.HOLDER_MEMORY
        has_session = self._identity.has_tls and machine.has_session()
        has_credentials = has_session or bool(machine.access_token)
        if now < self._review_at and has_session == self._had_session and has_credentials == (self._review_at != NEVER):
            return self._review_at
        self._had_session = has_session
        wanted = machine.pool.spares_wanted() if has_session else 0
        machine.pool.set_budget(self.budget.ask(wanted, now < self._holder_until, now))
        if self._has_changed is not None:
            self._on_files_read(now)
        if now >= self._check_at and not self._is_reading and has_credentials:
            with contextlib.suppress(RuntimeError):  # The process cannot start another thread.
                _native_thread_starter()(self._read_files, ())
                self._is_reading = True
        if now >= self._check_at or self._review_at == NEVER:
            self._check_at = now + timers.CREDENTIALS_CHECK * random.SystemRandom().uniform(0.5, 1)
        self._review_at = now + _REVIEW_INTERVAL if has_credentials else NEVER
        return self._review_at

    def _read_files(self) -> None:
        """It has its own thread, so that a file system that hangs does not stop the renewal of locks."""
        self._has_changed = self._identity.has_changed()

    def _on_files_read(self, now: float) -> None:
        """Each spare gets one attempt for each change of the files, because the nodes may refuse the new ones."""
        if self._has_changed:
            self._identity.reload(now, None)
        self._has_changed, self._is_reading = None, False
        pool, newest = self._machine.pool, self._identity.newest()
        if newest != self._newest:
            self._newest = newest
            pool.on_new_credentials(now)
        # Unlike a certificate, an access token is checked at each request. Spares get it once it works.
        if self._machine.access_token not in (b"", *newest[2].content):
            pool.replace_used(now)
            return
        for link in pool.links.values():
            if link.state is State.SPARE and self._transports[link.id].versions_tried != newest:
                self._transports[link.id].versions_tried = newest
                pool.replace(link)
                return
