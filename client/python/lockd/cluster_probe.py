"""Finds out which cluster an address belongs to.

A node that was first started without --peers forms a cluster of its own, which grants the same locks as the cluster of
the other nodes. The timeouts are those of the C++ client (client/calls/survey.h).
"""
import queue
import threading
import time
from collections.abc import Callable
from contextlib import closing

from .addresses import Addresses
from .connection import Connection
from .endpoints import Endpoint, parse_endpoints
from .identity import Identity

_TIMEOUT = 0.5  # seconds until the first endpoint replies
_TIMEOUT_AFTER_FIRST_REPLY = 0.2  # seconds that the other endpoints have from then on


class ClusterProbe:
    """Exchanges hellos with nodes, each in a short-lived thread. It sends no request and no access token."""

    def __init__(self, identity: Identity, node_timeout: float) -> None:
        self._identity = identity._replace(token=b"")
        self._node_timeout = node_timeout

    def start(self, endpoint: Endpoint, addresses: Addresses, done: Callable[[Endpoint, int], object]) -> None:
        """Calls `done` once, from any thread, with the node's cluster id, or with 0 if the probe fails."""
        def run() -> None:
            cluster_id = 0
            try:
                connected = addresses.connect(self._node_timeout)
                with closing(Connection(connected, endpoint.host, self._node_timeout, self._identity, 0)) as connection:
                    cluster_id = connection.cluster_id
            except OSError:
                pass  # The client reports this error if it ever needs the node.
            finally:
                done(endpoint, cluster_id)

        try:
            threading.Thread(target=run, name="lockd probe", daemon=True).start()
        except RuntimeError:  # There are too many threads.
            done(endpoint, 0)

    def ask_all(self, nodes: dict[Endpoint, Addresses]) -> dict[Endpoint, int]:
        """Returns the cluster ids of the endpoints that reply in time."""
        results: queue.Queue[tuple[Endpoint, int]] = queue.Queue()
        for endpoint, addresses in nodes.items():
            self.start(endpoint, addresses, lambda node, found: results.put((node, found)))
        cluster_ids: dict[Endpoint, int] = {}
        deadline = time.monotonic() + _TIMEOUT
        for _ in nodes:
            try:
                endpoint, cluster_id = results.get(timeout=max(deadline - time.monotonic(), 0))
            except queue.Empty:
                break
            if cluster_id:
                if not cluster_ids:
                    deadline = time.monotonic() + _TIMEOUT_AFTER_FIRST_REPLY
                cluster_ids[endpoint] = cluster_id
        return cluster_ids


class LeaderCheck:
    """Explains why a follower cannot relay requests, if the leader's advertised address leads to another cluster.

    It never waits for the network, because the calling thread also renews the locks.
    """

    def __init__(self, probe: ClusterProbe) -> None:
        self._probe = probe
        self._cluster_ids: dict[Endpoint, int | None] = {}  # None while the probe is in flight

    def explain(self, leader_address: str, cluster_id: int) -> str:
        """Returns the cause, or an empty string if none is known yet. Starts a probe for later calls if necessary."""
        try:
            [leader] = parse_endpoints([leader_address])
        except ValueError:  # The follower knows no leader.
            return ""
        if self._cluster_ids.get(leader, 0) == 0:
            self._cluster_ids[leader] = None
            self._probe.start(leader, Addresses(leader), self._cluster_ids.__setitem__)
        found = self._cluster_ids[leader]
        if not found or found == cluster_id:
            return ""
        return (f"the leader's advertised address {leader} belongs to cluster {found}, but this node belongs to cluster "
                f"{cluster_id}; correct --client-advertise on the nodes")

    def reset(self) -> None:
        """Discards the results, because an address may lead elsewhere by the next failure."""
        self._cluster_ids = {}


def describe_conflict(cluster_ids: dict[Endpoint, int]) -> str:
    """Returns an error message if the endpoints belong to several clusters, and an empty string otherwise."""
    clusters: dict[int, list[str]] = {}
    for endpoint, cluster_id in sorted(cluster_ids.items()):
        clusters.setdefault(cluster_id, []).append(str(endpoint))
    if len(clusters) < 2:
        return ""
    members = "; ".join(f"cluster {cluster_id}: {', '.join(names)}" for cluster_id, names in clusters.items())
    return (f"The endpoints belong to {len(clusters)} clusters, each of which would grant the same lock: {members}. "
            "Give endpoints of one cluster only. If they should be one cluster, check whether a node was first started "
            "without --peers")
