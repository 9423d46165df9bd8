"""Decides which connection a search takes (docs/reference/protocol.md, rule 5 of "Finding the cluster")."""
from collections.abc import Iterable

from . import timers, wire
from .address_book import Address
from .link import Link, State
from .operations import NEVER


class ConnectionChoice:
    """The leader is taken at once. A relay may have to wait, because the later move to the leader costs a handshake."""

    def __init__(self, spare_patience: float) -> None:
        self._patience = min(spare_patience, timers.RELAY_WAIT_MAX)
        self._silent_leader = 0
        self._named_leader = 0  # by the last hello of this search that named one
        self._named_at = NEVER
        self._has_dialed = False  # A new dial has answered, so older links that are still silent have lost packets.

    def on_search(self, silent_leader: int) -> None:
        """`silent_leader` is the leader of the link in use if that is still open or direct, and otherwise zero."""
        self._silent_leader, self._named_leader, self._has_dialed = silent_leader, 0, False

    def on_silent_lost(self) -> None:
        self._silent_leader = 0

    def on_hello(self, link: Link, now: float) -> None:
        self._has_dialed |= not link.is_reused
        if link.hello.leader.node_id not in (0, self._named_leader):
            self._named_leader, self._named_at = link.hello.leader.node_id, now

    def relay_at(self, relay: Link, leader: Address, links: Iterable[Link], round_trip: float) -> float:
        """Returns from when the search may take this relay, or NEVER."""
        if not relay.offers(wire.FEATURE_RELAY):
            return NEVER
        if not relay.offers(wire.FEATURE_POLL):  # The connection cannot be kept for later.
            return -NEVER
        is_in_reach = (self._named_leader == self._silent_leader and not self._has_dialed) or any(
            link.node == self._named_leader or (link.address is leader and leader is not relay.address)
            for link in links if link.state is not State.DIALING and not (self._has_dialed and link.is_unheard))
        return max(self._named_at + (self._patience + 3 * round_trip if is_in_reach else 0), relay.relay_at)
