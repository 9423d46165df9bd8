"""The connections of a client, apart from the one in use (docs/reference/protocol.md, "Finding the cluster")."""
import enum
import itertools
import re
from random import Random
from typing import Any

from .. import lock_pb2 as pb
from . import timers, wire
from .address_book import Address, AddressBook, DialFailure
from .cluster_probe import ClusterProbe
from .connection_choice import ConnectionChoice
from .link import Link, State
from .operations import NEVER, Config, Outputs
from .search_plan import SearchPlan
from .spare_plan import SparePlan
from .timers import STEP, clamp

_FAILURES = {pb.ERROR_CODE_PROTOCOL: DialFailure.PERMANENT, pb.ERROR_CODE_RESOURCE_EXHAUSTED: DialFailure.FULL}


class Mode(enum.Enum):
    STOPPED = enum.auto()
    SEARCHING = enum.auto()  # SearchPlan decides what to dial.
    SETTLED = enum.auto()  # SparePlan decides.


class ConnectionPool:
    """Inputs only record what has happened. `step` takes, polls, dials and closes links, and is due at `due_at`."""

    def __init__(self, config: Config, random: Random, outputs: Outputs) -> None:
        self.mode, self.due_at = Mode.STOPPED, NEVER
        self.links: dict[int, Link] = {}
        self.book = AddressBook(config.endpoints, outputs)
        self.probe = ClusterProbe(self.book, outputs)
        self._search = SearchPlan(self.book, self.probe, self.links.values(), random)
        self._spares = SparePlan(self.book, self.links.values(), random)
        self._member_patience = clamp(config.silence_max * 2 / 5, STEP, timers.MEMBER_PATIENCE_MAX)
        self._spare_patience = min(config.silence_max / 10, timers.OVERDUE)
        self._choice = ConnectionChoice(self._spare_patience)
        self._outputs = outputs
        self._link_ids = itertools.count(1)
        self._used: Link | None = None  # the link that was found last
        self._round_trip = 0.0
        self._has_warned_of_version = False

    def step(self, now: float) -> Link | None:
        """Returns a link that the client should use from now on. Raises LockdError if waiting cannot help."""
        for link in list(self.links.values()):
            if now >= link.due_at and link.state is not State.SPARE:
                self._time_out(link, now)
        if self.mode is Mode.SEARCHING:
            self.probe.check_failures(now)
        answered = [link for link in self.links.values() if link.state is State.ANSWERED]
        if answered and not self.probe.cluster_id:
            self.due_at = self.probe.compare(answered, list(self.links.values()), now)
            if not self.probe.cluster_id:
                return None
        found = None
        for link in sorted(answered, key=lambda link: link.is_relay):
            is_open = link.id in self.links  # An earlier link to its node may have replaced it.
            if is_open and self._evaluate(link, not found, now):
                found = link
        if self.mode is Mode.SETTLED:
            for link in self._spares.surplus():
                self._close(link)
        self._send_polls(now)
        self.due_at = self._start_dials(now)
        for link in self.links.values():
            self.due_at = min(self.due_at, link.due_at, link.overdue_at if now < link.overdue_at else NEVER)
        return found

    # ---- Modes

    def search(self, now: float, hint: Any = None, is_silent: bool = False) -> None:
        """Begins a search, or continues it. `hint` is a pb.LeaderHint; without one, a relay's leader comes first.

        If `is_silent`, the link in use stays open, and may still answer.
        """
        book, self.due_at = self.book, now
        leader = book.learn(hint, now) if hint is not None else None
        if self.mode is Mode.SEARCHING:
            self._choice.on_silent_lost()
            if leader:
                self._search.on_leader_named(leader, hint.node_id, self._round_trip, now)
            return
        if hint is not None:
            book.leader, book.leader_node = leader, hint.node_id
        used, silent_leader = self._used, 0
        if used and used.is_accepted and (is_silent or (self.mode is Mode.SETTLED and not used.is_relay)):
            silent_leader = used.hello.leader.node_id
        is_first = not self._search.backoff or self.mode is Mode.STOPPED
        if self._used and self.mode is Mode.SETTLED:
            self._round_trip = self._used.round_trip
            self._search.back_off(self._used.address, now)
        self.mode = Mode.SEARCHING
        self._choice.on_search(silent_leader)
        poll_at = self._search.begin(self._used, is_first, self._spare_patience, now)
        for link in self.links.values():
            if link.state is State.SPARE:
                link.due_at, link.is_unheard = poll_at, True

    def take_back(self, used: Link, now: float) -> None:
        """Keeps the connection of a node that has lost its leader, in a link without history. Call `search` next."""
        link = self.links[used.id] = used.renewed(now)
        if not used.is_accepted:  # A node that names a leader and still cannot attach would win every further search.
            link.relay_at = now + STEP + self._search.backoff

    def settle(self, used: Link, now: float) -> None:
        """Ends the search, because the client uses this link."""
        self.mode, self.due_at, self._used = Mode.SETTLED, now, used
        self.book.leader = self.book.learn(used.hello.leader, now) if used.is_relay else None
        self.book.leader_node = used.hello.leader.node_id
        for link in list(self.links.values()):  # The handshakes of a crowd would take the CPU that its first renewals need.
            if not link.hello and self.book.is_balancer(link.address):
                self._close(link)
        self._spares.begin(used, now)

    def stop(self) -> None:
        for link in list(self.links.values()):
            self._close(link)
        self.mode, self.due_at, self.book.leader = Mode.STOPPED, NEVER, None

    def give_up(self, now: float) -> None:
        """Follows an error of `step`. The next search starts after a backoff."""
        self.stop()
        self._search.back_off(self.book.endpoints[0], now)

    def may_follow(self) -> bool:
        """Call it after OtherCluster. An older search must fail, because its requests may have begun in the old cluster."""
        return self._search.began_at >= self.probe.follow_at

    def forget_cluster(self, now: float) -> None:
        self.stop()
        self.probe.forget_cluster()
        self.book.set_members([], now)
        self.on_served()

    # ---- The link in use

    def on_served(self) -> None:
        """Records that a leader has served a request."""
        self._search.on_served()
        self.probe.follow_at = NEVER
        self.book.errors.clear()

    def on_members(self, status: Any, now: float) -> None:
        """Handles a pb.StatusReply. The leader may have changed between the hello and the attach."""
        book, self.due_at = self.book, now
        book.set_members(status.members, now)
        for member in status.members:
            if member.node_id == status.leader_id and (book.leader or status.leader_id != status.node_id):
                book.leader, book.leader_node = book.learn(member, now), member.node_id
        if not self._has_warned_of_version and re.match(rb"0\.[0-7]\.", status.version):
            self._has_warned_of_version = True
            self._outputs.warnings.append(f"node {status.node_id} runs lockd {wire.text(status.version)}, but this client needs "
                                          "0.8.0 or later; upgrade the nodes")

    def describe_errors(self) -> str:
        return self.book.describe_errors(link.endpoint for link in self.links.values() if self.mode is Mode.SEARCHING)

    # ---- Spares

    def spares_wanted(self) -> int:
        return self._spares.spares_wanted()

    def set_budget(self, spares: int) -> None:
        if spares != self._spares.budget:
            self._spares.budget, self.due_at = spares, -NEVER

    def on_new_credentials(self, now: float) -> None:
        """A node that has refused the old ones may accept these."""
        self._spares.end_refusals(now)
        self.due_at = now

    def replace(self, spare: Link) -> None:
        """Dials its node once more. The spare stays unless the new connection answers."""
        spare.is_outdated, self.due_at = True, -NEVER

    def replace_used(self, now: float) -> None:
        """Dials the address of the link in use. `step` returns the new link if it works."""
        if self._used and self.mode is Mode.SETTLED:
            self._dial(self._used.address, now).is_successor, self.due_at = True, now

    # ---- Dials

    def _start_dials(self, now: float) -> float:
        """Returns the time of the next dial."""
        is_searching, due_at = self.mode is Mode.SEARCHING, NEVER
        is_wanted = self._search.is_wanted if is_searching else self._spares.is_wanted
        for address in sorted(self.book, key=lambda each: each.dial_at):  # The first dials may complete a majority.
            if address.dial_at == NEVER:  # It is new.
                address.dial_at = now + STEP if is_searching else self._spares.next_dial_at(address, now)
            if now >= address.dial_at and is_wanted(address, now):
                self._dial(address, now)
            if is_wanted(address, now):
                due_at = min(due_at, address.dial_at)
        trust_ends_at = self._search.began_at + timers.MAJORITY_TRUST
        return min(due_at, trust_ends_at) if is_searching and now < trust_ends_at else due_at

    def _dial(self, address: Address, now: float) -> Link:
        is_searching = self.mode is Mode.SEARCHING
        peers = self._search.peers_of(address)
        open_dials = sum(link.address is address and not link.hello for link in self.links.values())
        dial = Link(next(self._link_ids), address, now, self._outputs)
        dial.node = self.book.node_at(address) if address.is_own or not is_searching else 0
        # Behind a balancer, the first dial may reach a frozen node, and the second a busy one.
        dial.is_short = open_dials >= (2 if address.is_endpoint and peers == 1 else 1)
        if dial.is_short:  # A new dial notices the end of a silence sooner than TCP's retransmission.
            dial.due_at = now + max(STEP, self._limit(dial) / 2, 2 * self._round_trip)
        else:
            dial.due_at = now + self._limit(dial) + 3 * self._round_trip
        dial.overdue_at = now + STEP if self._may_be_paused() and not open_dials else now  # A dead host must not stay present.
        self.links[dial.id] = dial
        self._outputs.dial.append((dial.id, address.endpoint))
        address.is_tried = True
        address.dial_at = now + peers * STEP if is_searching else self._spares.next_dial_at(address, now)
        return dial

    def _limit(self, dial: Link) -> float:
        """Returns the time from the dial to the hello, without the round trips."""
        if dial.is_short:
            return clamp((dial.since - self._search.began_at) / 4, STEP, timers.SHORT_DIAL_MAX)
        return timers.DIAL_TIMEOUT

    def on_connected(self, dial: Link, now: float) -> None:
        dial.state, self.due_at = State.CONNECTED, now
        # A new client has measured no round trip yet, so the connect serves as one.
        round_trip = max(min(now - dial.since, timers.ROUND_TRIP_MAX), self._round_trip)
        dial.due_at = dial.since + self._limit(dial) + 3 * round_trip
        # A member that has accepted a connection is busy or frozen, unless a proxy has accepted it in vain.
        pause = self._member_patience if dial.address.is_own or self._may_be_paused() else STEP
        dial.address.dial_at = max(dial.address.dial_at, dial.since + pause + 3 * self._round_trip)
        dial.overdue_at = dial.since + (pause if self._may_be_paused() else timers.OVERDUE) + 3 * self._round_trip

    def _may_be_paused(self) -> bool:
        """A silent spare is dead, or its node is paused. In a pause, a crowd's dials take the CPU that its renewals need."""
        return any(link.is_unheard for link in self.links.values())

    def on_handshake(self, dial: Link, has_holds: bool, now: float) -> None:
        """Behind a balancer, a holder must get past a node that freezes in the middle of a handshake."""
        if not dial.hello and (dial.is_awaited or dial.address.is_own or not has_holds):
            dial.is_awaited, dial.due_at = True, max(dial.due_at, now + timers.DIAL_TIMEOUT)

    # ---- Hellos

    def _send_polls(self, now: float) -> None:
        for link in self.links.values():
            if link.state is not State.SPARE:
                continue
            if link.due_at == NEVER and self.book.is_leaders(None, link.node):
                link.due_at = now + timers.LEADER_SPARE_POLL
            if now >= link.due_at:  # A spare may be dead without a sign, so its first poll gets less time.
                link.poll((self._spare_patience if link.is_unheard else timers.OVERDUE) + self._round_trip, now)

    def on_message(self, link: Link, opcode: int, message: Any, now: float) -> None:
        if link.hello and opcode not in (wire.HELLO, wire.REASON):  # left over from its earlier use
            return
        if opcode == wire.REASON and message.code == pb.ERROR_CODE_WRONG_CLUSTER:
            self._on_foreign(link, wire.text(message.message), now)
        elif opcode == wire.REASON:
            self.on_failure(link, wire.text(message.message), _FAILURES.get(message.code, DialFailure.TRANSIENT), now)
        elif not isinstance(message, pb.ServerHello) or message.magic != wire.MAGIC:
            raise wire.ProtocolError("this is not the client port of a lockd node")
        elif not message.feature_level:  # Any other level proves nothing, because the node may still be applying its log.
            raise wire.ProtocolError("runs a version of lockd before 0.8.0, which this client does not support; upgrade the nodes first")
        elif not message.cluster_id:
            self.on_failure(link, "the cluster has not formed yet, or the node is not part of it", DialFailure.TRANSIENT, now)
        elif self.probe.cluster_id not in (0, message.cluster_id):  # The dial began before the cluster id was known.
            self._on_foreign(link, f"its cluster id is {message.cluster_id}", now)
        else:
            link.on_hello(message, now)
            self.due_at, self.probe.follow_at = now, NEVER

    def _evaluate(self, link: Link, may_take: bool, now: float) -> bool:
        """Takes a link that has answered and returns True, or else keeps or closes it."""
        is_searching, leader = self.mode is Mode.SEARCHING, self.book.learn(link.hello.leader, now)
        relay_at = NEVER
        self._choice.on_hello(link, now)
        if is_searching and link.is_relay and leader:
            relay_at = self._choice.relay_at(link, leader, self.links.values(), self._round_trip)
        is_usable = now >= relay_at or (not link.is_relay and (is_searching or self.book.leader is not None))
        is_successor, link.is_successor = link.is_successor and not is_searching, False
        if may_take and (link.may_succeed(self._used) if is_successor and self._used else is_usable):
            del self.links[link.id]
            self.settle(link, now)
            return True
        if is_searching:
            self._keep_searching(link, leader, relay_at, now)
        elif is_successor:
            self._close(link)
        elif self._spares.on_hello(link):
            self._keep(link, NEVER)
        else:
            is_refused = not link.offers(wire.FEATURE_SPARE) and not link.is_reused
            self.on_failure(link, "", DialFailure.FULL if is_refused else DialFailure.TRANSIENT, now)
        return False

    def _keep_searching(self, link: Link, leader: Address | None, relay_at: float, now: float) -> None:
        error = f"redirects to the leader at {leader.endpoint}" if leader else "the node knows no leader"
        if link.offers(wire.FEATURE_POLL):
            self.book.errors[link.endpoint], link.address.failure = error, DialFailure.TRANSIENT
            # A node holds a poll until it knows a leader. It announces the next one to a spare by itself.
            poll_at = now + (timers.LEADER_POLL if link.offers(wire.FEATURE_SPARE) else STEP)
            self._keep(link, min(poll_at, relay_at) if link.hello.leader.node_id else now)
            self._search.on_kept(link, now)
        else:
            self.on_failure(link, error, DialFailure.TRANSIENT, now)
        if leader and leader is not link.address:
            self._search.on_leader_named(leader, link.hello.leader.node_id, self._round_trip, now)

    def _keep(self, spare: Link, poll_at: float) -> None:
        """Makes the link the only one to its node."""
        spare.state, spare.due_at = State.SPARE, poll_at
        for link in list(self.links.values()):
            if link is not spare and link.node == spare.node:
                self._close(link)

    # ---- Failures

    def on_failure(self, link: Link, error: str, failure: DialFailure, now: float) -> None:
        self._close(link)
        self.due_at = now
        if self.mode is Mode.SEARCHING:
            self.book.errors[link.endpoint], link.address.failure = error, failure
            self._search.on_failure(link.address, now)
        else:
            self._spares.on_failure(link, failure is not DialFailure.TRANSIENT, now)

    def _on_foreign(self, link: Link, detail: str, now: float) -> None:
        is_searching = self.mode is Mode.SEARCHING
        is_reported = is_searching or link.address is self.book.leader  # A mere spare logs no warning.
        error = self.probe.on_foreign(link.address, detail, is_searching, now) if is_reported else ""
        self.on_failure(link, error, DialFailure.FOREIGN, now)

    def _time_out(self, link: Link, now: float) -> None:
        self._close(link)
        if self.mode is Mode.SEARCHING:
            self.book.errors.setdefault(link.endpoint, "no response")  # An earlier error explains more.
            link.address.failure = link.address.failure or DialFailure.TRANSIENT
        else:
            self._spares.on_failure(link, False, now)

    def _close(self, link: Link) -> None:
        del self.links[link.id]
        self._outputs.close.append(link.id)
