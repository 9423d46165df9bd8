"""A cluster that counts its work, and the clients that run loads on it."""
import dataclasses
import queue
import struct
import time
import unittest
from pathlib import Path

import processes
from interfaces import ADAPTERS, Interface
from runner import api_ports
from runner.adapter import Adapter
from runner.clients import Client, Oracle
from runner.clusters import Cluster

_COUNTERS = struct.Struct("258Q")  # See request_shim.cc.
_KEEP_ALIVE, _PING, _ACQUIRE, _RELEASE = 18, 20, 32, 33
_HELPER = Interface("helper", [str(ADAPTERS / "python_asyncio.py")], "guard hold once")
DEFAULT_TTL = 10
HOUR = 3600


class Failure(Exception):
    """A cell has no result."""


class TimeLimit(Failure):
    pass


@dataclasses.dataclass(frozen=True)
class Settings:
    shim: Path
    nodes: int
    time_limit: float  # for each step of a cell


@dataclasses.dataclass(frozen=True)
class Counts:
    round_trips: int
    lock_requests: int  # the acquires and releases among them
    commits: int
    handshakes: int


class CountingCluster(Cluster):
    has_tls = True
    # The leader must stay while thousands of workers start. A snapshot would add its cost to one cell.
    timing = ("--heartbeat=200ms", "--election-timeout-min=900ms", "--election-timeout-max=1200ms",
              "--slow-disk-threshold=10m", "--snapshot-log-bytes=16GiB")

    def __init__(self, scope: unittest.TestCase, settings: Settings) -> None:
        self._shim = settings.shim
        api_ports.enable()
        super().__init__(scope, settings.nodes, "--segment-bytes=16MiB")
        self.first_leader = self.leader()

    def prepare(self) -> None:
        super().prepare()
        (self.folder / "counters").write_bytes(bytes(_COUNTERS.size))

    def command(self, *words: str) -> list[str]:
        return ["env", f"LD_PRELOAD={self._shim}", "REQUEST_SHIM_FILE=counters", *words]

    def cpu_seconds(self) -> float:
        return sum(processes.cpu_seconds(node.pid) for node in self.nodes.values())

    def counts(self) -> Counts:
        commits = int(self.metric(self.first_leader, "commit_index"))
        *requests, handshakes = self.shim_counters()
        return Counts(sum(requests), requests[_ACQUIRE] + requests[_RELEASE], commits, handshakes)

    def shim_counters(self) -> list[int]:
        """Returns the counters without keep-alives and pings. The nodes have no work with this call."""
        counters = list(_COUNTERS.unpack((self.folder / "counters").read_bytes()))
        counters[_KEEP_ALIVE] = counters[_PING] = 0
        return counters

    def _monitor(self, stopped: object) -> None:
        """Does nothing, because the health checks would add to the CPU time of the nodes."""


class Load:
    """The command `load` of an adapter. It is paused, except during `resume`."""

    def __init__(self, user: "User", *fields: object) -> None:
        self._user = user
        self._events: queue.SimpleQueue[tuple[str, list[str]]] = queue.SimpleQueue()
        self._id = user.adapter.register("l", lambda event, rest: self._events.put((event, rest)))
        user.adapter.send("load", self._id, user.client.id, *fields)
        self.await_reached()

    def resume(self, operations: int) -> int:
        """Runs so many operations, and returns the number of items in the last one."""
        self._user.adapter.send("resume", self._id, operations)
        return self.await_reached()

    def await_reached(self) -> int:
        try:
            event, fields = self._events.get(timeout=self._user.bed.time_left())
        except queue.Empty:
            raise TimeLimit(f"over {self._user.bed.time_limit:g} s") from None
        if event != "reached":
            raise Failure(" ".join(fields))
        return int(fields[0])


class User:
    """One client in its own adapter process."""

    def __init__(self, bed: "Testbed", interface: Interface, ttl: float) -> None:
        self.bed, self.interface = bed, interface
        self.adapter = Adapter(interface.name, interface.command)
        cluster = bed.cluster
        self.client: Client = Client(self.adapter, Oracle(), cluster.addresses(cluster.first_leader), ttl, 30,
                                     cluster.identity("admin"), reconnect_time=0)
        self.prefix = f"{self.client.id}/"
        self.is_warm = False
        self._loads: dict[tuple[object, ...], Load] = {}

    def load(self, operation: str, names: str, size: int = 1, mode: str = "exclusive", max_hold: int = 0) -> Load:
        """Starts a load, or returns the one that was started with the same arguments."""
        fields = (operation, size, names, mode, max_hold * 1000)
        if fields not in self._loads:
            self._loads[fields] = Load(self, *fields)
        return self._loads[fields]

    def await_quiet(self) -> None:
        """Waits for the requests that follow an operation, such as that of a worker that queues again."""
        pause, seen = 0.04 if self.starts_programs() else 0.004, None
        for _ in range(20):
            if seen == (seen := self.bed.cluster.shim_counters()):
                return
            time.sleep(pause)

    def cpu_seconds(self) -> float:
        return (processes.children_cpu_seconds if self.starts_programs() else processes.cpu_seconds)(self.adapter.pid)

    def wake_ups(self) -> int:
        return (processes.children_wake_ups if self.starts_programs() else processes.wake_ups)(self.adapter.pid)

    def starts_programs(self) -> bool:
        return "one-process" in self.adapter.unsupported


class Testbed:
    """A cluster and its users. Loads have no end, so only `close` gets rid of them."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._scope = unittest.TestCase()
        self._users: dict[str, User] = {}
        self.start_timer()
        try:
            self.cluster = CountingCluster(self._scope, settings)
        except BaseException:
            self.close()
            raise

    def user(self, interface: Interface, ttl: float = DEFAULT_TTL) -> User:
        """Returns the user of this interface, and starts it if necessary."""
        if interface.name not in self._users:
            self._users[interface.name] = User(self, interface, ttl)
        return self._users[interface.name]

    def helper(self) -> User:
        """Returns the client that holds the locks of others. Its CPU time is not measured."""
        return self.user(_HELPER, HOUR)

    def dismiss(self, interface: Interface) -> None:
        if user := self._users.pop(interface.name, None):
            user.adapter.stop()

    def start_timer(self, factor: int = 1) -> None:
        self.time_limit = factor * self.settings.time_limit
        self._deadline = time.monotonic() + self.time_limit

    def time_left(self) -> float:
        return max(0.0, self._deadline - time.monotonic())

    def close(self) -> None:
        while self._users:
            self._users.popitem()[1].adapter.stop()
        self._scope.doCleanups()
