"""The addresses that a client knows: its endpoints, and those that the cluster has named."""
import enum
from collections.abc import Iterable, Iterator
from typing import Any

from ..endpoints import Endpoint, parse_endpoints
from . import timers, wire
from .operations import NEVER, Outputs


class DialFailure(enum.Enum):
    TRANSIENT = enum.auto()
    FULL = enum.auto()  # The node has no room for the connection.
    PERMANENT = enum.auto()  # No retry with these settings can succeed.
    FOREIGN = enum.auto()  # The node belongs to another cluster.


class Address:
    def __init__(self, endpoint: Endpoint, is_endpoint: bool, now: float) -> None:
        self.endpoint, self.is_endpoint = endpoint, is_endpoint
        self.is_own = False  # Exactly one member advertises it. Any other address may be a balancer's.
        self.node = 0  # where it has last led
        self.dial_at = NEVER  # the earliest time for the next dial; the pool sets it
        self.lost_at = now  # since when its node has lacked a spare
        self.is_tried = False  # in this search, by a dial or a poll
        self.failure: DialFailure | None = None  # in this search

    def may_have_spare(self) -> bool:
        return self.is_own or self.is_endpoint


class AddressBook:
    def __init__(self, endpoints: list[Endpoint], outputs: Outputs) -> None:
        self.endpoints = [Address(each, True, 0.0) for each in dict.fromkeys(endpoints)]
        self.learned: list[Address] = []
        self.members: list[int] = []  # node ids
        self.leader: Address | None = None  # the last one that was named; None while the client uses the leader itself
        self.leader_node = 0
        self.errors: dict[Endpoint, str] = {}  # since a leader last served a request
        self._outputs = outputs

    def __iter__(self) -> Iterator[Address]:
        return iter(self.endpoints + self.learned)

    def is_balancer(self, address: Address) -> bool:
        """A single endpoint is probably a balancer, through which a client cannot choose a node."""
        return address.is_endpoint and len(self.endpoints) == 1 and not address.is_own

    def node_at(self, address: Address) -> int:
        """Returns the node that the next dial will probably reach, or zero."""
        return 0 if self.is_balancer(address) else address.node

    def is_leaders(self, address: Address | None, node: int) -> bool:
        """Returns whether the address or the node is that of the named leader."""
        return self.leader is not None and (address is self.leader or (node != 0 and node == self.leader_node))

    def describe_errors(self, dialed: Iterable[Endpoint] = ()) -> str:
        errors = dict.fromkeys(dialed, "no response") | self.errors
        return "; ".join(f"{endpoint}: {error}" for endpoint, error in sorted(errors.items()))

    def learn(self, node: Any, now: float) -> Address | None:
        """Returns the address in a pb.LeaderHint or pb.MemberRecord, or None if it has none."""
        try:
            [endpoint] = parse_endpoints([wire.text(node.client_address)])
        except ValueError:
            return None
        address = next((each for each in self if each.endpoint == endpoint), None)
        if address is None:
            address = Address(endpoint, False, now)
            self.learned = [*self.learned, address][-timers.LEARNED_MAX:]
            self._outputs.learned.append(endpoint)
        address.node = address.node or node.node_id
        return address

    def set_members(self, members: Any, now: float) -> None:
        """Replaces the learned addresses with those of these pb.MemberRecords, and that of the named leader."""
        members = members[:timers.LEARNED_MAX]
        advertised = [self.learn(member, now) for member in members]
        self.members = [member.node_id for member in members]
        self.learned = [address for address in self.learned if address in advertised or address is self.leader]
        for address in self:
            address.is_own = advertised.count(address) == 1
            if address.is_own:
                address.node = self.members[advertised.index(address)]
