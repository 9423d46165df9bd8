"""Observes the connections of one client process from outside, and gives it a firewall of its own.

It needs root, `nft`, `ss`, and a network namespace of its own. Each process has its own group id and its own certificate, so
that many scenarios and adapters can share a cluster.
"""
import collections
import contextlib
import itertools
import json
import os
import re
import shlex
import signal
import subprocess
import threading
import time
import unittest
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Generic, NamedTuple, TypeVar

import pki
from nodes import BIN

from .adapter import Adapter
from .clients import Client, Request
from .clusters import Cluster
from .priority import with_nice_value
from .scenario import CALL_TIMEOUT, ClusterFactory, Run, Scenario
from .verdicts import TIMEOUT, Inconclusive, Rule, Violation, poll, sleep_until

T = TypeVar("T")

HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]  # Clients treat loopback addresses specially.
NODES = range(3)
STEADY_TTL = 120.0  # No delay ends such a session, and no expiry can pass for a release.
SPARE_RETURN_MAX = 30.0  # from the return of a node until it has its spare
# This is longer than the pause before the dial of a lost spare, and than the interval between two checks of the credentials.
LONGEST_PAUSE = 22.0
OUTAGE_TOLERATED = 0.5  # A longer stall can start a search, which may dial, and may close spares.
_LAST_DIALS_MAX = 4  # one for each follower, and a second one if that times out on a loaded machine
_SAMPLE_INTERVAL = 0.5

_groups = itertools.count(61000)


def nft(*commands: str) -> None:
    subprocess.run(["nft", "; ".join(commands)], check=True)


def add_addresses() -> None:
    for host in HOSTS:
        subprocess.run(["ip", "address", "add", f"{host}/32", "dev", "lo"], check=True)


class _Sampler(Generic[T]):
    """Calls `read` once for all threads that ask at about the same time. No result is older than its call."""

    def __init__(self, read: Callable[[], T]) -> None:
        self._read = read
        self._mutex = threading.Lock()
        self._read_at = 0.0

    def __call__(self) -> T:
        asked_at = time.monotonic()
        with self._mutex:
            if self._read_at < asked_at:
                sleep_until(self._read_at + _SAMPLE_INTERVAL)
                self._read_at = time.monotonic()
                self._result = self._read()
            return self._result


class Socket(NamedTuple):
    state: str
    local_port: int
    remote_port: int
    group: int | None  # of the process that has it open
    is_idle: bool  # It has received data, but has carried none for a second.


@_Sampler
def sockets() -> list[Socket]:
    found = []
    for line in subprocess.check_output(["ss", "-HOtnpi"], text=True).splitlines():
        state, _, _, local, remote, *_ = line.split()
        group = None
        if owner := re.search(r"pid=(\d+)", line):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                group = os.stat(f"/proc/{owner[1]}").st_gid
        is_idle = all(re.search(field, line) for field in ("bytes_received:", r"lastsnd:\d{4}", r"lastrcv:\d{4}"))
        found.append(Socket(state, port_of(local), port_of(remote), group, is_idle))
    return found


@_Sampler
def _counters() -> dict[tuple[str, str], int]:
    items = json.loads(subprocess.check_output(["nft", "--json", "list counters"]))["nftables"]
    return {(counter["table"], counter["name"]): counter["packets"] for item in items if (counter := item.get("counter"))}


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


class AddressedCluster(Cluster):
    """Three nodes at HOSTS that require client certificates. Its leader stays on a loaded machine."""

    has_tls = True
    timing = ("--heartbeat=250ms", "--election-timeout-min=1500ms", "--election-timeout-max=2s", "--slow-disk-threshold=10m")

    def __init__(self, scope: unittest.TestCase, *flags: str) -> None:
        self.ca = pki.Authority()
        self._revoked: dict[int, list[pki.Certificate]] = collections.defaultdict(list)
        self._revocation_mutex = threading.Lock()
        super().__init__(scope, 3, "--client-certificates=required", *flags)
        self._http_tls = self.tls("admin")

    def prepare(self) -> None:
        self.endpoints, self.peers, self.sites = ([f"{host}:{port_of(address)}" for host, address in zip(HOSTS, addresses)]
                                                  for addresses in (self.endpoints, self.peers, self.sites))
        pki.write(self.folder / "authority.crt", self.ca.pem)
        self.ca.node(hosts=["localhost", "127.0.0.1", *HOSTS]).save(self.folder, "node")
        for name in "admin", "billing-1":
            self.ca.client(name).save(self.folder, name)
        for node in NODES:
            pki.write(self.folder / f"crl{node}", self.ca.crl())
        # Dozens of clients start at once. If they starve a leader for a second, all its holders search.
        wrapper = self.folder / "lockd"
        wrapper.write_text(f'#!/bin/sh\nexec {shlex.join(with_nice_value(-10, [str(BIN / "lockd")]))} "$@"\n')
        wrapper.chmod(0o755)

    def start(self, node: int, *flags: str, programs: Path | None = None) -> None:
        super().start(node, f"--client-listen=0.0.0.0:{self.port(node)}", f"--client-advertise={self.endpoints[node]}",
                      f"--crl=crl{node}", *flags, programs=programs or self.folder)

    def port(self, node: int) -> int:
        return port_of(self.endpoints[node])

    def revoke(self, certificate: pki.Certificate, nodes: Iterable[int]) -> None:
        """Adds the certificate to the revocation lists of these nodes, and waits until they have read them."""
        with self._revocation_mutex:
            for node in nodes:
                self._revoked[node].append(certificate)
                reloads = self._reloads(node)  # The node may notice the new file before the signal.
                pki.write(self.folder / f"crl{node}", self.ca.crl(*self._revoked[node]))
                self.nodes[node].send_signal(signal.SIGHUP)
                if not poll(lambda: self._reloads(node) > reloads):
                    raise RuntimeError(f"a node has not reloaded its revocation list:\n{self.log(node)}")

    def has_deposed(self, node: int) -> bool:
        """Returns whether this node is up, but another one leads."""
        return node in self._up() and self.leader() != node

    def _reloads(self, node: int) -> int:
        return self.log(node).count("reloaded the revocation lists")


