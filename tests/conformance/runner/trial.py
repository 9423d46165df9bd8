"""One run of the random fault test: a cluster, the routes to it, its workers, and the verdict on each episode."""
import contextlib
import itertools
import os
import signal
import threading
import time
import unittest
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import lockd
import nodes
from http_proxies import TcpBalancer

from . import api_ports
from .adapter import Adapter
from .clients import Client, Oracle
from .clusters import start_proxy
from .episodes import DEFAULT_TTL, LONG, Episode, Fault, Setup, excused_routes, nodes_of
from .hosts import PREFIX, PRINCIPAL, Hosts, outside
from .locks import Lock
from .priority import set_nice_value_of_session, with_nice_value
from .verdicts import TIMEOUT, Rule, Violation, poll, sleep_until
from .wall_clock import WallClock
from .workers import History, Loss, Worker

_STALL_TOLERATED = 1.0  # seconds in one TTL
_HOLDER_MODES = (("exclusive", 0), ("shared", 0), ("permits", 2))
_CONTENDER_MODES = (("exclusive", 0), ("shared", 0), ("shared", 0), ("permits", 1), ("permits", 2))
_LEASE_HOLDERS_MAX = 2  # on each route, because each renewal of a lease file costs a process and its handshakes
_STARTING_MAX = 8  # holders without a lock, so that a slow machine gets time for their handshakes
_FILLINGS_MAX = 6
_KILLED_TTL = 600  # so that no expiry removes a killed waiter
_SURPLUS = 8  # waiters beyond the connection limit


class StallMonitor:
    """Records when the machine was too busy to wake a thread or to sync a file. No fault of the test affects it."""

    _INTERVAL = 0.1

    def __init__(self, scope: unittest.TestCase, folder: Path) -> None:
        self.stalls: list[tuple[float, float]] = []  # the start and the end of each
        self._file = scope.enterContext(open(folder / "stalls", "wb", buffering=0))
        stopped = threading.Event()
        thread = threading.Thread(target=self._run, args=(stopped,), daemon=True)
        thread.start()
        scope.addCleanup(thread.join)
        scope.addCleanup(stopped.set)

    def _run(self, stopped: threading.Event) -> None:
        before = time.monotonic()
        while not stopped.wait(self._INTERVAL):
            os.pwrite(self._file.fileno(), b"x", 0)
            os.fdatasync(self._file.fileno())
            now = time.monotonic()
            if now - before > 2 * self._INTERVAL:
                self.stalls.append((before + self._INTERVAL, now))
            before = now


def _overlap(stalls: Sequence[tuple[float, float]], first: float, last: float) -> float:
    return sum(max(0.0, min(end, last) - max(start, first)) for start, end in stalls)


def judge(loss: Loss, excused: set[str], stalls: Sequence[tuple[float, float]], ttl: int = DEFAULT_TTL) -> str:
    """Returns "excused" on these routes, "doubtful" if the machine has stalled shortly before, and else "needless"."""
    if loss.route in excused:
        return "excused"
    return "doubtful" if _overlap(stalls, loss.time - ttl, loss.time) > _STALL_TOLERATED else "needless"


@dataclass
class Outcome:
    """The losses of one episode."""

    struck_at: float
    stalled: float  # seconds for which the machine stalled
    needless: list[Loss]
    excused: list[Loss]
    doubtful: list[Loss]

    def __str__(self) -> str:
        counts = [f"{len(self.needless)} NEEDLESS losses" if self.needless else "inconclusive" if self.doubtful else "ok"]
        counts += [f"{len(self.excused)} excused losses"] * bool(self.excused)
        counts += [f"the machine stalled for {self.stalled:.1f} s"] * bool(self.stalled)
        return ", ".join(counts) + "".join(f"\n    after {loss.time - self.struck_at:.1f} s, {loss.route}: {loss.detail}"
                                           for loss in (self.needless or self.doubtful)[:10])


