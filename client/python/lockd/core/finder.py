"""Finds a node that leads or relays (docs/reference/protocol.md, "Finding the cluster")."""
import itertools
from collections import deque
from random import Random
from typing import Any

from .. import lock_pb2 as pb
from ..endpoints import Endpoint, parse_endpoints
from ..errors import Refused, Unavailable
from . import wire
from .link import Link
from .operations import NEVER, Config, Outputs

_ROUND = 0.25  # seconds until the next round, if no dial fails
_DIAL_TIMEOUT = 5.0
_BACKOFF_MIN, _BACKOFF_MAX = 0.02, 0.5
_MOVE_PAUSE_MIN, _MOVE_PAUSE_MAX = 1.0, 30.0  # seconds between dials to the leader while a follower relays
_PROBE_GRACE = 0.3  # seconds that the other endpoints have after the first reply to the cluster id probe
_SIMPLE_AFTER = 0.5  # seconds for which old followers must name a leader before hellos ask for their kind of relay
_LEARNED_MAX = 16
_ROUND_TRIP_MAX = 0.6  # A longer time comes from a slow node or a paused process, and not from the network.
_LONG_SLOTS = ("first", "second")


class LeaderFinder:
    """Dials in rounds. Each open dial has one of four slots: two long ones, and a short one for each list of addresses.

    The first search begins with a probe: it dials all endpoints at once and compares their cluster ids, because two
    clusters would grant the same lock twice. Every later hello carries that id, and nodes of other clusters are skipped.
    """

    def __init__(self, config: Config, random: Random, outputs: Outputs) -> None:
        self.cluster_id = 0
        self.dials: dict[int, Link] = {}
        self._random, self._outputs = random, outputs
        self._link_ids = itertools.count(1)
        self._endpoints = deque(dict.fromkeys(config.endpoints))  # In both lists, the first address is dialed next.
        self._endpoints.rotate(random.randrange(len(self._endpoints)))
        self._learned: deque[Endpoint] = deque(maxlen=_LEARNED_MAX)
        self._leader: Endpoint | None = None  # as a node has last named it
        self._hint: Endpoint | None = None  # until it is dialed
        self._started_at = self._round_at = self._simple_at = self._move_at = NEVER
        self._backoff, self._move_pause, self._round_trip = _BACKOFF_MIN, _MOVE_PAUSE_MIN, 0.0
        self._errors: dict[Endpoint, str] = {}  # since a leader last served a request
        self._failures: dict[Endpoint, str] = {}  # in this search: "transient", "permanent" or "foreign"
        self._warned: set[Endpoint] = set()

    @property
    def is_searching(self) -> bool:
        return self._started_at != NEVER

    def due_at(self) -> float:
        """Returns when the search or the move needs its next step."""
        return min([self._round_at if self.is_searching else self._move_at, *(dial.ends_at for dial in self.dials.values())])

    def describe_errors(self) -> str:
        errors = {dial.endpoint: "no response" for dial in self.dials.values()} | self._errors
        return "; ".join(f"{address}: {error}" for address, error in sorted(errors.items()))

    def search(self, now: float) -> Link | None:
        """Starts the dials that are due, or returns the link to use. Raises LockdError if waiting cannot help."""
        self._started_at = min(self._started_at, now)
        self._end_overdue_dials(now)
        self._check_failures()
        if not self.cluster_id:
            self._probe(now)
        found = self._choose(now) if self.cluster_id else None
        if not found and (self._round_at == NEVER or now >= self._round_at):
            self._start_round(now)
        return found

    def move_to_leader(self, now: float) -> Link | None:
        """Dials the leader now and then while a follower relays. Returns a link to the leader, if there is one."""
        self._end_overdue_dials(now)
        if self._leader and now >= self._move_at:
            self._move_pause = min(2 * self._move_pause, _MOVE_PAUSE_MAX)
            self._move_at = now + self._jitter(self._move_pause)
            self._dial(self._leader, "learned", now)
        return self._choose(now)

    def stop(self) -> None:
        for dial in list(self.dials.values()):
            self._close(dial)
        self._hint = None
        self._failures.clear()
        self._started_at = self._round_at = self._simple_at = NEVER

    def back_off(self, now: float) -> None:
        """Plans the next round after a failure."""
        is_first_hint = self._hint and self._backoff == _BACKOFF_MIN
        self._round_at = min(self._round_at, now if is_first_hint else now + self._jitter(self._backoff))
        self._backoff = min(2 * self._backoff, _BACKOFF_MAX)

    def on_progress(self) -> None:
        """Records that a leader has served a request."""
        self._backoff = _BACKOFF_MIN
        self._errors.clear()

    def on_members(self, members: Any) -> None:
        self._learned.clear()
        for member in members:
            self._learn(_address_of(member))

    def on_lost(self, link: Link, error: str, now: float, leader: Any = None) -> None:
        """Handles the end or the silence of a link that was found. `leader` is the pb.LeaderHint of the node's error."""
        if not self.is_searching:
            self.stop()  # ends a move
        self._errors[link.endpoint], self._round_trip = error, link.round_trip
        self._follow(_address_of(leader) if leader is not None else self._leader if link.is_relay else None)
        self.back_off(now)

    def on_failure(self, dial: Link, error: str, now: float, kind: str = "transient") -> None:
        self._close(dial)
        self._errors[dial.endpoint], self._failures[dial.endpoint] = error, kind
        self.back_off(now)

    def on_message(self, dial: Link, opcode: int, message: Any, now: float) -> None:
        if opcode == wire.REASON and message.code == pb.ERROR_CODE_WRONG_CLUSTER:
            self._reject_foreign(dial, wire.text(message.message), now)
        elif opcode == wire.REASON:
            kind = "permanent" if message.code == pb.ERROR_CODE_PROTOCOL else "transient"
            self.on_failure(dial, wire.text(message.message), now, kind)
        elif not isinstance(message, pb.ServerHello) or message.magic != wire.MAGIC or dial.hello:
            raise wire.ProtocolError("this is not the client port of a lockd node")
        elif not message.cluster_id:
            self.on_failure(dial, "the cluster has not formed yet", now)
        elif self.cluster_id not in (0, message.cluster_id):  # The dial began before the cluster id was known.
            self._reject_foreign(dial, f"its cluster id is {message.cluster_id}", now)
        else:
            dial.hello, dial.ends_at = message, NEVER
            dial.is_relay = dial.is_simple or message.leader.node_id != message.node_id
            dial.round_trip = min((now - dial.dialed_at) / 2, _ROUND_TRIP_MAX)

    def _jitter(self, seconds: float) -> float:
        return seconds * self._random.uniform(0.5, 1)

    def _learn(self, address: Endpoint | None) -> None:
        if address and address not in self._endpoints and address not in self._learned:
            self._learned.append(address)
            self._outputs.learned.append(address)

    def _follow(self, leader: Endpoint | None) -> None:
        self._hint = leader
        self._learn(leader)
        if leader and leader != self._leader:
            self._leader, self._move_pause, self._simple_at = leader, _MOVE_PAUSE_MIN, NEVER

    def _start_round(self, now: float) -> None:
        is_first, self._round_at = not (self.dials or self._failures), now + _ROUND
        if not self.cluster_id:
            for endpoint in self._endpoints:
                self._dial(endpoint, "endpoint", now)
            return
        if is_first and self._hint:  # A near relay that does not work must not hide a distant leader.
            self._round_at += self._backoff
        elif self._dial(self._endpoints[0], "endpoint", now):
            self._endpoints.rotate(-1)
        if self._hint:
            if self._dial(self._hint, "learned", now):
                self._hint = None
        elif not is_first and self._learned and self._dial(self._learned[0], "learned", now):
            self._learned.rotate(-1)

    def _dial(self, address: Endpoint, short_slot: str, now: float) -> bool:
        """Returns False if no slot is free. During the probe, each endpoint has its own slots."""
        taken = {dial.slot for dial in self.dials.values() if self.cluster_id or dial.endpoint == address}
        slot = next((each for each in (*_LONG_SLOTS, short_slot) if each not in taken), None)
        if slot is None:
            return False
        limit = _DIAL_TIMEOUT if slot in _LONG_SLOTS else min(max((now - self._started_at) / 4, _ROUND), _DIAL_TIMEOUT)
        feature = wire.FEATURE_SIMPLE if now >= self._simple_at and address != self._leader else wire.FEATURE_RELAY
        dial = Link(next(self._link_ids), address, feature, now, self._outputs)
        dial.slot, dial.ends_at = slot, now + limit + 3 * self._round_trip
        self.dials[dial.id] = dial
        self._outputs.dial.append((dial.id, address))
        return True

    def _close(self, dial: Link) -> None:
        del self.dials[dial.id]
        self._outputs.close.append(dial.id)

    def _end_overdue_dials(self, now: float) -> None:
        for dial in [each for each in self.dials.values() if now >= each.ends_at]:
            self._close(dial)
            self._errors.setdefault(dial.endpoint, "no response")  # An earlier error explains more.
            self._failures.setdefault(dial.endpoint, "transient")
            self._round_at = now

    def _check_failures(self) -> None:
        kinds = {self._failures.get(endpoint) for endpoint in self._endpoints}
        if kinds == {"permanent"} and not self.cluster_id:
            raise Unavailable(f"cannot connect with these settings: {self.describe_errors()}")
        if kinds == {"foreign"} and all(address in self._failures for address in self._learned):
            raise Unavailable("all endpoints now belong to another cluster, as after a restore; create a new client to "
                              f"use it ({self.describe_errors()})")

    def _probe(self, now: float) -> None:
        """Sets the cluster id once some endpoints have replied, and the others have had their time."""
        replied = [dial for dial in self.dials.values() if dial.hello]
        if not replied:
            return
        heard = {dial.endpoint for dial in replied}
        # Clients with the same endpoints cannot find majorities in two clusters, so the rest matters less.
        grace = _PROBE_GRACE / 3 if 2 * len(heard) > len(self._endpoints) else _PROBE_GRACE
        self._round_at = min(dial.heard_at + max(grace, dial.heard_at - dial.dialed_at) for dial in replied)
        if now < self._round_at and any(dial.endpoint not in heard for dial in self.dials.values()):
            return
        if (count := len({dial.hello.cluster_id for dial in replied})) > 1:
            members = "; ".join(sorted({f"cluster {dial.hello.cluster_id}: {dial.endpoint}" for dial in replied}))
            raise Refused(f"the endpoints belong to {count} clusters, each of which would grant the same lock: {members}; "
                          "give endpoints of one cluster only (if they should be one cluster, check whether a node was "
                          "first started without --peers)")
        self.cluster_id = replied[0].hello.cluster_id

    def _choose(self, now: float) -> Link | None:
        """Returns a dial whose hello shows that it is usable, if possible the leader's. It closes the unusable ones."""
        for dial in sorted((each for each in self.dials.values() if each.hello), key=lambda each: each.is_relay):
            leader = _address_of(dial.hello.leader)
            # A simple relay costs waiters their places in the queues, so a new leader gets its own chance first.
            may_relay = self.is_searching and leader and (leader == self._leader or not dial.is_simple)
            self._follow(leader)
            if not dial.is_relay or (may_relay and dial.hello.features & dial.relay_feature):
                del self.dials[dial.id]
                self._move_at = now + self._jitter(self._move_pause)
                self.stop()
                return dial
            if leader and self.is_searching:  # Followers up to 0.3.0 relay only for simple clients.
                self._simple_at = min(self._simple_at, now + _SIMPLE_AFTER + 4 * dial.round_trip)
            self.on_failure(dial, f"redirects to the leader at {leader}" if leader else "the node knows no leader", now)
        return None

    def _reject_foreign(self, dial: Link, detail: str, now: float) -> None:
        error = f"this node belongs to another cluster, but the client expects {self.cluster_id} ({detail})"
        if dial.endpoint not in self._endpoints:
            error += "; it is a node's advertised address, so correct --client-advertise on the nodes"
        if dial.endpoint not in self._warned:
            self._warned.add(dial.endpoint)
            self._outputs.warnings.append(f"skipping {dial.endpoint}: {error}")
        self.on_failure(dial, error, now, "foreign")


def _address_of(node: Any) -> Endpoint | None:
    """Returns the address in a pb.LeaderHint or pb.MemberRecord, or None if it has none."""
    try:
        [address] = parse_endpoints([wire.text(node.client_address)])
    except ValueError:
        return None
    return address