class Program:
    """A new process of the adapter under test. The `expect` methods raise Violation."""

    def __init__(self, run: Run, leader: int) -> None:
        assert isinstance(run.cluster, AddressedCluster)
        self.run, self.cluster, self.leader = run, run.cluster, leader
        self.followers = [node for node in NODES if node != leader]
        self._clients: list[Client] = []
        self._group = next(_groups)
        self._table = f"program{self._group}"
        self.use_principal("app")

        # The output chain marks and counts the SYN packets of the process. The chain `dials` can discard them on arrival.
        table, syn = f"inet {self._table}", f"meta skgid {self._group} tcp flags & (syn | ack) == syn"
        nft(f"add table {table}", f"add chain {table} dials {{ type filter hook input priority 0; }}",
            f"add chain {table} marks {{ type filter hook output priority 0; }}",
            *(f"add counter {table} node{node}" for node in NODES),
            *(f"add rule {table} marks {syn} tcp dport {self.cluster.port(node)} counter name node{node} meta mark set {self._group}"
              for node in NODES))
        run.scope.addCleanup(nft, f"delete table {table}")
        self.adapter = Adapter(run.subject.name, self._in_group(*run.subject.command))
        run.scope.addCleanup(self.adapter.stop)

    def another(self) -> "Program":
        return Program(self.run, self.leader)

    def limit_descriptors(self, free: int) -> None:
        """Lets the process open only this many more files."""
        limit = len(os.listdir(f"/proc/{self.adapter.pid}/fd")) + free
        subprocess.run(self._in_group("prlimit", f"--pid={self.adapter.pid}", f"--nofile={limit}"), check=True)

    def kill_leader(self) -> None:
        """Waits for the other adapters' runs of the scenario, kills the leader, and waits for the next one."""
        def kill() -> None:
            self.cluster.kill(self.leader)
            self.cluster.leader()

        self.run.group.together(kill)

    def _in_group(self, *command: str) -> list[str]:
        return ["setpriv", f"--regid={self._group}", "--clear-groups", *command]

    # Clients

    def use_principal(self, prefix: str) -> None:
        """Gives later clients a principal of their own whose name starts with this prefix."""
        self.principal = f"{prefix}-{self._group}"
        self.certificate = self.install(self.issue())

    def issue(self, seconds: float = pki.DAY) -> pki.Certificate:
        return self.cluster.ca.client(self.principal, seconds=seconds)

    def install(self, certificate: pki.Certificate) -> pki.Certificate:
        """Replaces the files that the clients use."""
        return certificate.save(self.cluster.folder, self.principal)

    def client(self, endpoints: Sequence[str] = (), ttl: float = STEADY_TTL) -> Client:
        """Returns a new client. With a `ttl` of 0, it has default settings."""
        self._clients.append(Client(self.adapter, self.run.group.oracle, endpoints or self.cluster.endpoints, ttl,
                                    CALL_TIMEOUT if ttl else 0, self.cluster.identity(self.principal), self.cluster.reconnect_time))
        return self._clients[-1]

    def hold(self, endpoints: Sequence[str] = (), ttl: float = STEADY_TTL) -> Request:
        """Returns the hold of a new client."""
        return self.client(endpoints, ttl).acquire(self.run.new_lock())

    def hold_with_spares(self, ttl: float = STEADY_TTL) -> Request:
        """Returns the hold of the first client, once that has its spares and knows the members."""
        hold = self.hold(self.leader_only(), ttl)  # So it can have learned of the followers only from the list of members.
        self.expect_connections([1, 1, 1])
        self.await_handshakes()
        return hold

    def leader_only(self) -> list[str]:
        return [self.cluster.endpoints[self.leader]]

    def release(self, hold: Request) -> None:
        """Expects the hold to have lasted, and its release to reach the leader."""
        hold.expect_held()
        self.run.expect_recorded(hold)
        hold.release()
        self.run.expect_gone(hold)

    def finish(self, *holds: Request) -> None:
        """Releases the holds, closes all clients, and ends the process. It must never have logged anything."""
        for hold in holds:
            self.release(hold)
        for client in self._clients:
            client.close()
        self.exit()

    def exit(self) -> None:
        """Ends the process without closing its clients. It must never have logged anything."""
        if "exit" not in self.adapter.unsupported:
            self.adapter.exit()
        self.expect_empty_log()

    def expect_empty_log(self) -> None:
        if self.adapter.log:
            raise Violation(Rule.WARNING, f"{self.adapter.name} has logged:{self.adapter.log_tail()}", OUTAGE_TOLERATED)

    # Connections. Lists have the leader first, and then the followers.

    def ports(self, state: str = "ESTAB") -> list[set[int]]:
        """Returns the local ports of the connections to each node."""
        own = [each for each in sockets() if (each.group, each.state) == (self._group, state)]
        return [{each.local_port for each in own if each.remote_port == self.cluster.port(node)}
                for node in (self.leader, *self.followers)]

    def spares(self) -> list[set[int]]:
        return self.ports()[1:]

    def expect(self, subject: str, read: Callable[[], object], expected: object, timeout: float = TIMEOUT) -> None:
        """Waits until `read` returns `expected`."""
        results = []

        def matches() -> bool:
            results.append(read())
            return results[-1] == expected

        if not poll(matches, timeout):
            raise Violation(Rule.WRONG_RESULT, f"{self.adapter.name}: {subject}: expected {expected}, but got {results[-1]} "
                                               f"after {timeout:.0f} s{self.adapter.log_tail()}", OUTAGE_TOLERATED)

    def expect_connections(self, counts: Sequence[int], timeout: float = TIMEOUT) -> None:
        self.expect("connections to the leader and the followers", lambda: list(map(len, self.ports())), counts, timeout)

    def expect_same_spares(self, spares: list[set[int]]) -> None:
        self.expect("ports of the spares", self.spares, spares, 1)

    def await_handshakes(self) -> None:
        """Waits until each follower has one connection whose hello is over."""
        def idle() -> list[int]:
            ports = [each.remote_port for each in sockets() if each.group == self._group and each.is_idle]
            return [ports.count(self.cluster.port(node)) for node in self.followers]

        self.expect("idle connections to the followers", idle, [1, 1])

    # Dials

    def dials(self, *nodes: int) -> int:
        """Returns how many SYN packets the process has sent to these nodes, or to all."""
        counters = _counters()
        return sum(counters[self._table, f"node{node}"] for node in nodes or NODES)

    def expect_dial(self, dials_before: int, *nodes: int) -> None:
        self.expect("whether it has dialled", lambda: self.dials(*nodes) > dials_before, True)

    def expect_dials_to_end(self) -> None:
        """Expects at most a few further dials, and then none for longer than any pause between two retries."""
        first = last = self.dials()
        quiet_since = time.monotonic()
        while (remaining := quiet_since + LONGEST_PAUSE - time.monotonic()) > 0:
            time.sleep(min(2, remaining))
            if (count := self.dials()) != last:
                last, quiet_since = count, time.monotonic()
            if last - first > _LAST_DIALS_MAX:
                raise Violation(Rule.WRONG_RESULT, f"the dials of {self.adapter.name} do not end; it has made {last - first} more",
                                OUTAGE_TOLERATED)

    def drop_dials(self, *nodes: int) -> None:
        """Lets new connections to these nodes time out. Open ones keep working."""
        self._filter_dials(nodes, "drop")

    def refuse_dials(self, *nodes: int) -> None:
        self._filter_dials(nodes, "reject with tcp reset")

    def allow_dials(self) -> None:
        nft(f"flush chain inet {self._table} dials")

    def _filter_dials(self, nodes: Sequence[int], verdict: str) -> None:
        nft(*(f"add rule inet {self._table} dials meta mark {self._group} tcp dport {self.cluster.port(node)} {verdict}"
              for node in nodes))


SPARE_SCENARIOS: dict[str, Scenario] = {}


def spare_scenario(*, needs: Sequence[str] = (), cluster: ClusterFactory = AddressedCluster,
                   own_cluster: bool = False) -> Callable[[Callable[[Program], None]], Scenario]:
    """Like `scenario`, but the function gets a Program. If an election that it has not caused fails it, it is repeated."""
    def register(function: Callable[[Program], None]) -> Scenario:
        def with_program(run: Run) -> None:
            program = Program(run, run.group.together(run.cluster.leader))
            try:
                function(program)
            except Violation as violation:
                if program.cluster.has_deposed(program.leader):
                    raise Inconclusive(f"the leader has changed: {violation}") from violation
                raise

        name = function.__name__
        SPARE_SCENARIOS[name] = Scenario(name, with_program, frozenset({"native", "tls", *needs}), cluster,
                                         own_cluster, own_process=False)
        return SPARE_SCENARIOS[name]
    return register
