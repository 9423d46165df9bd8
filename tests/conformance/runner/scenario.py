"""Registers scenarios, and provides their clients, locks and assertions."""
import itertools
import threading
import unittest
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, TypeVar

from . import api_ports
from .adapter import Adapter
from .clients import Client, Oracle, Request
from .clusters import Cluster, start_balancer, start_proxy
from .locks import KINDS, Lock
from .proxy import Proxy
from .verdicts import TIMEOUT, Rule, Violation, poll

T = TypeVar("T")
ClusterFactory = Callable[[unittest.TestCase], Cluster]

TTL = 24.0  # for sessions that must survive
SHORT_TTL = 6.0  # for sessions that a scenario lets expire
CALL_TIMEOUT = 30.0  # for clients that must reach the cluster
SHORT_CALL_TIMEOUT = 5.0  # for clients whose timeout a scenario lets pass
_CLEANUP_TIMEOUT = 10.0  # shorter than TTL, so that the expiry of a session does not count as cleaning up

_prefixes = itertools.count(1)


@dataclass(frozen=True)
class Scenario:
    name: str
    function: Callable[["Run"], None]
    needs: frozenset[str]
    cluster: ClusterFactory
    own_cluster: bool
    own_process: bool
    has_balancer: bool = False  # whether each client dials HAProxy instead of its endpoints


SCENARIOS: dict[str, Scenario] = {}


def scenario(name: str = "", *, needs: Sequence[str] = (), cluster: ClusterFactory = Cluster,
             own_cluster: bool = False, own_process: bool = False) -> Callable[[Callable[["Run"], None]], None]:
    """Registers a function that the runner calls once for each adapter, in parallel.

    Scenarios with the same `cluster` factory share one cluster, unless `own_cluster` is set. With `own_process`,
    the adapter under test gets a process that no other scenario uses.
    """
    def register(function: Callable[["Run"], None]) -> None:
        key = name or function.__name__
        SCENARIOS[key] = Scenario(key, function, frozenset(needs), cluster, own_cluster, own_process)
    return register


class Group:
    """The runs of one scenario. They share a cluster, an oracle and the faults."""

    def __init__(self, cluster: Cluster, size: int, scope: unittest.TestCase) -> None:
        self.scope = scope
        self.cluster = cluster
        self.oracle = Oracle()
        self.prefix = f"billing/{next(_prefixes)}/"
        self._changed = threading.Condition()
        self._running = size
        self._arrived = 0
        self._results: list[Any] = []

    def together(self, action: Callable[[], T]) -> T:
        """Waits for all runs that have not ended, calls `action` in one of them, and returns its result in all."""
        with self._changed:
            index = len(self._results)
            self._arrived += 1
            self._changed.wait_for(lambda: len(self._results) > index or self._arrived == self._running)
            if len(self._results) == index:
                try:
                    self._results.append(action())
                except Exception as error:
                    self._results.append(error)
                self._arrived = 0
                self._changed.notify_all()
            if isinstance(self._results[index], Exception):
                raise self._results[index]
            result: T = self._results[index]
            return result

    def leave(self) -> None:
        with self._changed:
            self._running -= 1
            self._changed.notify_all()


