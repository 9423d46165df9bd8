"""A holder in random deployments and faults, in simulated time. A failure names its seed."""
import heapq
import itertools
import random
import unittest

from fake_node import REPLIES, parse_request, reply_frame
from lockd import lock_pb2 as pb
from lockd.core import wire
from lockd.core.link import LinkIdentity
from lockd.core.machine import Machine
from lockd.core.operations import NEVER, Acquire, Config, Spec
from lockd.endpoints import parse_endpoints

ELECTION = 0.6
FAULTS = "kill", "freeze", "step_down", "cut_off", "pause_all", "kill_follower", "reset"


class Connection:
    def __init__(self, node):
        self.node, self.is_spare = node, True
        self.is_polled = self.is_cut_off = self.was_refused = False


class World:
    """Nodes are single letters. The host `balancer` leads to each node in turn, and skips the dead ones."""

    def __init__(self, seed):
        self.random = pick = random.Random(seed)
        self.nodes = "abcde"[:pick.choice((3, 3, 5))]
        self.leader = pick.choice(self.nodes)
        endpoints = pick.choice((",".join(self.nodes), pick.choice(self.nodes), "balancer"))
        self.hidden = set(self.nodes) if endpoints == "balancer" and pick.random() < 0.5 else set()  # They drop dials.
        self.budget = pick.choice((0, len(self.nodes) - 1))
        self.round_trip = pick.choice((0.001, 0.001, 0.03, 0.1))
        self.machine = Machine(Config(parse_endpoints(endpoints), 10, 10, b"test"), b"%d" % seed)
        self.machine.pool.set_budget(self.budget)
        self.now, self.events, self.order = 0.0, [], itertools.count()
        self.dead, self.frozen, self.turns = set(), set(), itertools.cycle(self.nodes)
        self.links, self.session_link, self.handshakes, self.attached_at = {}, 0, 0, 0.0

    def later(self, delay, function, *arguments):
        heapq.heappush(self.events, (self.now + delay, next(self.order), function, arguments))

    def run_for(self, seconds):
        end, outputs = self.now + seconds, self.machine.outputs
        for _ in range(20_000):
            wake_at = self.machine.step(self.now)
            for link, endpoint in outputs.dial:
                self.dial(link, endpoint.host)
            for link in outputs.close:
                del self.links[link]
            for link, frame in outputs.send:
                request = parse_request(frame)
                is_first = request[0] == wire.HELLO and request[2].magic
                self.later(self.round_trip * (2.5 if is_first else 0.5), self.serve, link, *request)
                if request[0] in (wire.OPEN, wire.ATTACH) and link != self.session_link:
                    old, self.session_link = self.links.get(self.session_link), link
                    assert old is None or old.was_refused, "the old connection must be closed before an attach elsewhere"
            outputs.dial, outputs.send, outputs.close = [], [], []
            assert len(self.links) <= 3 * len(self.nodes) + 3
            if self.now >= end:
                return
            self.now = max(self.now, min(wake_at, end, self.events[0][0] if self.events else NEVER))
            while self.events and self.events[0][0] <= self.now:
                _, _, function, arguments = heapq.heappop(self.events)
                function(*arguments)
        raise AssertionError("the core never goes to sleep")

    def dial(self, link, host):
        node = next(each for each in self.turns if each not in self.dead) if host == "balancer" else host
        connection = self.links[link] = Connection(node)
        connection.is_cut_off = host in self.hidden
        self.machine.greet(link, LinkIdentity())
        if node in self.dead and not connection.is_cut_off:
            self.later(self.round_trip, lambda: self.machine.disconnected(link, "refused", self.now))
        elif not connection.is_cut_off:
            self.later(self.round_trip, lambda: self.machine.connected(link, self.now))

    def send(self, link, frame):
        self.later(self.round_trip / 2, lambda: self.machine.receive(link, frame, self.now))

    def hint(self):
        return {"node_id": ord(self.leader), "client_address": self.leader.encode()} if self.leader else {}

    def send_hello(self, link):
        connection = self.links[link]
        connection.is_polled = False
        self.send(link, reply_frame(wire.HELLO, 0, pb.ServerHello(
            magic=wire.MAGIC, version=1, cluster_id=5, node_id=ord(connection.node), requests_in_flight_max=4096, feature_level=6,
            features=wire.FEATURE_RELAY | wire.FEATURE_POLL | wire.FEATURE_SPARE, leader=self.hint())))

    def end_poll(self, link):
        if link in self.links and self.links[link].is_polled and self.links[link].node not in self.frozen | self.dead:
            self.send_hello(link)

    def serve(self, link, opcode, request_id, request):
        connection = self.links.get(link)
        if connection is None or connection.is_cut_off or connection.node in self.dead:
            return
        if connection.node in self.frozen or (self.leader in self.frozen and opcode not in (wire.HELLO, wire.STATUS)):
            self.later(0.05, self.serve, link, opcode, request_id, request)
            return
        connection.is_spare = connection.is_polled = opcode == wire.HELLO
        if opcode == wire.HELLO:
            self.handshakes += bool(request.magic)
            self.later(0 if request.magic or self.leader else 0.5, self.end_poll, link)
        elif opcode == wire.STATUS:
            members = [{"node_id": ord(each), "client_address": each.encode()} for each in self.nodes]
            self.send(link, reply_frame(opcode, request_id, pb.StatusReply(
                node_id=ord(connection.node), leader_id=self.hint().get("node_id"), members=members)))
        elif not self.leader or self.leader in self.dead:
            connection.was_refused = True
            self.send(link, reply_frame(opcode, request_id, pb.Error(code=pb.ERROR_CODE_NOT_LEADER)))
        else:
            if opcode == wire.ATTACH:
                self.attached_at, self.handshakes_until_attach = self.now, self.handshakes
            self.send(link, reply_frame(opcode, request_id, REPLIES[opcode]))

    def elect(self, leader):
        self.leader = leader
        for link, connection in self.links.items():
            if connection.is_cut_off or connection.node in self.dead | self.frozen:
                continue
            if link == self.session_link and not connection.is_spare:
                connection.was_refused = True
                self.send(link, wire.frame(wire.NOT_LEADER, 0, pb.NotLeader(leader=self.hint()).SerializeToString()))
            elif leader and connection.is_spare and self.machine.pool.links[link].hello:
                self.send_hello(link)

    def reset(self, nodes):
        for link, connection in list(self.links.items()):
            if connection.node in nodes and not connection.is_cut_off:
                self.machine.disconnected(link, "reset", self.now)

    def harm(self, fault):
        old, other = self.leader, self.random.choice(self.nodes.replace(self.leader, ""))
        if fault in ("kill", "kill_follower"):
            self.dead = {old if fault == "kill" else other}
            self.reset(self.dead)
        elif fault == "reset":
            self.reset(self.nodes)
        elif fault == "cut_off":  # Only this client cannot reach the leader.
            self.hidden = self.hidden | {old}
            for connection in self.links.values():
                connection.is_cut_off |= connection.node == old
        elif fault in ("freeze", "pause_all"):
            self.frozen = {old} if fault == "freeze" else set(self.nodes)
            self.later(3 if fault == "pause_all" else 15, self.frozen.clear)
        if fault in ("kill", "freeze", "step_down"):
            self.later(ELECTION / 2, self.elect, "")
            self.later(ELECTION, self.elect, other)


