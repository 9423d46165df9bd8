"""A cluster whose nodes fail like separate hosts. It needs root, nft, and a network namespace of its own."""
import contextlib
import itertools
import os
import shlex
import signal
import subprocess
import sys
import unittest
from collections.abc import Iterator, Sequence
from pathlib import Path

import nodes

from . import api_ports
from .clusters import Cluster

sys.path.append(str(Path(__file__).parents[3] / "tests/bench/failover"))
from slowness import SlowLinks, require_own_network

DISK_SHIM = nodes.BIN.parent / "lib/libdisk_shim.so"
NODES = range(3)

# The firewall recognizes the sender of a packet by the group id of its process.
_FIRST_NODE_GROUP = 60000
_OUTSIDE_GROUP = 60010
_DROP = "meta mark set 1"  # The packet is dropped on arrival, so that its sender gets no error.
_DELAY = f"meta mark 0 ip saddr set {SlowLinks.NEAR} ip daddr set {SlowLinks.FAR}"
_tables = itertools.count()


def enter_own_network() -> None:
    """Starts this program again in a new network namespace, unless it has just done so."""
    if os.environ.pop("OWN_NETWORK", "") != str(os.getpid()):
        os.execvpe("unshare", ["unshare", "--net", *sys.orig_argv], os.environ | {"OWN_NETWORK": str(os.getpid())})
    require_own_network()


def outside(command: Sequence[str]) -> list[str]:
    """Returns a command whose packets to the nodes are dropped, so that it depends on a proxy."""
    return _in_group(_OUTSIDE_GROUP, command)


def _in_group(group: int, command: Sequence[str]) -> list[str]:
    return ["setpriv", f"--regid={group}", "--clear-groups", *command]


@contextlib.contextmanager
def _firewall(hook: str, *rules: str) -> Iterator[None]:
    table = f"table ip faults{next(_tables)}"
    subprocess.run(["nft", f"{table} {{ chain rules {{ type {hook}; {'; '.join(rules)}; }}; }}"], check=True)
    try:
        yield
    finally:
        subprocess.run(["nft", f"delete {table}"], check=True)


def _dropping(*matches: str) -> contextlib.AbstractContextManager[None]:
    return _firewall("filter hook output priority 0", *(f"{match} {_DROP}" for match in matches))


def _to(*addresses: str) -> str:
    return f"tcp dport {{ {', '.join(address.split(':')[1] for address in addresses)} }}"


class Hosts(Cluster):
    """Three nodes with default timing. Each fault is a context manager, which repairs it at its end."""

    timing = ()

    def __init__(self, scope: unittest.TestCase, *flags: str, has_slow_disks: bool = False) -> None:
        self._has_slow_disks = has_slow_disks
        api_ports.enable()
        # Each node has a bit in the mark of its connections.
        scope.enterContext(_firewall("filter hook output priority -150", *(
            f"meta skgid {_FIRST_NODE_GROUP + node} ct mark set ct mark or {1 << node}" for node in NODES)))
        scope.enterContext(_firewall("filter hook prerouting priority -300", "meta mark 1 drop",
                                     f"ip saddr {SlowLinks.FAR} ip saddr set 127.0.0.1 ip daddr set 127.0.0.1"))
        super().__init__(scope, len(NODES), *flags)
        scope.enterContext(_dropping(*(f"meta skgid {_OUTSIDE_GROUP} {_to(*self._ports(node))}" for node in NODES)))

    def start(self, node: int, *flags: str, programs: Path | None = None) -> None:
        wrapper = self.folder / f"programs{node}/lockd"
        if not wrapper.exists():
            shim = [f"LD_PRELOAD={DISK_SHIM}", f"LOCKD_DISK_SHIM_DIRECTORY={self.folder / str(node)}",
                    f"LOCKD_DISK_SHIM_CONTROL={self.folder / f'disk{node}'}"] if self._has_slow_disks else []
            command = _in_group(_FIRST_NODE_GROUP + node, ["env", *shim, str((programs or nodes.BIN) / "lockd")])
            wrapper.parent.mkdir()
            wrapper.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
            wrapper.chmod(0o755)
        super().start(node, *flags, programs=wrapper.parent)

    def majority_leader(self) -> int | None:
        """Returns the node that a majority follows, if any."""
        leaders = [self._leader_of(node) for node in NODES]
        return next((node for node in NODES if leaders[node] == node and leaders.count(node) > 1), None)

    @contextlib.contextmanager
    def crashed(self, *victims: int) -> Iterator[None]:
        for node in victims:
            self.kill(node)
        yield
        for node in victims:
            self.nodes[node].wait()
            self.revive(node)

    @contextlib.contextmanager
    def frozen(self, *victims: int) -> Iterator[None]:
        """Stops the processes. Their kernel still accepts connections and acknowledges data."""
        for node in victims:
            self.freeze(node)
        yield
        for node in victims:
            self.nodes[node].send_signal(signal.SIGCONT)
            self._down.remove(node)

    def silent(self, *victims: int) -> contextlib.AbstractContextManager[None]:
        """Drops all packets from and to the hosts."""
        return _dropping(*(match for node in victims for match in self._traffic(node)))

    def closed_client_ports(self, node: int) -> contextlib.AbstractContextManager[None]:
        """Drops the packets that clients and other nodes send to the client port and the API port."""
        return _dropping(_to(self.endpoints[node], api_ports.address_of(self.endpoints[node])))

    def closed_peer_port(self, node: int) -> contextlib.AbstractContextManager[None]:
        return _dropping(_to(self.peers[node]))

    @contextlib.contextmanager
    def slow_link(self, node: int, round_trip: float) -> Iterator[None]:
        """Delays all packets from and to the host. Only one link can be slow at a time."""
        with SlowLinks() as links:
            links.round_trip = round_trip
            for setting in ("all/rp_filter=0", "slow/rp_filter=0", "slow/accept_local=1", "slow/route_localnet=1"):
                name, value = setting.split("=")
                Path("/proc/sys/net/ipv4/conf", name).write_text(value)
            subprocess.run(["ip", "link", "set", "slow", "mtu", "65535"], check=True)
            with _firewall("route hook output priority 10", *(f"{match} {_DELAY}" for match in self._traffic(node))):
                yield

    @contextlib.contextmanager
    def slow_disk(self, node: int, sync: float) -> Iterator[None]:
        assert self._has_slow_disks
        (self.folder / f"disk{node}").write_text(f"sync-delay-ms {round(sync * 1000)}\n")
        yield
        (self.folder / f"disk{node}").unlink()

    def _ports(self, node: int) -> list[str]:
        return [self.endpoints[node], api_ports.address_of(self.endpoints[node]), self.peers[node], self.sites[node]]

    def _traffic(self, node: int) -> list[str]:
        return [f"ct mark and {1 << node} != 0", _to(*self._ports(node))]
