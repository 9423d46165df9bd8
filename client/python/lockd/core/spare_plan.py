"""Decides what to dial and keep between searches (docs/reference/protocol.md, rule 2 of "Finding the cluster")."""
from collections.abc import Collection
from random import Random

from . import timers, wire
from .address_book import Address, AddressBook
from .link import Link
from .timers import clamp, jitter


class SparePlan:
    """Wants a spare to each other node, as far as the budget allows, or else one through a balancer.

    If the client uses a relay, it also wants the leader.
    """

    def __init__(self, book: AddressBook, links: Collection[Link], random: Random) -> None:
        """`links` is a live view of the pool."""
        self.budget = 0
        self._book, self._links, self._random = book, links, random
        self._used_node = 0
        self._misses = 0  # dials in a row that a balancer has led to the node in use
        self._is_supported = True  # If the node in use does not count spares apart, the others probably do not either.

    def begin(self, used: Link, now: float) -> None:
        self._used_node, self._is_supported, self._misses = used.node, used.offers(wire.FEATURE_SPARE), 0
        for address in self._book:
            address.lost_at = now
            address.dial_at = self.next_dial_at(address, now)

    def spares_wanted(self) -> int:
        return len(self._book.members or self._book.endpoints) - 1 if self._is_supported else 0

    def next_dial_at(self, address: Address, now: float) -> float:
        least = timers.BALANCER_PAUSE_MIN if self._book.is_balancer(address) else timers.SPARE_PAUSE_MIN
        return now + jitter(self._random, clamp(now - address.lost_at, least, timers.SPARE_PAUSE_MAX))

    def is_wanted(self, address: Address, now: float) -> bool:
        is_leaders = self._book.is_leaders(address, self._book.node_at(address))
        node = self._book.leader_node if is_leaders else self._book.node_at(address)
        current = [link for link in self._links if not link.is_outdated]
        for link in current:
            if not link.hello and link.address is address:
                return False
            if node and link.node == node and (not link.hello or now < link.overdue_at):
                return False
        # Dials to hidden members must not keep a balancer from being dialed.
        has_room = not any(link.hello for link in current) if self._book.is_balancer(address) else len(current) < self.budget
        return is_leaders or (has_room and address.may_have_spare() and self._needs(node))

    def on_hello(self, link: Link) -> bool:
        """Returns whether the link can be a spare."""
        self._misses = self._misses + 1 if link.node == self._used_node else 0
        return link.offers(wire.FEATURE_SPARE) and not self._misses

    def surplus(self) -> list[Link]:
        """Returns the links to close. Those that have answered are kept first."""
        surplus, kept = [], []
        oldest_spare = next((link for link in self._links if link.hello and not link.is_outdated), None)
        for link in sorted(self._links, key=lambda link: not link.hello):
            if link.is_successor:
                continue
            is_balanced = self._book.is_balancer(link.address)
            if link.hello and not link.offers(wire.FEATURE_SPARE):
                surplus.append(link)
            elif self._book.is_leaders(None if link.hello else link.address, link.node):
                continue
            elif not self._needs(link.node) or not link.address.may_have_spare() or (is_balanced and oldest_spare not in (None, link)):
                surplus.append(link)
            elif not link.is_outdated and (link.hello or not is_balanced):
                kept.append(link)
        return surplus + kept[self.budget:]

    def on_failure(self, failed: Link, is_refused: bool, now: float) -> None:
        for link in self._links:
            if link.address is failed.address and failed.node != self._used_node:  # Its replacement has failed.
                link.is_outdated = False
        is_refused |= failed.hello is not None and self._misses >= timers.BALANCER_TRIES
        for address in self._book:
            may_reach_it = address.node == failed.node or self._book.is_balancer(address)
            if address is not failed.address and not (failed.hello and may_reach_it):
                continue
            if failed.hello and now >= failed.dialed_at + timers.SPARE_LASTED:  # Otherwise, the pauses keep growing.
                address.lost_at = now
            if is_refused and not self._book.is_leaders(address, self._book.node_at(address)):
                address.dial_at = now + jitter(self._random, timers.REFUSED_SPARE_PAUSE)
            else:
                address.dial_at = self.next_dial_at(address, now)

    def end_refusals(self, now: float) -> None:
        for address in self._book:
            address.dial_at = min(address.dial_at, self.next_dial_at(address, now))

    def _needs(self, node: int) -> bool:
        """`node` is zero for an address that has never answered."""
        is_member = node in self._book.members or not self._book.members
        return self._is_supported and self.budget > 0 and (not node or (node != self._used_node and is_member))
