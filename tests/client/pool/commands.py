"""The commands of a case. README.md describes them."""
import re

from adapter import Adapter
from lockd import lock_pb2 as pb
from lockd.core import wire
from network import MS, PORT, Node, frame
from simulation import Record, Simulation

_FEATURES = {"relay": wire.FEATURE_RELAY, "poll": wire.FEATURE_POLL, "spare": wire.FEATURE_SPARE}
_REFUSALS = {"none": 0, "full": pb.ERROR_CODE_RESOURCE_EXHAUSTED, "protocol": pb.ERROR_CODE_PROTOCOL,
             "wrong-cluster": pb.ERROR_CODE_WRONG_CLUSTER}


def duration(text: str) -> int:
    number, unit = re.fullmatch(r"([\d.]+)(ms|s)", text).groups()
    return round(float(number) * (MS if unit == "ms" else 1000 * MS))


def bounds(text: str, parse=int) -> tuple[int, int]:
    """Parses N, LEAST..MOST or ..MOST."""
    least, dots, most = text.rpartition("..")
    return parse(least) if least else 0 if dots else parse(most), parse(most)


_SETTINGS = {"delay": duration, "cluster": int, "level": int, "version": str, "refusal": _REFUSALS.__getitem__,
             "attach": str, "advertised": str, "principal": str,
             "features": lambda text: sum(_FEATURES[name] for name in text.split(","))}


class Commands:
    """Each public method is a command. It gets the plain words as arguments, and those like NAME=VALUE as keywords."""

    def __init__(self, adapter: Adapter, seed: int) -> None:
        self._adapter, self._seed = adapter, seed

    # ---- The client

    def client(self, *endpoints, spares="0", window="10s", round_trip="1ms"):
        self._simulation = Simulation(self._adapter, list(endpoints), duration(window), duration(round_trip), self._seed)
        self._network = self._simulation.network
        self.spares(spares)

    def search(self):
        self._simulation.send("search")

    def connect(self, node="a"):
        self.search()
        self._simulation.run(3000 * MS + 6 * self._network.round_trip, lambda word, rest: False)
        self.uses(node)
        self.count()

    def spares(self, budget):
        self._simulation.send("budget", budget)

    def renew_credentials(self):
        self._simulation.send("credentials")

    def replace(self, node):
        self._simulation.send("replace", self._link_to(node))

    def replace_used(self):
        self._simulation.send("replace-used")

    # ---- The network and the nodes

    def members(self, *nodes):
        self._network.members = list(nodes)

    def route(self, host, *nodes):
        self._network.routes[host] = list(nodes)

    def firewall(self, *hosts):
        self._network.firewalled = set(hosts)

    def set(self, *nodes, **settings):
        for node in self._nodes(nodes):
            for name, text in settings.items():
                setattr(node, name, _SETTINGS[name](text))

    def elect(self, leader, *nodes):
        for node in self._nodes(nodes):
            self._network.elect(node, "" if leader == "none" else leader)

    def kill(self, *nodes):
        for node in self._nodes(nodes):
            node.state = "down"
            for connection in self._network.connections_to(node):
                if connection is not self._simulation.used:
                    self._network.close(connection)

    def freeze(self, *nodes):
        for node in self._nodes(nodes):
            node.state = "frozen"

    def revive(self, *nodes):
        for node in self._nodes(nodes):
            self._network.revive(node)

    def forget(self, *nodes):
        for node in self._nodes(nodes):
            for connection in self._network.connections_to(node):
                connection.is_dead = True

    def cut(self):
        self._simulation.cut()

    def not_leader(self):
        self._simulation.lose_leader(pb.LeaderHint())

    def old_frames(self, node):
        for old in frame(wire.RELEASE, pb.ReleaseReply(result=pb.RELEASE_RESULT_RELEASED), 7), frame(wire.NOT_LEADER, pb.NotLeader()):
            self._simulation.send("frame", self._link_to(node), old)

    def handshake(self, node, client):
        self._simulation.send("handshake", self._link_to(node), {"holder": 1, "waiter": 0}[client])

    # ---- Time

    def run(self, time, via=""):
        self._await(None, time, via)

    def use(self, node, time, via=""):
        self._await(("use", node), time, via)

    def fail(self, time, *text):
        self._await(("fail", " ".join(text)), time)

    def follow(self, time):
        self._await(("follow", ""), time)

    # ---- Checks

    def count(self):
        self._simulation.record = Record()

    def dials(self, number, to=""):
        dials = self._simulation.record.dials
        self._expect(sum(host in to.split(",") or not to for host in dials), number, f"dials; all were {' '.join(dials)}")

    def polls(self, number):
        self._expect(self._simulation.record.polls, number, "polls")

    def closed_spares(self, number):
        self._expect(self._simulation.record.closes, number, "spares were closed")

    def warnings(self, number, *text):
        warnings = self._simulation.record.warnings
        self._expect(len(warnings), number, "warnings")
        assert all(" ".join(text) in each for each in warnings), f"the warnings are {warnings}"

    def spares_wanted(self, number):
        self._expect(int(self._simulation.ask("wanted")), number, "spares are wanted")

    def open_dials(self, number):
        dials = [each for each in self._network.open.values() if not each.is_spare and each is not self._simulation.used]
        self._expect(len(dials), number, "dials are open")

    def asleep(self):
        assert self._simulation.due_at is None, "the pool has a timer"

    def most_open(self, number):
        self._expect(self._simulation.record.most_open, number, "connections were open at once")

    def uses(self, node):
        assert self._simulation.used and self._simulation.used.node.name == node, "the session does not use that node"

    def open(self, *nodes):
        found = sorted(each.node.name for each in self._network.open.values() if each.is_spare or each is self._simulation.used)
        assert found == sorted(nodes), f"the client has connections to {' '.join(found)}"

    def errors(self, *hosts):
        text = self._simulation.ask("errors")
        assert set(re.findall(rf"([\w-]+){PORT}(?=[:,])", text)) == set(hosts), f"the errors are: {text}"

    def _nodes(self, names) -> list[Node]:
        return [self._network.nodes[name] for name in names or "abcde"]

    def _link_to(self, node: str) -> str:
        """Returns the pool's oldest connection to a node."""
        return next(each.link for each in self._network.connections_to(self._network.nodes[node]) if each is not self._simulation.used)

    def _await(self, wanted: tuple[str, str] | None, time: str, via: str = "") -> None:
        def on_outcome(word: str, rest: str) -> bool:
            is_wanted = wanted is not None and word == wanted[0] and (wanted[1] in rest if word == "fail" else rest in wanted[1].split("|"))
            elapsed = self._network.now - started
            is_allowed = elapsed >= least if is_wanted else word == "use" and rest in via.split(",")
            assert is_allowed, f"`{word} {rest}` came after {elapsed / MS} ms"
            return is_wanted

        started, (least, most) = self._network.now, bounds(time, duration)
        assert self._simulation.run(most, on_outcome) or wanted is None, "that did not happen in time"

    @staticmethod
    def _expect(found: int, number: str, what: str) -> None:
        least, most = bounds(number)
        assert least <= found <= most, f"{found} {what}"
