"""Shares out the spare connections that a process may keep."""
import os
import sys
import threading

from .core import timers
from .core.operations import NEVER

if sys.platform != "win32":
    import resource


class _Totals:
    def __init__(self) -> None:
        self.mutex = threading.Lock()
        self.granted = self.claimed = 0
        self.short_until = -NEVER


_totals = _Totals()


class SpareBudget:
    """One client's share. Only its driver's thread uses it.

    A client gets all the spares that it wants, or none. Holders come first: the other clients give their spares up while
    a holder lacks its own. All do so while the process is short of descriptors. A share changes only in `ask`, so a
    client that has one must ask about once a second.
    """

    def __init__(self) -> None:
        self._totals = _totals
        self._granted = 0
        self._claimed = 0  # what a holder wants, or what another client has

    def ask(self, wanted: int, is_holder: bool, now: float) -> int:
        """Returns how many spares the client may keep from now on."""
        totals = self._totals
        with totals.mutex:
            others_granted, others_claimed = totals.granted - self._granted, totals.claimed - self._claimed
            if now < totals.short_until:
                wanted = 0
            self._claimed = wanted if is_holder or others_claimed + wanted <= timers.SPARES_MAX else 0
            self._granted = self._claimed if others_granted + wanted <= timers.SPARES_MAX else 0
            totals.granted, totals.claimed = others_granted + self._granted, others_claimed + self._claimed
        return self._granted

    def give_back(self) -> None:
        self.ask(0, False, -NEVER)

    def on_descriptor(self, descriptor: int, now: float) -> None:
        """Records the descriptor of a new connection, or -1 if none was left.

        The system assigns the lowest free number, so a high one shows that few are left.
        """
        limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0] if sys.platform != "win32" else -1
        if descriptor < 0 or 0 < limit <= descriptor + timers.clamp(limit // 4, 16, 256):
            self._totals.short_until = now + timers.SHORTAGE


def _reset_in_child() -> None:
    """A forked child has none of its parent's spares, and the parent may have held the mutex."""
    global _totals
    _totals = _Totals()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_reset_in_child)