class Trial:
    """`scope.doCleanups()` stops it. With the default `ttl`, clients keep all their default settings."""

    def __init__(self, scope: unittest.TestCase, commands: Mapping[str, Sequence[str]], routes: Sequence[str],
                 setup: Setup, holders: int, ttl: int, checks: str) -> None:
        self._setup = setup
        self._holder_count = holders
        self._ttl = ttl
        self._timeout = TIMEOUT * ttl / DEFAULT_TTL
        self._connections_max = len(commands) * len(routes) * (holders + 2) + 8  # a little more than the workers need
        limit = [f"--client-connections-max={self._connections_max}"] * setup.connection_limit
        self.cluster = cluster = Hosts(scope, *limit, setup=setup, has_slow_disks=True)
        self._clock = WallClock(scope, cluster.folder)
        self.history = History()
        self._holders: list[Worker] = []
        self.cyclers: list[Worker] = []
        self._owners: dict[str, tuple[Worker, float]] = {}  # by client id, with the time that an unknown hold may last
        self._monitor = StallMonitor(scope, cluster.folder)
        self._judged = 0  # losses
        self._proxies = [start_proxy(scope, endpoint, 0) for endpoint in cluster.endpoints]
        address = nodes.free_address(scope)
        self._balancer = TcpBalancer(scope, address, api_ports.reserve(scope, address) or "", cluster.endpoints,
                                     [api_ports.address_of(each) for each in cluster.endpoints], cluster.sites, checks,
                                     launcher=with_nice_value(-15, []))
        self._endpoints = {"direct": [cluster.named(each, node) for node, each in enumerate(cluster.endpoints)],
                           "relay": [cluster.named(proxy.address, node) for node, proxy in enumerate(self._proxies)]}
        self._adapters: dict[tuple[str, bool], Adapter] = {}
        self._users: list[tuple[Adapter, str]] = []  # each interface on each route
        for name, command in commands.items():
            command = ["env", f"TMPDIR={cluster.folder}", *(self._clock.shown_to(command) if setup.clock_steps else command)]
            for route in routes:
                key = name, route in ("balancer-only", "relay")
                if key not in self._adapters:
                    self._adapters[key] = Adapter(name, outside(command) if key[1] else command)
                    scope.addCleanup(self._adapters[key].stop)
                    if name == "lockctl":  # Its jobs have the least time, and would all share one client's part of a core.
                        set_nice_value_of_session(-10, self._adapters[key].pid)
                self._users.append((self._adapters[key], route))

    def start_holders(self) -> None:
        """Each interface gets its holders on each route. The first one has a waiter on another route."""
        contested = []
        for number in range(self._holder_count):
            for index, (adapter, route) in enumerate(self._users):
                if number >= _LEASE_HOLDERS_MAX and "renewal" in adapter.unsupported:
                    continue
                if not poll(lambda: sum(not holder.hold for holder in self._holders) < _STARTING_MAX):
                    self._await_recovery()  # Reports the holders that are stuck.
                mode = _HOLDER_MODES[(index + number) % len(_HOLDER_MODES)]
                lock, oracle = Lock((f"{PREFIX}held/{adapter.name}/{route}/{number}",), *mode), Oracle()
                self._holders.append(self._start(adapter, route, oracle, lock, None))
                contested.append((oracle, lock.blocker() if lock.fits([lock]) else lock))
                time.sleep(self._ttl / 3 / self._holder_count / len(self._users))  # Spreads the renewals over their interval.
        self._await_recovery()
        step = len({route for _, route in self._users}) + 1  # to the next interface and the next route
        for (adapter, route), (oracle, lock) in zip(self._users[step:] + self._users[:step], contested):
            self._start(adapter, route, oracle, lock, 0.1)

    def start_contenders(self) -> None:
        """On each route, all interfaces take turns at one lock, in different modes."""
        oracles = {route: Oracle() for _, route in self._users}
        self.cyclers += [self._start(adapter, route, oracles[route], Lock((f"{PREFIX}turns/{route}",), *mode), 0.2)
                         for (adapter, route), mode in zip(self._users, itertools.cycle(_CONTENDER_MODES))]
        self._await_recovery()

    def start_probes(self) -> None:
        """Each interface on each route acquires and releases a lock of its own, ten times a second."""
        self.cyclers += [self._start(adapter, route, Oracle(), Lock((f"{PREFIX}probe/{adapter.name}/{route}",)), 0.05)
                         for adapter, route in self._users]
        self._await_recovery()

    def play(self, episode: Episode) -> Outcome:
        """Returns when all workers have recovered. Raises Violation if they do not, or if safety was violated."""
        started = time.monotonic()
        with contextlib.ExitStack() as repairs:
            faults = list(zip(episode.lasting, self._choose_victims(*episode.lasting)))
            for fault, victims in faults:
                repairs.enter_context(self._inject(fault, victims))
            time.sleep(episode.delay)
            faults += zip([episode.failure], self._choose_victims(episode.failure))
            struck_at = time.monotonic()
            self._clock.step(episode.clock_step)
            with self._inject(*faults[-1]):
                time.sleep(episode.failure.seconds)
            sleep_until(struck_at + LONG + self._ttl - DEFAULT_TTL)
        self._await_known_holds()
        self._await_recovery()
        if routes := excused_routes(faults, self._setup.nodes):
            time.sleep(self._ttl / 2)  # A holder that has missed renewals has either caught up by then, or lost its lock.
            self._await_recovery()

        stalls, losses = self._monitor.stalls, self.history.losses[self._judged:]
        self._judged += len(losses)
        return Outcome(struck_at, _overlap(stalls, started, time.monotonic()),
                       *([loss for loss in losses if judge(loss, routes, stalls, self._ttl) == verdict]
                         for verdict in ("needless", "excused", "doubtful")))

    def kill_waiter(self, draw: int) -> None:
        """Kills a new waiter, whose interface and route `draw` selects. Raises Violation if it still gets the lock."""
        model, route = self._users[draw % len(self._users)]
        cluster, name = self.cluster, f"{PREFIX}killed/{draw}"
        term = cluster.metric(cluster.leader(), "term")

        def queue() -> list[dict[str, Any]]:
            return list(cluster.explain(name)["queue"])

        tls = cluster.tls(PRINCIPAL) if self._setup.tls else None
        with lockd.Client(cluster.endpoints, ttl=_KILLED_TTL, timeout=TIMEOUT, tls=tls) as blocker:
            with blocker.lock(name, wait=self._timeout):
                victim = Adapter(model.name, model.command)
                try:
                    waiter = self._client(victim, route, Oracle(), _KILLED_TTL).request(Lock((name,)), _KILLED_TTL)
                    if not poll(queue, self._timeout):
                        raise Violation(Rule.LATE, f"{waiter} ({route}) did not join the queue within {self._timeout} s")
                finally:
                    victim.stop()
                poll(lambda: all(entry.get("is_absent") for entry in queue()), self._timeout)
            try:
                blocker.lock(name, wait=0).release()
            except lockd.TimedOut:
                if cluster.metric(cluster.leader(), "term") == term:  # A new leader may never have seen the connection.
                    raise Violation(Rule.LEFTOVER, f"{waiter} ({route}) was granted after its process had been killed") from None

    def save_logs(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        for node in self.cluster.nodes:
            (folder / f"node{node + 1}.log").write_text(self.cluster.log(node))
        (folder / "haproxy.log").write_text(self._balancer.log())
        for (name, is_outside), adapter in self._adapters.items():
            (folder / f"{name}{'-outside' * is_outside}.log").write_text("".join(line + "\n" for line in adapter.log))

    def _client(self, adapter: Adapter, route: str, oracle: Oracle, ttl: int) -> Client:
        endpoints = self._endpoints.get(route, [self.cluster.named(self._balancer.address)])
        return Client(adapter, oracle, endpoints, ttl, 3 * ttl, self.cluster.identity(PRINCIPAL), 0)

    def _start(self, adapter: Adapter, route: str, oracle: Oracle, lock: Lock, seconds: float | None) -> Worker:
        ttl = 0 if self._ttl == DEFAULT_TTL else self._ttl
        if self._setup.names and "renewal" in adapter.unsupported:
            ttl = self._ttl + 20  # Its caller remembers no addresses, so a lease must outlast the fault of the resolver.
        client = self._client(adapter, route, oracle, ttl)
        # Without --wait, a new lockctl gives up if it cannot reach the cluster for 5 s, which these set-ups cause.
        wait = 86400 if self._setup.names or self._setup.connection_limit or self._setup.round_trip else None
        worker = Worker(self.history, client, route, lock, seconds, wait)
        # A lockctl that has exited can cost its whole TTL, unlike an HTTP caller. A delayed renewal restarts the time once.
        self._owners[client.id] = worker, 2 * (self._ttl if adapter.speaks_http else ttl or DEFAULT_TTL)
        return worker

    def _choose_victims(self, *faults: Fault) -> list[list[int]]:
        found = poll(lambda: [leader] if (leader := self.cluster.majority_leader()) is not None else None)
        if not found:
            raise Violation(Rule.LATE, f"the cluster has had no leader for {TIMEOUT} s")
        return [nodes_of(fault.role, found[0], self._setup.nodes) for fault in faults]

    @contextlib.contextmanager
    def _inject(self, fault: Fault, victims: list[int]) -> Iterator[None]:
        cluster = self.cluster
        with contextlib.ExitStack() as repairs:
            match fault.kind:
                case "crash":
                    repairs.enter_context(cluster.crashed(*victims))
                case "freeze":
                    repairs.enter_context(cluster.frozen(*victims))
                case "silence":
                    repairs.enter_context(cluster.silent(*victims))
                case "restart":
                    cluster.restart(*victims)
                case "closed client ports":
                    repairs.enter_context(cluster.closed_client_ports(*victims))
                case "closed peer port":
                    repairs.enter_context(cluster.closed_peer_port(*victims))
                case "slow link":
                    repairs.enter_context(cluster.slow_link(victims[0], fault.seconds))
                case "slow disk":
                    repairs.enter_context(cluster.slow_disk(victims[0], fault.seconds))
                case "stalled proxy":
                    for node in victims:
                        self._proxies[node].cut()
                        repairs.callback(self._proxies[node].restore)
                case "stalled balancer":
                    self._balancer.process.send_signal(signal.SIGSTOP)
                    repairs.callback(self._balancer.process.send_signal, signal.SIGCONT)
                case "failing resolver":
                    repairs.enter_context(cluster.resolver.failing())
                case "stalled resolver":
                    repairs.enter_context(cluster.resolver.stalled(fault.seconds))
                case "full connection limit":
                    crowd = Adapter("crowd", [str(Path(__file__).parents[1] / "adapters/python_blocking.py")])
                    repairs.callback(crowd.stop)
                    self._fill_connections(crowd)
                case _:
                    raise ValueError(f"unknown fault: {fault}")
            yield

    def _fill_connections(self, crowd: Adapter) -> None:
        """Starts more waiters for one lock than the leader has room for. Their results are not judged."""
        leader = self.cluster.leader()
        endpoints, lock = self.cluster.addresses(leader), Lock((f"{PREFIX}crowd/{crowd.pid}",))

        def room() -> int:
            spares = self.cluster.metric(leader, "spare_connections")  # The limit omits them.
            return self._connections_max - int(self.cluster.metric(leader, "client_connections") - spares)

        for _ in range(_FILLINGS_MAX):  # Connections that an earlier fault has left behind may close meanwhile.
            for _ in range(max(room(), 0) + _SURPLUS):
                Client(crowd, Oracle(), endpoints, 0, 0, self.cluster.identity(PRINCIPAL), 0).request(lock)
                time.sleep(0.02)
            # The metric omits connections that are being opened or closed, so a full node can appear to have room.
            if poll(lambda: room() <= 1 or any("unavailable" in line for line in crowd.log), TIMEOUT / _FILLINGS_MAX):
                break
        else:
            raise RuntimeError(f"the waiters have not filled the connection limit{crowd.log_tail()}")

    def _await_known_holds(self) -> None:
        """Waits until each hold that its worker has not heard of, or has dropped, has reached the worker or has ended."""
        def unknown_holds() -> set[tuple[str, str, int]]:
            holds = {(name, hold["owner_id"], int(hold["token"])) for name, hold in self.cluster.holds()}
            return {(name, owner, token) for name, owner, token in holds
                    if owner in self._owners and self._owners[owner][0].token != token}

        self.cluster.leader()
        unknown, since = unknown_holds(), time.monotonic()
        while unknown and not self.history.violations:
            time.sleep(1)
            now = time.monotonic()
            age = now - since - _overlap(self._monitor.stalls, since, now) - self.cluster.longest_outage(since)
            unknown &= unknown_holds()
            for name, owner, token in unknown:
                worker, allowed = self._owners[owner]
                if age > allowed:
                    raise Violation(Rule.LEFTOVER, f"{now - since:.0f} s after the repair, {name} is held with token {token} "
                                                   f"for {worker}, which has dropped that hold or never heard of it")

    def _await_recovery(self) -> None:
        """Waits until all nodes follow one leader, every holder has its lock, and every cycler has had a turn."""
        turns = [worker.turns for worker in self.cyclers]

        def stuck() -> list[Worker]:
            if self.history.violations:
                raise self.history.violations[0]
            return ([worker for worker in self._holders if not worker.hold]
                    + [worker for worker, before in zip(self.cyclers, turns) if worker.turns == before])

        self.cluster.leader()
        if not poll(lambda: not stuck(), self._timeout) and (workers := stuck()):
            raise Violation(Rule.LATE, f"{self._timeout} s after the repair, no lock for {', '.join(map(str, workers))}")
