"""Tells a client's pool how many spare connections it may keep, and which one has outdated credentials."""
import random

from .core import timers
from .core.link import State
from .core.machine import Machine
from .core.operations import NEVER
from .identity import Identity
from .spare_budget import SpareBudget
from .transport import Transport

_REVIEW_INTERVAL = 1.0


class Spares:
    def __init__(self, machine: Machine, identity: Identity, transports: dict[int, Transport]) -> None:
        self.budget = SpareBudget()
        self._machine, self._identity, self._transports = machine, identity, transports
        self._review_at = self._check_at = NEVER  # while the client has no session
        self._holder_until = -NEVER

    def review(self, has_holds: bool, now: float) -> float:
        """Returns the time by which it must be called again. Without TLS, a dial is cheap, and a client keeps no spares."""
        machine = self._machine
        if has_holds:  # A client that takes and releases locks all the time should not gain and lose its spares.
            self._holder_until = now + timers.HOLDER_MEMORY
        has_session = self._identity.has_tls and machine.has_session()
        if now < self._review_at and has_session == (self._review_at != NEVER):
            return self._review_at
        wanted = machine.pool.spares_wanted() if has_session else 0
        machine.pool.set_budget(self.budget.ask(wanted, now < self._holder_until, now))
        if now >= self._check_at:
            self._replace_outdated_spare(now)
        if now >= self._check_at or self._review_at == NEVER:
            self._check_at = now + timers.CREDENTIALS_CHECK * random.SystemRandom().uniform(0.5, 1)
        self._review_at = now + _REVIEW_INTERVAL if has_session else NEVER
        return self._review_at

    def _replace_outdated_spare(self, now: float) -> None:
        """Each spare gets one attempt for each change of the files, because the nodes may refuse the new ones."""
        for link in self._machine.pool.links.values():
            if link.state is State.SPARE:
                newest, transport = self._identity.reload(now, None), self._transports[link.id]
                if transport.versions_tried != newest:
                    transport.versions_tried = newest
                    self._machine.pool.replace(link)
                    return
