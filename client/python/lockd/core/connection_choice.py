"""Decides which connection a search takes (docs/reference/protocol.md, rule 5 of "Finding the cluster")."""
from collections.abc import Iterable

from . import timers, wire
from .address_book import Address
from .link import Link, State
from .operations import NEVER


class ConnectionChoice:
    """The leader is taken at once. A relay may have to wait, because it and the later move cost two handshakes."""

    def __init__(self, leader_patience: float) -> None:
        self._leader_patience = leader_patience
        self._is_direct = False  # The last search ended at a leader's own address.
        self._used_leader = 0  # the node that led then
        self._named_leader = 0  # by the last hello of this search that named one
        self._named_at = NEVER

    def on_search(self) -> None:
        self._named_leader = 0

    def on_hello(self, link: Link, now: float) -> None:
        """Records a hello that arrives during a search, and names another node as the leader."""
        if link.hello.leader.node_id != self._named_leader:
            self._named_leader, self._named_at = link.hello.leader.node_id, now

    def on_taken(self, link: Link, leader: Address | None) -> None:
        self._is_direct = not link.is_relay and leader is link.address
        self._used_leader = link.hello.leader.node_id
        self.on_search()

    def relay_at(self, relay: Link, leader: Address, links: Iterable[Link], began_at: float, round_trip: float) -> float:
        """Returns from when the search that began at `began_at` may take this relay, or NEVER."""
        if not relay.offers(wire.FEATURE_RELAY):
            return NEVER
        if not relay.offers(wire.FEATURE_POLL):  # The connection cannot be kept for later.
            return -NEVER
        is_new = self._used_leader not in (0, self._named_leader)
        has_accepted = any(link.state is not State.DIALING and (link.node == self._named_leader or link.address is leader)
                           for link in links)
        wait = 0.0
        if leader is not relay.address and (has_accepted or self._is_direct):
            wait = timers.STEP + 3 * round_trip
            # A new leader is busy with the other clients. The old one may be stuck behind a proxy, so it gets only as
            # long as the other nodes have needed.
            if has_accepted:
                wait = max(wait, min(NEVER if is_new else self._named_at - began_at, self._leader_patience))
        return max(self._named_at + wait, -NEVER if is_new else relay.relay_at)
