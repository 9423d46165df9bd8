"""Runs the core with scripted nodes and simulated time. No test that uses it waits or opens a socket."""
import heapq
import itertools
import unittest
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from fake_node import HANG_UP, REPLIES, SILENT, hello, parse_request, reply_frame
from lockd import lock_pb2 as pb
from lockd.core import wire
from lockd.core.link import LinkIdentity
from lockd.core.machine import Machine
from lockd.core.operations import NEVER, Acquire, Config, Operation, Spec
from lockd.endpoints import parse_endpoints

TTL = 10
QUEUED = pb.AcquireReply(result=pb.ACQUIRE_RESULT_QUEUED)
FULL = pb.Error(code=pb.ERROR_CODE_RESOURCE_EXHAUSTED, message=b"disk is low", retry_after_ms=100)
FROZEN = dict.fromkeys(REPLIES, SILENT)
T = TypeVar("T", bound=Operation)


def relay(leader: str) -> dict[int, Any]:
    """Returns the script of a follower that relays."""
    return {wire.HELLO: lambda request: hello(leader=leader, features=request.features & ~wire.FEATURE_POLL)}


def polled(host: str, leader: str = "", features: int = 0) -> dict[int, Any]:
    """Returns the script of a node that offers polls. The names of both nodes are single letters."""
    reply = hello(leader=leader, features=wire.FEATURE_RELAY | wire.FEATURE_POLL | features)
    reply.node_id, reply.leader.node_id = ord(host), ord(leader) if leader else 0
    return {wire.HELLO: reply} | members(*"abc")


def members(*addresses: str) -> dict[int, Any]:
    """The id of a member is the code of its first letter."""
    records = [{"node_id": ord(each[:1] or "?"), "client_address": each.encode()} for each in addresses]
    return {wire.STATUS: pb.StatusReply(node_id=1, leader_id=1, members=records)}


class CoreTestCase(unittest.TestCase):
    """`self.nodes` has a script for each host that is up: a dict from opcodes to replies, or to functions of the request.

    The host `balancer` passes each dial to the next host of `self.backends`.
    """

    def setUp(self) -> None:
        self.start("a")

    def start(self, endpoints: str, **options: float) -> None:
        self.machine = Machine(Config(parse_endpoints(endpoints), TTL, 10, b"test", **options), b"secret")
        self.now, self.round_trip, self.commit_time = 0.0, 0.001, 0.0
        self.nodes: dict[str, dict[int, Any]] = {"a": {}}
        self.links: dict[int, str] = {}
        self.hello_times: dict[str, float] = {}  # by host, beyond the round trips
        self.backends: Iterator[str] = iter(())
        self.requests: list[tuple[str, int, Any]] = []
        self.in_flight: list[tuple[float, int, Callable[[], None]]] = []
        self.order = itertools.count()

    def later(self, delay: float, function: Callable[..., None], *arguments: Any) -> None:
        heapq.heappush(self.in_flight, (self.now + delay, next(self.order), lambda: function(*arguments, self.now)))

    def run_for(self, seconds: float) -> None:
        end, outputs = self.now + seconds, self.machine.outputs
        for _ in range(100_000):
            wake_at = self.machine.step(self.now)
            for link, endpoint in outputs.dial:
                self.links[link] = next(self.backends) if endpoint.host == "balancer" else endpoint.host
                self.machine.greet(link, LinkIdentity())
                if self.links[link] in self.nodes:
                    self.later(self.round_trip, self.machine.connected, link)
            for link, frame in outputs.send:
                self.serve(link, *parse_request(frame))
            for link in outputs.close:
                del self.links[link]
            outputs.dial, outputs.send, outputs.close = [], [], []
            if self.now >= end:
                return
            self.now = max(self.now, min(wake_at, end, self.in_flight[0][0] if self.in_flight else NEVER))
            while self.in_flight and self.in_flight[0][0] <= self.now:
                heapq.heappop(self.in_flight)[2]()
        self.fail("the core never goes to sleep")

    def serve(self, link: int, opcode: int, request_id: int, request: Any) -> None:
        host = self.links[link]
        self.requests.append((host, opcode, request))
        reply = self.nodes[host].get(opcode) if host in self.nodes else HANG_UP
        reply = (reply(request) if callable(reply) else reply) or REPLIES[opcode]
        delay = self.round_trip * (3 if opcode == wire.HELLO else 1)  # TCP and TLS come first.
        delay += 0 if opcode in (wire.HELLO, wire.PING, wire.WATCH, wire.STATUS) else self.commit_time
        delay += self.hello_times.get(host, 0) if opcode == wire.HELLO else 0
        if isinstance(reply, pb.ServerHello) and not request.magic and not reply.leader.node_id:
            delay += 0.5  # a poll
        if reply is HANG_UP:
            self.later(delay, self.machine.disconnected, link, "connection refused")
        elif reply is not SILENT:
            frame = reply_frame(wire.REASON if isinstance(reply, pb.Reason) else opcode, request_id, reply)
            self.later(delay, self.machine.receive, link, frame)

    def link_to(self, host: str) -> int:
        [link] = (link for link, each in self.links.items() if each == host)
        return link

    def push(self, opcode: int, message: Any, host: str = "") -> None:
        [link] = [self.link_to(host)] if host else self.links
        self.machine.receive(link, wire.frame(opcode, 0, message.SerializeToString()), self.now)
        self.run_for(0.01)

    def grant(self, acquire_id: int) -> None:
        self.push(wire.OUTCOME, pb.AcquireOutcome(session_id=17, acquire_id=acquire_id, result=pb.ACQUIRE_RESULT_GRANTED,
                                                  grant=pb.Grant(token=43)))

    def do(self, operation: T, seconds: float = 0.01) -> T:
        self.machine.submit(operation, self.now)
        self.run_for(seconds)
        return operation

    def acquire(self, seconds: float = 0.01, **options: Any) -> Acquire:
        return self.do(Acquire(Spec(((b"job", pb.LOCK_MODE_EXCLUSIVE),), **options)), seconds)

    def sent(self, opcode: int, host: str = "a") -> list[Any]:
        return [request for to, each, request in self.requests if (to, each) == (host, opcode)]

    def dialed(self) -> list[str]:
        return [host for host, opcode, request in self.requests if opcode == wire.HELLO and request.magic]

    def attached(self) -> list[str]:
        return [host for host, opcode, _ in self.requests if opcode == wire.ATTACH]

    def break_links(self, *hosts: str) -> None:
        for link, host in self.links.items():
            if host in hosts or not hosts:
                self.machine.disconnected(link, "reset", self.now)

    def assert_fails(self, operation: Operation, kind: type[Exception], message: str) -> None:
        self.assertRaisesRegex(kind, message, operation.raise_failure)
