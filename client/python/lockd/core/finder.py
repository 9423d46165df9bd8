"""Finds a node that leads or relays (docs/reference/protocol.md, "Finding the cluster")."""
import itertools
from collections import deque
from random import Random
from typing import Any

from .. import lock_pb2 as pb
from ..endpoints import Endpoint, parse_endpoints
from ..errors import OtherCluster, Refused, Unavailable
from . import wire
from .link import Link
from .operations import NEVER, Config, Outputs

_ROUND = 0.25  # seconds until the next round, if no dial fails
_DIAL_TIMEOUT = 5.0
_BACKOFF_MIN, _BACKOFF_MAX = 0.02, 0.5
_MOVE_PAUSE_MIN, _MOVE_PAUSE_MAX = 1.0, 30.0  # seconds between dials to the leader while a follower relays
_PROBE_GRACE = 0.3  # seconds that the other endpoints have after the first reply to the cluster id probe
_SIMPLE_AFTER = 0.5  # seconds for which old followers must name a leader before hellos ask for their kind of relay
_POLL_TIMEOUT = 1.5
_REST_MAX = 10.0  # seconds for which kept connections replace dials that might reach other nodes
_FOLLOW_AFTER = 60.0  # seconds for which the endpoints must have led only to another cluster
_LEARNED_MAX = 16
_ROUND_TRIP_MAX = 0.6  # A longer time comes from a slow node or a paused process, and not from the network.
_LONG_SLOTS = ("first", "second")


