"""Decides what a search dials, and when (docs/reference/protocol.md, rules 3 and 4 of "Finding the cluster")."""
import itertools
from collections.abc import Collection
from random import Random

from . import timers
from .address_book import Address, AddressBook
from .cluster_probe import ClusterProbe
from .link import Link, State
from .operations import NEVER
from .timers import STEP, clamp, jitter


class SearchPlan:
    def __init__(self, book: AddressBook, probe: ClusterProbe, links: Collection[Link], random: Random) -> None:
        """`links` is a live view of the pool."""
        self.began_at = -NEVER  # A search continues until a node has served a request.
        self.backoff = 0.0  # zero until the first failure since then
        self._retry_at = -NEVER
        self._book, self._probe, self._links, self._random = book, probe, links, random

    def begin(self, used: Link | None, is_first: bool, spare_patience: float, now: float) -> float:
        """Returns the time of the first polls. The addresses start one step apart, so a prompt node costs one handshake."""
        book = self._book
        if is_first:
            self.began_at = now
        start_at = now if is_first and book.leader else max(now, self._retry_at)
        self._random.shuffle(book.endpoints)  # A crowd spreads over the nodes.
        book.endpoints.sort(key=lambda address: used is not None and address is used.address)
        endpoint_turns = itertools.count(1 if book.leader else 0)
        learned_turns = itertools.count(1 if book.leader or is_first else 0)
        for address in book:
            address.failure = None
            address.is_tried = any(link.hello and (link.node == address.node or link.address is address) for link in self._links)
            if address.is_tried:
                turn = 1 if address.is_own else self.peers_of(address)  # An own address also waits until its spare is overdue.
            elif address is book.leader or not self._probe.cluster_id:
                turn = 0
            else:
                turn = next(endpoint_turns if address.is_endpoint else learned_turns)
            address.dial_at = start_at + turn * STEP
            if book.is_balancer(address) and used and any(link.hello and link.node != used.node for link in self._links):
                # A spare will probably hear of the leader by then.
                address.dial_at, address.is_tried = max(address.dial_at, self.began_at + spare_patience), True
        return start_at

    def peers_of(self, address: Address) -> int:
        """Returns the number of endpoints, or of learned addresses, which take turns with this one."""
        peers = self._book.endpoints if address.is_endpoint else self._book.learned
        return max(len(peers), 1) if self._probe.cluster_id else 1

    def is_wanted(self, address: Address, now: float) -> bool:
        has_one_node = address.is_own or self._book.is_leaders(None, address.node)
        for link in self._links:
            if not link.hello and link.address is address and (link.is_awaited or link.is_short):
                return False
            if link.hello and link.node == address.node and now < link.overdue_at and has_one_node:
                return False
        node = self._book.node_at(address) if address.may_have_spare() else 0
        return self._book.is_leaders(address, node) or not self._has_majority(now)

    def on_leader_named(self, leader: Address, node: int, round_trip: float, now: float) -> None:
        self._book.leader, self._book.leader_node = leader, node
        if not leader.is_tried:
            for address in self._book:
                if not address.is_tried:
                    address.dial_at = max(address.dial_at, now + STEP)
            leader.dial_at = now
        elif any(link.address is leader and link.state is State.DIALING and now >= link.since + STEP + round_trip
                 for link in self._links):
            leader.dial_at = now  # The network may just have returned, and a new dial is quicker than TCP's retransmission.

    def on_kept(self, link: Link, now: float) -> None:
        """Behind a balancer, the next dial may reach another node, but each costs a handshake."""
        if not link.is_reused and not link.address.is_own:
            link.address.dial_at = now + clamp((now - self.began_at) / 2, STEP, timers.REST_MAX)

    def on_failure(self, address: Address, now: float) -> None:
        """An untried address takes the next turn, because a near node that fails at once must not hide a distant one."""
        self.back_off(address, now)
        address.dial_at = self._retry_at
        if not self._probe.cluster_id:  # The probe compares only the endpoints that answer together.
            for endpoint in self._book.endpoints:
                if all(link.address is not endpoint for link in self._links):
                    endpoint.dial_at = self._retry_at
        following = min((each for each in self._book if not each.is_tried), key=lambda each: each.dial_at, default=None)
        if following:
            following.dial_at = min(following.dial_at, self._retry_at)
            if following.is_endpoint and following is not address:
                address.dial_at += STEP

    def back_off(self, address: Address, now: float) -> None:
        self.backoff = clamp(2 * self.backoff, timers.BACKOFF_MIN, timers.BACKOFF_MAX)
        self._retry_at = now + jitter(self._random, min(self.backoff, self.peers_of(address) * STEP))

    def on_served(self) -> None:
        self.backoff, self._retry_at = 0.0, -NEVER

    def _has_majority(self, now: float) -> bool:
        """One node of a majority hears of any leader. The list may be outdated, so it is trusted only for a while."""
        present = {link.node for link in self._links if now < link.overdue_at}
        members = self._book.members
        size = max(len(members), len(self._book.endpoints), 3)
        return now < self.began_at + timers.MAJORITY_TRUST and 2 * len(present.intersection(members)) > size
