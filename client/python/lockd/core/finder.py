"""Finds the leader, and keeps the client within one cluster."""
import itertools
from random import Random
from typing import Any

from .. import lock_pb2 as pb
from ..endpoints import Endpoint, parse_endpoints
from . import wire
from .link import Link, LinkIdentity
from .operations import NEVER, Config, Outputs

_STAGGER = 0.1  # seconds until the next node is dialed while earlier dials are still in progress
_DIAL_TIMEOUT = 5.0
_BACKOFF_MIN, _BACKOFF_MAX = 0.02, 0.5
_PROBE_GRACE = 0.3  # seconds that the other endpoints have after the first reply to the cluster id probe
_RELAY_AFTER = 0.5  # seconds for which followers must name an unreachable leader before one of them is used as a relay
_RETURN_MIN, _RETURN_MAX = 2.0, 30.0  # seconds between dials to the leader while a follower relays
_HINTS_MAX = 8
_ROUND_TRIP_MAX = 0.6  # A longer time comes from a slow node or a paused process, and not from the network.


class LeaderFinder:
    """Dials nodes until it reaches the leader, or a follower that relays requests to an unreachable leader.

    Dials overlap, so a frozen node does not delay the search, and the timeout can be long enough for a distant node.

    The first search dials all endpoints at once and compares their cluster ids, because two clusters would grant the
    same lock twice. Every later hello carries the id that was found, and nodes of other clusters are skipped.
    """

    def __init__(self, config: Config, random: Random, outputs: Outputs) -> None:
        self.cluster_id = 0
        self.links: dict[int, Link] = {}  # dials in progress
        self.found: Link | None = None  # the result of a search; the caller takes it
        self.conflict = ""  # set if the endpoints belong to several clusters; the caller clears it
        self._config, self._random, self._outputs = config, random, outputs
        self._link_ids = itertools.count(1)
        self._retry_at = dict.fromkeys(config.endpoints, -NEVER)  # also has the addresses that followers named
        self._hint: Endpoint | None = None
        self._hint_since = NEVER
        self._next_dial_at = -NEVER
        self._probe_ends_at = NEVER
        self._return_at, self._return_pause = NEVER, _RETURN_MIN
        self._backoff = _BACKOFF_MIN
        self._errors: dict[Endpoint, str] = {}
        self._misconfigured: set[Endpoint] = set()
        self._foreign: set[Endpoint] = set()
        self._replaced: set[Endpoint] = set()  # Their last dial in this search has reached another cluster.

    def describe_errors(self) -> str:
        return "; ".join(f"{endpoint}: {error}" for endpoint, error in self._errors.items())

    def is_misconfigured(self) -> bool:
        """Returns whether every endpoint has failed in a way that waiting does not fix, such as a wrong certificate.

        Once the cluster has been reached, the result is always False.
        """
        return not self.cluster_id and self._misconfigured.issuperset(self._config.endpoints)

    def take_replacement(self) -> bool:
        """Returns whether every endpoint has reported another cluster since this method last returned True."""
        is_replaced = self._replaced.issuperset(self._config.endpoints)
        if is_replaced:
            self._replaced.clear()
        return is_replaced

    def on_progress(self) -> None:
        """Records that a leader has served a request."""
        self._backoff = _BACKOFF_MIN
        self._errors.clear()

    def on_error(self, endpoint: Endpoint, error: str, now: float) -> None:
        if not (endpoint in self._foreign and endpoint in self._errors):  # "Another cluster" is the more useful error.
            self._errors[endpoint] = error
        if endpoint in self._retry_at:
            self._retry_at[endpoint] = now + self._pause()

    def follow(self, leader: Any, now: float) -> None:
        """Prefers the address in a pb.LeaderHint for the next dial."""
        hint = _address_of(leader)
        if hint is None:
            self._hint = None
            return
        if hint != self._hint:
            self._hint, self._hint_since = hint, now
        self._retry_at.setdefault(hint, -NEVER)
        learned = [each for each in self._retry_at if each not in self._config.endpoints and each != hint]
        for endpoint in learned[:-_HINTS_MAX]:
            del self._retry_at[endpoint]

    def stop(self) -> None:
        for link in list(self.links.values()):
            self._close(link)
        self._hint = None
        self._misconfigured.clear()
        self._replaced.clear()
        self._probe_ends_at = NEVER
        self._next_dial_at = -NEVER

    def search(self, now: float) -> float:
        """Starts the dials that are due. Returns the time of the next step."""
        self._end_overdue_dials(now)
        if not self.cluster_id:
            self._probe(now)
        if self.found or self.conflict:
            return now
        wake_at = self._dial_next(now) if self.cluster_id else min(self._next_dial_at, self._probe_ends_at)
        return min([wake_at, *(link.dialed_at + _DIAL_TIMEOUT for link in self.links.values() if not link.hello)])

    def try_direct_path(self, relay: Link, now: float) -> float:
        """Dials the leader now and then while `relay` works. Returns the time of the next step."""
        self._end_overdue_dials(now)
        self._hint = None  # If a dial reaches a follower, it must not become another relay.
        if now >= self._return_at:
            self._return_pause = min(2 * self._return_pause, _RETURN_MAX)
            self._return_at = now + self._return_pause
            if leader := _address_of(relay.hello.leader):
                self._dial(leader, now)
        return self._return_at

    def on_failure(self, link: Link, error: str, now: float, is_misconfigured: bool = False) -> None:
        self._close(link)
        self.on_error(link.endpoint, error, now)
        self._replaced.discard(link.endpoint)
        if is_misconfigured:
            self._misconfigured.add(link.endpoint)
        else:
            self._misconfigured.discard(link.endpoint)
        if self.cluster_id:
            self._next_dial_at = now

    def on_message(self, link: Link, opcode: int, message: Any, now: float) -> None:
        if opcode == wire.REASON and message.code == pb.ERROR_CODE_WRONG_CLUSTER:
            self._reject_foreign(link, wire.text(message.message), now)
        elif opcode == wire.REASON:
            self.on_failure(link, wire.text(message.message), now, message.code == pb.ERROR_CODE_PROTOCOL)
        elif not isinstance(message, pb.ServerHello) or message.magic != wire.MAGIC or link.hello:
            raise wire.ProtocolError("this is not the client port of a lockd node")
        elif not message.cluster_id:
            self.on_failure(link, "the cluster has not formed yet", now)
        else:
            link.hello, link.heard_at = message, now
            link.round_trip = min((now - link.dialed_at) / 2, _ROUND_TRIP_MAX)
            if self.cluster_id:
                self._evaluate(link, now)
            else:
                self._next_dial_at = NEVER
                # Clients with the same endpoints cannot find majorities in two clusters, so the rest matters less.
                has_majority = 2 * sum(bool(each.hello) for each in self.links.values()) > len(self._config.endpoints)
                grace = _PROBE_GRACE / 3 if has_majority else _PROBE_GRACE
                self._probe_ends_at = min(self._probe_ends_at, now + max(grace, now - link.dialed_at))

    def _end_overdue_dials(self, now: float) -> None:
        for link in list(self.links.values()):
            if not link.hello and now >= link.dialed_at + _DIAL_TIMEOUT:
                self.on_failure(link, "no response", now)

    def _pause(self) -> float:
        self._backoff = min(self._backoff * 1.3, _BACKOFF_MAX, self._config.silence_max / 10)
        return self._backoff * self._random.uniform(0.5, 1)

    def _idle_endpoints(self) -> list[Endpoint]:
        busy = {link.endpoint for link in self.links.values()}
        return [endpoint for endpoint in self._retry_at if endpoint not in busy]

    def _dial_next(self, now: float) -> float:
        idle = self._idle_endpoints()
        due = [endpoint for endpoint in idle if self._retry_at[endpoint] <= now]
        if due and now >= self._next_dial_at:
            endpoint = min(due, key=lambda each: (each != self._hint, self._retry_at[each]))
            self._dial(endpoint, now)
            idle.remove(endpoint)
            self._next_dial_at = now + _STAGGER
        return max(self._next_dial_at, min((self._retry_at[endpoint] for endpoint in idle), default=NEVER))

    def _dial(self, endpoint: Endpoint, now: float, relay_feature: int = 0) -> None:
        link = Link(next(self._link_ids), endpoint, relay_feature, now, self._outputs)
        self.links[link.id] = link
        self._outputs.dial.append((link.id, endpoint))

    def greet(self, link: Link, identity: LinkIdentity) -> None:
        link.identity = identity
        features = wire.FEATURE_MARKS | wire.FEATURE_DENIALS | link.relay_feature
        hello = pb.ClientHello(magic=wire.MAGIC, version_min=1, version_max=1, features=features, cluster_id=self.cluster_id,
                               client_name=b"python3-lockd", token=identity.access_token)
        self._outputs.send.append((link.id, wire.frame(wire.HELLO, 0, hello.SerializeToString())))

    def _close(self, link: Link) -> None:
        del self.links[link.id]
        self._outputs.close.append(link.id)

    def _probe(self, now: float) -> None:
        replied = [link for link in self.links.values() if link.hello]
        if not replied:
            if self._probe_ends_at != NEVER:  # The nodes that had replied have closed their connections.
                self._probe_ends_at, self._next_dial_at = NEVER, now + self._pause()
            if now >= self._next_dial_at:
                for endpoint in self._idle_endpoints():
                    self._dial(endpoint, now)
                self._next_dial_at = now + self._pause()
        elif len(replied) == len(self.links) or now >= self._probe_ends_at:
            self.conflict = _describe_conflict(replied)
            if self.conflict:
                self.stop()
                return
            self.cluster_id = replied[0].hello.cluster_id
            self._next_dial_at = now
            for link in replied:
                if not self.found:
                    self._evaluate(link, now)

    def _evaluate(self, link: Link, now: float) -> None:
        hello = link.hello
        if hello.cluster_id != self.cluster_id:  # The dial began before the cluster id was known.
            self._reject_foreign(link, f"its cluster id is {hello.cluster_id}", now)
            return
        self._foreign.discard(link.endpoint)
        is_leader = hello.leader.node_id == hello.node_id
        if is_leader or (hello.leader.node_id and hello.features & link.relay_feature):
            link.is_relay = link.is_simple or not is_leader
            self._return_at, self._return_pause = now + _RETURN_MIN, _RETURN_MIN
            self.found = self.links.pop(link.id)
            self.stop()
            return
        self.follow(hello.leader, now)
        self.on_failure(link, f"redirects to the leader at {self._hint}" if self._hint else "the node knows no leader",
                        now)
        # The leader's advertised address can be unreachable from here, for example behind a port forwarding.
        if self._hint and not link.is_simple and now - self._hint_since > _RELAY_AFTER + 2 * (now - link.dialed_at):
            self._dial(link.endpoint, now, wire.FEATURE_SIMPLE if link.relay_feature else wire.FEATURE_RELAY)

    def _reject_foreign(self, link: Link, detail: str, now: float) -> None:
        error = f"this node belongs to another cluster, but the client expects {self.cluster_id} ({detail})"
        if link.endpoint not in self._config.endpoints:
            error += "; it is the leader's advertised address, so correct --client-advertise on the nodes"
        if link.endpoint not in self._foreign:
            self._outputs.warnings.append(f"skipping {link.endpoint}: {error}")
        self.on_failure(link, error, now)
        self._foreign.add(link.endpoint)
        self._replaced.add(link.endpoint)


def _address_of(leader: Any) -> Endpoint | None:
    """Returns the address in a pb.LeaderHint, or None if the node knows no leader."""
    try:
        [address] = parse_endpoints([wire.text(leader.client_address)])
    except ValueError:
        return None
    return address


def _describe_conflict(links: list[Link]) -> str:
    """Returns an error message if the nodes belong to several clusters, and an empty string otherwise."""
    clusters: dict[int, list[str]] = {}
    for link in sorted(links, key=lambda each: each.endpoint):
        clusters.setdefault(link.hello.cluster_id, []).append(str(link.endpoint))
    if len(clusters) < 2:
        return ""
    members = "; ".join(f"cluster {cluster_id}: {', '.join(names)}" for cluster_id, names in clusters.items())
    return (f"the endpoints belong to {len(clusters)} clusters, each of which would grant the same lock: {members}; "
            "give endpoints of one cluster only (if they should be one cluster, check whether a node was first started "
            "without --peers)")