class LeaderFinder:
    """Dials in rounds. Each open dial has one of four slots: two long ones, and a short one for each list of addresses.

    A connection that is kept to poll its node stays in `dials`, without a slot.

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
        self._follow_at = NEVER  # Another cluster's reply sets it, and any reply of this one clears it.
        self._warned: set[Endpoint] = set()
        self._members: list[Endpoint | None] = []
        self._rests: dict[Endpoint, tuple[int, float]] = {}  # the node that has answered, and the end of the rest
        self._only_hints_until = -NEVER
        self._is_direct = False  # The last search ended at a leader's own address.
        self._preferred: Endpoint | None = None  # the last leader that got a round before its relays
        self._awaits_preferred = False

    @property
    def is_searching(self) -> bool:
        return self._started_at != NEVER

    @property
    def may_follow(self) -> bool:
        """Call it after OtherCluster. An older search must fail, because its requests may have begun in the old cluster."""
        return self._started_at >= self._follow_at

    def is_astray(self, now: float) -> bool:
        """Returns whether even an idle client must search, so that it notices if its own cluster returns in time."""
        return now < self._follow_at < NEVER

    def forget_cluster(self) -> None:
        self._outputs.warnings.append(f"following a new cluster: the endpoints have not led to cluster {self.cluster_id} for a minute")
        self.stop()
        self.on_progress()
        self.on_members([])
        self._warned.clear()
        self.cluster_id, self._leader = 0, None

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
        self._check_failures(now)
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
        self._hint = self._preferred = None
        self._awaits_preferred = False
        self._only_hints_until = -NEVER
        self._rests.clear()
        self._failures.clear()
        self._started_at = self._round_at = self._simple_at = NEVER

    def back_off(self, now: float) -> None:
        """Plans the next round after a failure."""
        is_first_hint = self._hint and self._backoff == _BACKOFF_MIN
        self._round_at = min(self._round_at, now if is_first_hint else now + self._jitter(self._backoff))
        self._backoff = min(2 * self._backoff, _BACKOFF_MAX)

    def on_progress(self) -> None:
        """Records that a leader has served a request."""
        self._backoff, self._follow_at = _BACKOFF_MIN, NEVER
        self._errors.clear()

    def on_members(self, members: Any) -> None:
        self._learned.clear()
        self._members = [_address_of(member) for member in members]
        for address in self._members:
            self._learn(address)

    def on_lost(self, link: Link, error: str, now: float, leader: Any = None) -> None:
        """Handles the end or the silence of a link that was found. `leader` is the pb.LeaderHint of the node's error."""
        if not self.is_searching:
            self.stop()  # ends a move
        self._errors[link.endpoint], self._round_trip = error, link.round_trip
        self._follow(_address_of(leader) if leader is not None else self._leader if link.is_relay else None)
        self.back_off(now)

    def take_back(self, used: Link, now: float) -> None:
        """Follows `on_lost` if the node has lost its leader. Keeps the connection, in a link without history."""
        # A node that names a leader and still cannot attach the session would win every further search.
        if used.hello.features & wire.FEATURE_POLL and (used.is_accepted or not self._hint):
            link = self.dials[used.id] = Link(used.id, used.endpoint, used.relay_feature, now, self._outputs)
            link.identity, link.decoder, link.round_trip = used.identity, used.decoder, used.round_trip
            self._started_at = min(self._started_at, now)
            self._only_hints_until = max(self._only_hints_until, now + _ROUND)
            self._keep(link, used.hello.node_id, now)

    def on_failure(self, dial: Link, error: str, now: float, kind: str = "transient") -> None:
        self._close(dial)
        self._errors[dial.endpoint], self._failures[dial.endpoint] = error, kind
        self.back_off(now)

    def on_handshake(self, dial: Link, now: float, has_holds: bool) -> None:
        """Behind a balancer, a holder must get past a node that freezes in the middle of a handshake."""
        if not dial.is_awaited and (self._is_own(dial.endpoint) or not has_holds):
            dial.is_awaited, dial.ends_at = True, max(dial.ends_at, now + _DIAL_TIMEOUT)

    def on_message(self, dial: Link, opcode: int, message: Any, now: float) -> None:
        if dial.kept_node and opcode not in (wire.HELLO, wire.REASON):  # left over from its earlier use
            return
        if opcode == wire.REASON and message.code == pb.ERROR_CODE_WRONG_CLUSTER:
            self._reject_foreign(dial, wire.text(message.message), now)
        elif opcode == wire.REASON:
            kind = "permanent" if message.code == pb.ERROR_CODE_PROTOCOL else "transient"
            self.on_failure(dial, wire.text(message.message), now, kind)
        elif not isinstance(message, pb.ServerHello) or message.magic != wire.MAGIC or dial.hello:
            raise wire.ProtocolError("this is not the client port of a lockd node")
        elif not message.cluster_id:
            self.on_failure(dial, "the cluster has not formed yet, or the node is not part of it", now)
        elif self.cluster_id not in (0, message.cluster_id):  # The dial began before the cluster id was known.
            self._reject_foreign(dial, f"its cluster id is {message.cluster_id}", now)
        else:
            dial.hello, dial.ends_at, self._follow_at = message, NEVER, NEVER
            dial.is_relay = dial.is_simple or message.leader.node_id != message.node_id
            dial.on_heard(now)
            if not dial.kept_node:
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
        self._awaits_preferred = False
        for dial in self.dials.values():
            if dial.kept_node and dial.ends_at == NEVER:
                self._poll(dial, now)
        if is_first and self._hint:  # A near relay that does not work must not hide a distant leader.
            self._round_at += self._backoff
        else:
            self._dial_next(self._endpoints, "endpoint", now)
        if self._hint:
            if self._is_resting(self._hint, now) or self._dial(self._hint, "learned", now):
                self._hint = None
        elif not is_first:
            self._dial_next(self._learned, "learned", now)

    def _dial_next(self, addresses: deque[Endpoint], short_slot: str, now: float) -> None:
        address = next((each for each in addresses if not self._is_resting(each, now)), None)
        if address and now >= self._only_hints_until and self._dial(address, short_slot, now):
            addresses.rotate(-1 - addresses.index(address))

    def _dial(self, address: Endpoint, short_slot: str, now: float) -> bool:
        """Returns False if no slot is free. During the probe, each endpoint has its own slots."""
        if self._is_awaited(address):
            return True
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
        if dial.kept_node:
            self._only_hints_until = -NEVER

    def _keep(self, link: Link, node: int, now: float) -> None:
        """Makes the link the only one to its node. The next round polls it."""
        for other in [each for each in self.dials.values() if each.kept_node == node and not each.hello]:
            self._close(other)
        was_kept, link.kept_node, link.slot, link.hello = link.kept_node, node, "", None
        if was_kept:
            return
        rest = min(max((now - self._started_at) / 2, _ROUND), _REST_MAX)
        self._rests[link.endpoint] = node, NEVER if self._is_own(link.endpoint) else now + rest
        if self._members and 2 * len(self._kept_nodes()) > max(len(self._members), len(self._endpoints), 3):
            self._only_hints_until = now + _REST_MAX  # One node of a majority hears of any leader.

    def _is_own(self, address: Endpoint) -> bool:
        """Any address but a member's own may be a balancer's, and lead to another node next time."""
        return self._members.count(address) == 1

    def _is_awaited(self, address: Endpoint) -> bool:
        return any(dial.is_awaited and dial.slot and dial.endpoint == address for dial in self.dials.values())

    def _kept_nodes(self) -> set[int]:
        return {dial.kept_node for dial in self.dials.values() if dial.kept_node}

    def _is_resting(self, address: Endpoint, now: float) -> bool:
        node, until = self._rests.get(address, (0, now))
        return (now < until and node in self._kept_nodes()) or self._is_awaited(address)

    def _poll(self, link: Link, now: float) -> None:
        link.ends_at = now + _POLL_TIMEOUT + link.round_trip
        self._outputs.send.append((link.id, wire.frame(wire.HELLO, 0, b"")))

    def _try_leader_first(self, relay: Link, leader: Endpoint, now: float) -> bool:
        """Returns whether the relay must wait for the next round. Using it would cost one more handshake."""
        if self._is_direct and leader not in (self._preferred, relay.endpoint):
            is_open = any(dial.endpoint == leader or dial.kept_node == relay.hello.leader.node_id for dial in self.dials.values())
            self._preferred, self._awaits_preferred = leader, is_open or self._dial(leader, "learned", now)
            self._round_at = now + _ROUND + self._backoff + 3 * self._round_trip
        return self._awaits_preferred

    def _end_overdue_dials(self, now: float) -> None:
        for dial in [each for each in self.dials.values() if now >= each.ends_at]:
            self._close(dial)
            self._errors.setdefault(dial.endpoint, "no response")  # An earlier error explains more.
            self._failures.setdefault(dial.endpoint, "transient")
            self._round_at = now

    def _check_failures(self, now: float) -> None:
        kinds = {self._failures.get(endpoint) for endpoint in self._endpoints}
        if kinds == {"permanent"} and not self.cluster_id:
            raise Unavailable(f"cannot connect with these settings: {self.describe_errors()}")
        foreign = sum(self._failures.get(endpoint) == "foreign" for endpoint in self._endpoints)
        is_replaced = (2 if now >= self._follow_at else 1) * foreign >= len(self._endpoints)
        if is_replaced and all(address in self._failures for address in (*self._endpoints, *self._learned)):
            raise OtherCluster("all endpoints now belong to another cluster, as after a restore; the client follows it "
                               f"after a minute, once its locks have ended ({self.describe_errors()})")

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
        """Returns a dial whose hello shows that it is usable, if possible the leader's. It keeps or closes the others."""
        for dial in sorted((each for each in self.dials.values() if each.hello), key=lambda each: each.is_relay):
            leader = _address_of(dial.hello.leader)
            # A simple relay costs waiters their places in the queues, so a new leader gets its own chance first.
            may_relay = self.is_searching and leader and (leader == self._leader or not dial.is_simple)
            self._follow(leader)
            error = f"redirects to the leader at {leader}" if leader else "the node knows no leader"
            may_keep = self.is_searching and dial.is_relay and dial.hello.features & wire.FEATURE_POLL
            if may_keep and (not leader or self._try_leader_first(dial, leader, now)):
                self._errors[dial.endpoint], self._failures[dial.endpoint], self._hint = error, "transient", None
                if not dial.hello.leader.node_id:
                    self._poll(dial, now)
                self._keep(dial, dial.hello.node_id, now)
                continue
            if not dial.is_relay or (may_relay and dial.hello.features & dial.relay_feature):
                del self.dials[dial.id]
                self._is_direct = not dial.is_relay and leader == dial.endpoint
                if dial.is_relay and leader == self._preferred and any(each.endpoint == leader for each in self.dials.values()):
                    self._move_pause = _MOVE_PAUSE_MAX  # The leader is slow, and an early move would add to its load.
                self._move_at = now + self._jitter(self._move_pause)
                self.stop()
                return dial
            if leader and self.is_searching:  # Followers up to 0.3.0 relay only for simple clients.
                self._simple_at = min(self._simple_at, now + _SIMPLE_AFTER + 4 * dial.round_trip)
            self.on_failure(dial, error, now)
        return None

    def _reject_foreign(self, dial: Link, detail: str, now: float) -> None:
        error = f"this node belongs to another cluster, but the client expects {self.cluster_id} ({detail})"
        if dial.endpoint not in self._endpoints:
            error += "; it is a node's advertised address, so unless the cluster was restored, correct --client-advertise"
        elif self.is_searching:
            self._follow_at = min(self._follow_at, now + _FOLLOW_AFTER)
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
