"""The protocol state of one connection to a node."""
import enum
from collections.abc import Callable
from typing import Any, NamedTuple

from .. import lock_pb2 as pb
from . import timers, wire
from .address_book import Address
from .operations import NEVER, Outputs

LONG_POLL = 0.75  # seconds for which a node may hold back the reply to a watch request

Handler = Callable[[Any, Any, float], None]  # takes the context of the request, the reply or pb.Error, and the time


class Pending(NamedTuple):
    opcode: int
    handler: Handler
    context: Any
    may_wait: bool


class LinkIdentity(NamedTuple):
    """What the core needs to know about the credentials of a connection."""
    access_token: bytes = b""
    is_unproven: bool = False  # The credential that names the principal is new, and has not worked yet.
    has_fallback: bool = False  # There is another version of that credential.


class State(enum.Enum):
    """Of a link in the pool."""
    DIALING = enum.auto()
    CONNECTED = enum.auto()
    ANSWERED = enum.auto()  # The pool has yet to look at the hello.
    SPARE = enum.auto()
    POLLED = enum.auto()


class Link:
    """Matches replies to requests, and tracks since when the node has owed a reply."""

    def __init__(self, link_id: int, address: Address, now: float, outputs: Outputs) -> None:
        self.id, self.address, self.endpoint = link_id, address, address.endpoint
        self.is_relay = False  # The node forwards requests to the leader.
        self.dialed_at = self.heard_at = now
        self.hello: Any = None  # the last one
        self.node = 0  # before the hello, the expected one or zero
        self.is_reused = False  # It has waited in the pool, so its credentials may be outdated.
        self.identity = LinkIdentity()
        self.is_accepted = False
        self.round_trip = 0.0  # an upper estimate, from the times that the hello and Status took
        self.checked_at = -NEVER  # when the node was last asked for its status
        self.decoder = wire.Decoder()
        self.pending: dict[int, Pending] = {}
        self._outputs = outputs
        self._request_id = 0
        self._pinged_at = NEVER  # when the first ping since `heard_at` was sent
        self._prompt_count = 0  # pending requests that the node should answer at once
        self._sent_at = now  # when the node began to owe a reply: any reply, or later a prompt one

        # Only the pool uses the rest.
        self.state = State.DIALING
        self.since = now  # when it was dialed or polled
        self.due_at = NEVER  # when to poll it if it is a spare, and otherwise when to close it
        self.overdue_at = NEVER  # From then on, it counts as absent.
        self.relay_at = -NEVER  # until when it must not relay to the leader that it has failed to reach
        self.is_short = False  # the last dial that its address may have
        self.is_awaited = False  # The node has begun to answer, and a second dial to its address would not help.
        self.is_unheard = False  # It is a spare, and has not answered in this search.
        self.is_outdated = False  # A connection with newer credentials should replace it.
        self.is_successor = False  # It should replace the link in use.

    def renewed(self, now: float) -> "Link":
        """Returns a spare for the same connection, without the pending requests."""
        link = Link(self.id, self.address, now, self._outputs)
        link.identity, link.decoder, link.round_trip = self.identity, self.decoder, self.round_trip
        link.hello, link.node, link.state, link.due_at = self.hello, self.node, State.SPARE, now
        return link

    def offers(self, feature: int) -> bool:
        return bool(self.hello.features & feature)

    def may_succeed(self, used: "Link") -> bool:
        """A session belongs to its principal, if it has one."""
        return bool(self.hello.leader.node_id and self.hello.principal) and used.hello.principal in (b"", self.hello.principal)

    def greet(self, identity: LinkIdentity, cluster_id: int) -> None:
        self.identity = identity
        features = wire.FEATURE_MARKS | wire.FEATURE_DENIALS | wire.FEATURE_RELAY | wire.FEATURE_POLL | wire.FEATURE_SPARE
        hello = pb.ClientHello(magic=wire.MAGIC, version_min=1, version_max=1, features=features, cluster_id=cluster_id,
                               client_name=b"python3-lockd", token=identity.access_token)
        self._outputs.send.append((self.id, wire.frame(wire.HELLO, 0, hello.SerializeToString())))

    def poll(self, patience: float, now: float) -> None:
        self.state, self.since, self.overdue_at = State.POLLED, now, now + patience
        self.due_at = now + timers.POLL_TIMEOUT + self.round_trip
        self._outputs.send.append((self.id, wire.frame(wire.HELLO, 0, b"")))

    def on_hello(self, hello: Any, now: float) -> None:
        self.is_reused = self.hello is not None
        if not self.is_reused:
            self.address.node = hello.node_id
            self.round_trip = min((now - self.dialed_at) / 2, timers.ROUND_TRIP_MAX)
        elif hello.leader.node_id != self.hello.leader.node_id:
            self.relay_at = -NEVER
        self.hello, self.node = hello, hello.node_id
        self.is_relay = hello.leader.node_id != hello.node_id
        self.state, self.due_at, self.overdue_at, self.is_unheard = State.ANSWERED, NEVER, NEVER, False
        self.on_heard(now)

    def has_room(self) -> bool:
        """Returns whether a request can be sent without taking the room that releases and renewals need."""
        return len(self.pending) <= int(self.hello.requests_in_flight_max) * 3 // 4

    def send(self, opcode: int, payload: bytes, now: float, handler: Handler, context: Any,
             may_wait: bool = False) -> None:
        if not self.pending or not (may_wait or self._prompt_count):
            self._sent_at = now
        if opcode == wire.PING:
            self._pinged_at = min(self._pinged_at, now)
        self._prompt_count += not may_wait
        self._request_id = self._request_id % 0xFFFFFFFF + 1
        self.pending[self._request_id] = Pending(opcode, handler, context, may_wait)
        self._outputs.send.append((self.id, wire.frame(opcode, self._request_id, payload)))

    def take(self, opcode: int, request_id: int) -> Pending:
        """Removes and returns the request that a reply belongs to."""
        pending = self.pending.pop(request_id, None)
        if pending is None or pending.opcode != opcode:
            raise wire.ProtocolError("the node sent a reply that matches no request")
        self._prompt_count -= not pending.may_wait
        return pending

    def on_heard(self, now: float) -> None:
        self.heard_at, self._pinged_at = now, NEVER

    def check_liveness(self, timeout: float, now: float) -> float:
        """Returns the time of the next check. If that is not in the future, the node has ignored a ping for `timeout`.

        A late reply only causes a ping, because a commit can take seconds. The leader answers any ping at once, if
        only with an error.
        """
        if self.pending and self._pinged_at == NEVER:
            ping_at = max(self.heard_at, self._sent_at) + (0 if self._prompt_count else LONG_POLL) + timeout / 2
            if now < ping_at:
                return ping_at
            self.send(wire.PING, b"", now, lambda context, reply, now: None, None)
        return self._pinged_at + timeout

    def is_liveness_check(self, request_id: int) -> bool:
        pending = self.pending.get(request_id)
        return pending is not None and pending.context is None
