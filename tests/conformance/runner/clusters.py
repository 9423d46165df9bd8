"""The clusters that scenarios run on, and their faults."""
import http.client
import json
import shutil
import signal
import ssl
import threading
import time
import unittest
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import nodes
from http_proxies import TcpBalancer

from . import api_ports
from .proxy import Proxy
from .verdicts import poll

_HEALTH_INTERVAL = 0.5


class Cluster(nodes.SecureCluster):
    """A cluster that records its outages. `scope.doCleanups()` stops it. With `ca_of`, it uses that cluster's certificates.

    It reads the state of the nodes over HTTP, which costs much less CPU time than starting lockctl.
    """

    reconnect_time = 4.0  # seconds that a client may need to notice a fault and find the leader
    has_tls = False  # Some flags of run.py turn it on for all clusters.
    # About twenty nodes run at once. These settings halve the CPU time of an idle node.
    timing: Sequence[str] = ("--heartbeat=100ms", "--election-timeout-min=400ms", "--election-timeout-max=800ms")

    def __init__(self, scope: unittest.TestCase, size: int = 1, *flags: str, ca_of: "Cluster | None" = None) -> None:
        self.scope = scope
        self._ca_of = ca_of
        self._down: set[int] = set()
        self._http_tls: ssl.SSLContext | None = None
        super().__init__(scope, size, "--segment-bytes=1MiB", *self.timing, *flags)
        self._healthy_at = [time.monotonic()]
        stopped = threading.Event()
        monitor = threading.Thread(target=self._monitor, args=(stopped,), daemon=True)
        monitor.start()
        scope.addCleanup(monitor.join)
        scope.addCleanup(stopped.set)

    def prepare(self) -> None:
        if self._ca_of is None:
            super().prepare()
            return
        for file in (*self._ca_of.folder.glob("*.crt"), *self._ca_of.folder.glob("*.key")):
            shutil.copy(file, self.folder)

    def start(self, node: int, *flags: str, programs: Path | None = None) -> None:
        api = api_ports.reserve(self.scope, self.endpoints[node])
        super().start(node, *flags, *([f"--api-listen={api}"] if api else []), programs=programs)

    def leader(self) -> int:
        """Waits until all nodes that are up follow one of them, and returns it."""
        def agreed_leader() -> list[int]:
            leaders = {self._leader_of(node) for node in self._up()}
            return [node for node in self._up() if leaders == {node}]

        found = poll(agreed_leader)
        if not found:
            raise RuntimeError(f"the cluster has no leader; the log of its first node:\n{self.log(0)}")
        return found[0]

    def explain(self, name: str) -> dict[str, Any]:
        """Returns the holders and the queue of a name. With several nodes, the result can be slightly stale."""
        found: dict[str, Any] | None = poll(lambda: self._read_locks(f"/explain/{name}"))
        if not found:
            raise RuntimeError(f"the cluster does not show the lock {name}")
        return found

    def holds(self) -> list[tuple[str, dict[str, Any]]]:
        """Returns each hold of the first 1,000 locks, with its name. It can be as stale as `explain`."""
        pages = poll(lambda: [page] if (page := self._read_locks("/locks")) is not None else None)
        if not pages:
            raise RuntimeError("the cluster does not list its locks")
        locks = [lock if lock["holds"] == len(lock["holders"]) else self.explain(lock["lock_id"]) for lock in pages[0]]
        return [(lock["lock_id"], hold) for lock in locks for hold in lock["holders"]]

    def longest_outage(self, since: float) -> float:
        """Returns the longest time in which no node was serving, or this process did not run."""
        times = [since, *(moment for moment in self._healthy_at if moment > since), time.monotonic()]
        return max(0.0, max(later - earlier for earlier, later in zip(times, times[1:])) - _HEALTH_INTERVAL)

    def kill(self, node: int) -> None:
        self._down.add(node)
        self.nodes[node].kill()

    def freeze(self, node: int) -> None:
        self._down.add(node)
        self.nodes[node].send_signal(signal.SIGSTOP)

    def restart(self, node: int) -> None:
        self._down.add(node)
        self.stop(node)
        self.revive(node)

    def revive(self, node: int) -> None:
        """Starts a node again that has exited."""
        self.nodes[node].wait()  # A killed process keeps its data directory locked for a moment.
        self.start(node)
        self._down.remove(node)

    def addresses(self, first: int = 0) -> list[str]:
        """Returns the endpoints for clients, starting with that of the given node."""
        return self.endpoints[first:] + self.endpoints[:first]

    def _up(self) -> list[int]:
        return [node for node in range(len(self.endpoints)) if node not in self._down]

    def _leader_of(self, node: int) -> int | None:
        health = self._read(node, "/health")
        return int(health["leader_id"]) - 1 if health else None

    def _monitor(self, stopped: threading.Event) -> None:
        while not stopped.wait(_HEALTH_INTERVAL):
            if any(self._leader_of(node) in self._up() for node in self._up()):
                self._healthy_at.append(time.monotonic())

    def _read_locks(self, path: str) -> Any:
        return self._read(self._up()[0], path, self._http_tls or (self.tls("admin") if self.has_tls else None))

    def _read(self, node: int, path: str, tls: ssl.SSLContext | None = None) -> Any:
        # Cluster.get would wait for a minute if the node is frozen during the request.
        site = (http.client.HTTPSConnection(self.sites[node], timeout=2, context=tls) if tls
                else http.client.HTTPConnection(self.sites[node], timeout=2))
        try:
            site.request("GET", path)
            response = site.getresponse()
            return json.load(response) if response.status == 200 else None
        except (OSError, http.client.HTTPException):
            return None
        finally:
            site.close()


