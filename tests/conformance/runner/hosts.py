"""A cluster whose nodes fail like separate hosts. It needs root, nft, and namespaces of its own."""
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

from . import api_ports, delay_line
from .clusters import Cluster
from .episodes import Setup
from .priority import with_nice_value
from .resolver import DOMAIN, Resolver

sys.path.append(str(Path(__file__).parents[3] / "tests/bench/failover"))
from slowness import require_own_network

DISK_SHIM = nodes.BIN.parent / "lib/libdisk_shim.so"
PRINCIPAL, PREFIX = "billing-1", "billing/"
_POLICY = f"""
rule = [{{who = ["admin"], may = ["read", "policy"], names = [""]}},
        {{who = ["{PRINCIPAL}"], may = ["lock"], names = ["{PREFIX}"]}}]
quota = [{{who = ["{PRINCIPAL}"], sessions = 10_000, locks = 10_000, waiters = 10_000}}]
"""

# The firewall recognizes the sender of a packet by the group id of its process.
_FIRST_NODE_GROUP = 60000
_OUTSIDE_GROUP = 60010
_DROP = "meta mark set 1"  # The packet is dropped on arrival, so that its sender gets no error.
_LOCAL = 1 << 16  # in the mark of a connection that is never delayed
_tables = itertools.count()


def enter_own_network() -> None:
    """Starts this program again in new network and mount namespaces, unless it has just done so."""
    if os.environ.pop("OWN_NETWORK", "") != str(os.getpid()):
        os.execvpe("unshare", ["unshare", "--net", "--mount", "--propagation=private", *sys.orig_argv],
                   os.environ | {"OWN_NETWORK": str(os.getpid())})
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


def _delaying(priority: int, round_trip: float, *matches: str) -> contextlib.AbstractContextManager[None]:
    """If several delays match a packet, only the one with the highest priority applies."""
    delay = f"meta mark 0 ip saddr set {delay_line.NEAR} ip daddr set {delay_line.far(round_trip)}"
    return _firewall(f"route hook output priority {priority}", f"ct mark and {_LOCAL} != 0 accept",
                     *(f"{match} {delay}" for match in matches))


def _to(*addresses: str) -> str:
    return f"tcp dport {{ {', '.join(address.split(':')[1] for address in addresses)} }}"


def _from(*addresses: str) -> str:
    return _to(*addresses).replace("dport", "sport")


class Hosts(Cluster):
    """Nodes with default timing. Each fault is a context manager, which repairs it at its end."""

    timing = ()

    def __init__(self, scope: unittest.TestCase, *flags: str, setup: Setup = Setup(), has_slow_disks: bool = False) -> None:
        self.has_tls = setup.tls
        self._has_names = setup.names
        self._all = range(setup.nodes)
        self._names = [f"{host}.{DOMAIN}" for host in (*(f"node{node + 1}" for node in self._all), "balancer")]
        self._round_trip = setup.round_trip / 1000
        self._has_slow_disks = has_slow_disks
        api_ports.enable()
        # Each node has a bit in the mark of its connections.
        scope.enterContext(_firewall("filter hook output priority -150", *(
            f"meta skgid {_FIRST_NODE_GROUP + node} ct mark set ct mark or {1 << node}" for node in self._all)))
        scope.enterContext(_firewall("filter hook prerouting priority -300", "meta mark 1 drop",
                                     f"iifname {delay_line.DEVICE} ip saddr set 127.0.0.1 ip daddr set 127.0.0.1 notrack"))
        delay_line.start(scope)
        super().__init__(scope, setup.nodes, *["--client-certificates=required"] * setup.tls, *flags)
        if setup.tls:
            (self.folder / "policy.toml").write_text(_POLICY)
            self.ask("policy", "set", "policy.toml")
            self._http_tls = self.tls("admin")
        scope.enterContext(_dropping(*(f"meta skgid {_OUTSIDE_GROUP} {_to(*self._ports(node))}" for node in self._all)))

    def prepare(self) -> None:
        if self.has_tls:
            subprocess.run([nodes.BIN / "lockd", "certificates", self.folder, f"--clients=admin,{PRINCIPAL}",
                            f"--hosts={','.join(self._names)}"], check=True, capture_output=True)
        if self._has_names:
            self.resolver = Resolver(self.scope, self.folder)
        self._add_distance()

    def _add_distance(self) -> None:
        """Delays the packets at the nodes' ports, so proxies are beside their clients, and each path has one delay."""
        for endpoint in self.endpoints:
            api_ports.reserve(self.scope, endpoint)
        local = [f"meta skgid {os.getgid()} {_to(*self.sites)}",  # The runner reads the state of the nodes.
                 *(f"meta skgid {_FIRST_NODE_GROUP + node} {_to(*self._ports(node))}" for node in self._all)]
        self.scope.enterContext(_firewall("filter hook output priority -150",
                                          *(f"{match} ct mark set ct mark or {_LOCAL}" for match in local)))
        if self._round_trip:
            ports = [port for node in self._all for port in self._ports(node)]
            self.scope.enterContext(_delaying(10, self._round_trip, _to(*ports), _from(*ports)))

    def start(self, node: int, *flags: str, programs: Path | None = None) -> None:
        wrapper = self.folder / f"programs{node}/lockd"
        if not wrapper.exists():
            shim = [f"LD_PRELOAD={DISK_SHIM}", f"LOCKD_DISK_SHIM_DIRECTORY={self.folder / str(node)}",
                    f"LOCKD_DISK_SHIM_CONTROL={self.folder / f'disk{node}'}"] if self._has_slow_disks else []
            command = ["env", *shim, str((programs or nodes.BIN) / "lockd")]
            command = with_nice_value(-10, _in_group(_FIRST_NODE_GROUP + node, command))
            wrapper.parent.mkdir()
            wrapper.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
            wrapper.chmod(0o755)
        if self._has_names:
            flags += (f"--client-advertise={self.named(self.endpoints[node], node)}", f"--http-hosts={self._names[-1]}",
                      f"--peer-advertise={self.named(self.peers[node], node)}",
                      "--peers=" + ",".join(f"{each + 1}={self.named(self.peers[each], each)}" for each in self._all),
                      "--tls=required" if self.has_tls else "--tls=optional")
        super().start(node, *flags, programs=wrapper.parent)

    def named(self, address: str, node: int | None = None) -> str:
        """If the set-up has host names, returns the address with the name of this node, or else of the balancer."""
        return address.replace("127.0.0.1", self._names[-1 if node is None else node]) if self._has_names else address

    def majority_leader(self) -> int | None:
        """Returns the node that a majority follows, if any."""
        leaders = [self._leader_of(node) for node in self._all]
        return next((node for node in self._all if leaders[node] == node and leaders.count(node) > len(leaders) / 2), None)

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

    def slow_link(self, node: int, round_trip: float) -> contextlib.AbstractContextManager[None]:
        """Raises the round trip between the host and all others to at least this time."""
        return _delaying(20, max(round_trip, self._round_trip), *self._traffic(node))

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