class Run:
    """One scenario for one adapter, the subject. Its rivals use the other adapters."""

    def __init__(self, group: Group, subject: Adapter, others: Sequence[Adapter], scope: unittest.TestCase,
                 has_balancer: bool = False) -> None:
        self.group = group
        self.cluster = group.cluster
        self.subject = subject
        self.others = others
        self.scope = scope
        self.clients: list[Client] = []
        self.has_balancer = has_balancer
        self._balancers: dict[frozenset[str], list[str]] = {}

    def client(self, endpoints: Sequence[str] = (), ttl: float = TTL, timeout: float = CALL_TIMEOUT,
               identity: dict[str, str] | None = None, adapter: Adapter | None = None, grace: float = 0) -> Client:
        """Returns a new client of the subject."""
        if identity is None:
            identity = self.cluster.identity("billing-1")
        adapter, endpoints = adapter or self.subject, endpoints or self.cluster.addresses()
        if self.has_balancer:
            if frozenset(endpoints) not in self._balancers:
                self._balancers[frozenset(endpoints)] = self._start_balancers(endpoints)
            endpoints = self._balancers[frozenset(endpoints)]
        if adapter.speaks_http and api_ports.http_proxy:
            endpoints, identity = api_ports.start_http_proxy(self.scope, endpoints, identity)
        self.clients.append(Client(adapter, self.group.oracle, endpoints, ttl, timeout, identity,
                                   self.cluster.reconnect_time, grace))
        return self.clients[-1]

    def rival(self) -> Client:
        """Returns a new client of another adapter."""
        return self.client(adapter=self.others[0])

    def proxy(self, round_trip: float = 0) -> Proxy:
        """Returns a new proxy to the first node."""
        return start_proxy(self.scope, self.cluster.endpoints[0], round_trip)

    def new_prefix(self) -> str:
        return f"billing/{next(_prefixes)}/"

    def new_lock(self, kind: str = "exclusive") -> Lock:
        return Lock.of_kind(kind, self.new_prefix())

    def new_locks(self) -> list[Lock]:
        """Returns one lock of each kind."""
        return [self.new_lock(kind) for kind in KINDS]

    def hold_all(self, client: Client, locks: Sequence[Lock]) -> list[Request]:
        holds = [client.request(lock) for lock in locks]
        for hold in holds:
            hold.expect_granted()
        return holds

    def block_all(self, locks: Sequence[Lock]) -> Request:
        """Blocks these locks with one hold of a rival, which is cheaper than one for each."""
        return self.rival().acquire(Lock(tuple(name for lock in locks for name in lock.blocker().names)))

    def queue_all(self, client: Client, locks: Sequence[Lock], wait: float | None = None) -> list[Request]:
        """Requests locks that others hold, and waits until the cluster has queued the requests."""
        waiters = [client.request(lock, wait) for lock in locks]
        for waiter in waiters:
            self.await_queued(waiter)
        return waiters

    def hand_over(self, hold: Request, waiters: Sequence[Request]) -> None:
        """Releases the hold, expects the waiters to get their locks, and releases those too."""
        for waiter in waiters:
            waiter.expect_waiting()
        hold.release()
        for waiter in waiters:
            waiter.expect_granted()
        for waiter in waiters:
            waiter.release()

    def entries(self, request: Request, table: str) -> list[dict[str, Any]]:
        """Returns the cluster's "holders" or "queue" entries of this client, at all names of the request."""
        return [entry for name in request.lock.names for entry in self.cluster.explain(name)[table]
                if entry["owner_id"] == request.client.id]

    def await_queued(self, request: Request) -> str:
        """Waits until the cluster has queued the request, and returns the id of its session."""
        def find() -> list[dict[str, Any]]:
            request.expect_waiting()
            return self.entries(request, "queue")

        found = poll(find)
        if not found:
            raise Violation(Rule.LATE, f"{request} did not join the queue within {TIMEOUT} s", TIMEOUT / 4)
        request.was_queued = True
        return str(found[0]["session_id"])

    def expect_recorded(self, hold: Request) -> None:
        """Expects the cluster to show the hold, with the token and the mode that the client claims."""
        def shown() -> list[tuple[object, ...]]:
            return [(entry["token"], entry["mode"], int(entry["permits"] or 0))
                    for entry in self.entries(hold, "holders")]

        expected = [(str(hold.token), hold.lock.mode, hold.lock.permits)] * len(hold.lock.names)
        if not poll(lambda: shown() == expected, _CLEANUP_TIMEOUT):
            raise Violation(Rule.WRONG_RESULT, f"{hold} claims {expected}, but the cluster shows {shown()}", 2.0)

    def expect_gone(self, request: Request) -> None:
        """Expects that the client soon neither holds, reserves nor waits for any name of the request."""
        def leftovers() -> list[dict[str, Any]]:
            # A request moves from the queue to the holders, so this order cannot miss it.
            return self.entries(request, "queue") + self.entries(request, "holders")

        if not poll(lambda: not leftovers(), _CLEANUP_TIMEOUT):
            raise Violation(Rule.LEFTOVER, f"{request} has ended, but the cluster still shows {leftovers()}", 2.0)

    def _start_balancers(self, endpoints: Sequence[str]) -> list[str]:
        """The nodes of the cluster share one HAProxy. Any other endpoint gets its own, so that it stays a separate one."""
        sites = dict(zip(self.cluster.addresses(), self.cluster.sites))
        if sites.keys() >= set(endpoints):
            return [start_balancer(self.scope, endpoints, [sites[endpoint] for endpoint in endpoints])]
        return [start_balancer(self.scope, [endpoint]) for endpoint in endpoints]
