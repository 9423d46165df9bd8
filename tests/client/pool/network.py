"""The nodes and the network of a case, in simulated time. Times are in microseconds."""
import heapq
import itertools
from collections.abc import Callable
from dataclasses import dataclass

from lockd import lock_pb2 as pb
from lockd.core import wire

MS = 1000
PORT = ":7420"
_POLL_HOLD = 500 * MS


@dataclass
class Node:
    name: str
    id: int
    advertised: str  # a host, or ""
    leader: str = "a"  # a node, or ""
    state: str = "up"  # or down, or frozen
    delay: int = 0  # of each hello
    features: int = wire.FEATURE_RELAY | wire.FEATURE_POLL | wire.FEATURE_SPARE
    cluster: int = 5
    level: int = 6
    version: str = "0.9.0"
    principal: str = ""  # that it names in a hello
    refusal: int = 0  # the error code with which it ends each new connection
    attach: str = "serves"  # or refuses, or closes

    @property
    def address(self) -> bytes:
        return (self.advertised + PORT).encode() if self.advertised else b""


@dataclass(eq=False)
class Connection:
    link: str
    host: str
    node: Node | None  # None if it never reaches one
    is_dead: bool = False  # Nothing arrives any more, and nothing tells the client.
    is_spare: bool = False  # It has had a hello, and the client does not use it.
    hello_at: int | None = None  # when the node sends the hello that it owes
    named_leader: str = ""  # by its last hello


class Network:
    """Calls `deliver` with the words of each input for the pool."""

    def __init__(self, round_trip: int, deliver: Callable[..., None]) -> None:
        self.now, self.round_trip = 0, round_trip
        self.nodes = {name: Node(name, number, name) for number, name in enumerate("abcde", 1)}
        self.nodes["frozen"] = Node("frozen", 9, "", state="frozen")
        self.members = ["a", "b", "c"]
        self.routes = {name: [name] for name in self.nodes}  # the nodes that the next dials of a host reach; the last stays
        self.firewalled: set[str] = set()
        self.open: dict[str, Connection] = {}
        self._deliver = deliver
        self._events: list[tuple[int, int, Connection, Callable[[Connection], None]]] = []
        self._order = itertools.count()

    def later(self, delay: int, connection: Connection, happen: Callable[[Connection], None]) -> None:
        """Plans an event, which happens only if the connection is still open and alive."""
        heapq.heappush(self._events, (self.now + delay, next(self._order), connection, happen))

    def advance(self, limit: int) -> None:
        """Moves to the next events, or to `limit` if that is earlier."""
        self.now = max(self.now, min(limit, self._events[0][0] if self._events else limit))
        while self._events and self._events[0][0] <= self.now:
            _, _, connection, happen = heapq.heappop(self._events)
            if connection.link in self.open and not connection.is_dead:
                happen(connection)

    def connections_to(self, node: Node) -> list[Connection]:
        return [each for each in self.open.values() if each.node is node]

    def dial(self, link: str, host: str) -> None:
        route = self.routes.get(host, [""])
        node = self.nodes.get(route.pop(0) if len(route) > 1 else route[0])
        connection = self.open[link] = Connection(link, host, None if host in self.firewalled else node)
        if host in self.firewalled:
            return
        if node is None or node.state == "down":
            self.later(self.round_trip, connection, self.close)
        else:
            self.later(self.round_trip, connection, lambda each: self._deliver("connected", each.link))
            self._owe_hello(connection, 3 * self.round_trip + node.delay)  # TCP and TLS come first.

    def poll(self, connection: Connection) -> None:
        assert connection.node and connection.is_spare, f"the pool polls link {connection.link} before its hello"
        self._owe_hello(connection, self.round_trip + connection.node.delay + (0 if connection.node.leader else _POLL_HOLD))

    def close(self, connection: Connection) -> None:
        del self.open[connection.link]
        self._deliver("closed", connection.link)

    def elect(self, node: Node, leader: str) -> None:
        is_news, node.leader = leader not in ("", node.leader), leader
        for each in self.connections_to(node):
            if is_news and each.is_spare and (each.hello_at is not None or node.features & wire.FEATURE_SPARE):
                self._owe_hello(each, self.round_trip + node.delay)

    def revive(self, node: Node) -> None:
        node.state = "up"
        for each in self.connections_to(node):
            self.later(0, each, self._send_hello)

    def hint(self, node: Node) -> pb.LeaderHint:
        leader = self.nodes.get(node.leader)
        return pb.LeaderHint(node_id=leader.id, client_address=leader.address) if leader else pb.LeaderHint()

    def status(self, node: Node) -> str:
        members = [pb.MemberRecord(node_id=self.nodes[name].id, client_address=self.nodes[name].address) for name in self.members]
        return frame(wire.STATUS, pb.StatusReply(node_id=node.id, leader_id=self.hint(node).node_id, members=members,
                                                 version=node.version.encode()), request_id=1)

    def _owe_hello(self, connection: Connection, delay: int) -> None:
        connection.hello_at = self.now + delay
        self.later(delay, connection, self._send_hello)

    def _send_hello(self, connection: Connection) -> None:
        node = connection.node
        if not node or node.state != "up" or connection.hello_at is None or self.now < connection.hello_at:
            return
        connection.hello_at = None
        if node.refusal and not connection.is_spare:
            self._deliver("frame", connection.link, frame(wire.REASON, pb.Reason(code=node.refusal, message=b"refused")))
            return
        connection.is_spare, connection.named_leader = True, node.leader
        self._deliver("frame", connection.link, frame(wire.HELLO, pb.ServerHello(
            magic=wire.MAGIC, version=1, features=node.features, cluster_id=node.cluster, node_id=node.id,
            requests_in_flight_max=4096, leader=self.hint(node), feature_level=node.level, principal=node.principal.encode())))


def frame(opcode: int, message, request_id: int = 0) -> str:
    is_reply = request_id or opcode == wire.HELLO
    return wire.frame(opcode, request_id, message.SerializeToString(), wire.FLAG_REPLY if is_reply else 0).hex()