class PoolPropertyTest(unittest.TestCase):
    def test_a_holder_keeps_its_lock_and_returns_to_the_leader_with_its_spares(self):
        for seed in range(200):
            with self.subTest(seed=seed):
                self.check(World(seed))

    def check(self, world):
        hold, hidden = Acquire(Spec(((b"job", pb.LOCK_MODE_EXCLUSIVE),))), world.hidden
        world.machine.submit(hold, 0)
        world.run_for(world.random.uniform(8, 12))
        for fault in world.random.sample(FAULTS, 3):
            began_at, handshakes = world.now, world.handshakes
            world.harm(fault)
            world.run_for(5)
            self.assertGreater(hold.remaining(world.now), 5, fault)
            if world.budget and not hidden and fault in ("kill", "freeze", "step_down") and world.round_trip < 0.1:
                self.assertEqual(world.handshakes_until_attach, handshakes, fault)
                self.assertTrue(began_at < world.attached_at < began_at + 1.5, fault)
            world.run_for(10)
            world.dead, world.hidden = set(), hidden
            world.run_for(30)
            if not hidden:
                self.assertEqual(world.links[world.session_link].node, world.leader, fault)
                self.assertEqual(len({each.node for each in world.links.values()}), 1 + world.budget, fault)
                self.assertEqual(len(world.links), 1 + world.budget, fault)


if __name__ == "__main__":
    unittest.main()