class TunnelledNode(Cluster):
    """One node that advertises an unused address, so that a client cannot bypass the proxy in front of it."""

    def __init__(self, scope: unittest.TestCase) -> None:
        super().__init__(scope, 1, f"--client-advertise={nodes.free_address(scope)}")


class TunnelledTlsNode(TunnelledNode):
    """The same with TLS."""

    has_tls = True


class HiddenCluster(Cluster):
    """Three nodes that advertise unused addresses, as if a balancer hid them."""

    def __init__(self, scope: unittest.TestCase) -> None:
        self._advertised = [nodes.free_address(scope) for _ in range(3)]
        super().__init__(scope, 3)

    def start(self, node: int, *flags: str, programs: Path | None = None) -> None:
        super().start(node, f"--client-advertise={self._advertised[node]}", *flags, programs=programs)


class BalancedNode(TunnelledTlsNode):
    """The same behind HAProxy in TCP mode."""

    def __init__(self, scope: unittest.TestCase) -> None:
        super().__init__(scope)
        self._address = start_balancer(scope, self.endpoints, self.sites)

    def addresses(self, first: int = 0) -> list[str]:
        return [self._address]


class PolicyNode(Cluster):
    """One node with TLS and the policy of the manual: `billing-*` may lock the names below `billing/`."""

    has_tls = True

    def __init__(self, scope: unittest.TestCase) -> None:
        super().__init__(scope)
        self.set_policy()
        self._http_tls = self.tls("admin")

    def replace_ca(self) -> None:
        """Replaces the CA and all certificates in `folder`, and restarts the node with them."""
        for file in (*self.folder.glob("*.crt"), *self.folder.glob("*.key")):
            file.unlink()
        self.prepare()
        self._http_tls = self.tls("admin")
        self.restart(0)


class ProxiedCluster(Cluster):
    """Three nodes that advertise their proxies, so that redirects lead through the proxies too."""

    round_trip = 0.0

    def __init__(self, scope: unittest.TestCase) -> None:
        self.proxies: dict[int, Proxy] = {}
        super().__init__(scope, 3)

    def start(self, node: int, *flags: str, programs: Path | None = None) -> None:
        if node not in self.proxies:
            self.proxies[node] = start_proxy(self.scope, self.endpoints[node], self.round_trip)
        super().start(node, f"--client-advertise={self.proxies[node].address}", *flags, programs=programs)

    def addresses(self, first: int = 0) -> list[str]:
        addresses = [proxy.address for proxy in self.proxies.values()]
        return addresses[first:] + addresses[:first]


class DistantCluster(ProxiedCluster):
    """Three nodes, 300 ms away."""

    reconnect_time = 8.0
    round_trip = 0.3


class DistantTlsCluster(DistantCluster):
    """The same with TLS."""

    has_tls = True


def start_proxy(scope: unittest.TestCase, target: str, round_trip: float) -> Proxy:
    address = nodes.free_address(scope)
    has_api = api_ports.reserve(scope, address) and api_ports.reserve(scope, target)
    proxy = Proxy(address, target, round_trip, bool(has_api))
    scope.addCleanup(proxy.close)
    return proxy


def start_balancer(scope: unittest.TestCase, targets: Sequence[str], sites: Sequence[str] = (), maxconn: int = 2000) -> str:
    """Starts HAProxy in TCP mode, and returns its address. It checks the health of the targets if it has their `sites`."""
    address = nodes.free_address(scope)
    api = api_ports.reserve(scope, address)
    TcpBalancer(scope, address, api or nodes.free_address(scope), targets,
                [api_ports.address_of(target) for target in targets] if api else targets,
                sites or targets, "shipped" if sites else "none", maxconn=maxconn)
    return address
