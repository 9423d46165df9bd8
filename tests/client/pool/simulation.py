"""Plays the session that owns a pool, and records what the pool does."""
from collections.abc import Callable
from dataclasses import dataclass, field

from adapter import Adapter
from lockd import lock_pb2 as pb
from lockd.core import wire
from network import MS, PORT, Connection, Network

_START = 3_600_000 * MS
_MEMBERS_AGE = 60_000 * MS
_STEPS_MAX = 100_000


@dataclass
class Record:
    dials: list[str] = field(default_factory=list)  # hosts
    polls: int = 0
    closes: int = 0  # of spares, by the pool
    warnings: list[str] = field(default_factory=list)
    most_open: int = 0


class Simulation:
    def __init__(self, adapter: Adapter, endpoints: list[str], window: int, round_trip: int, seed: int) -> None:
        self.network = Network(round_trip, self.send)
        self.network.now = _START
        self.record = Record()
        self.used: Connection | None = None
        self._adapter = adapter
        self._is_silent = False
        self.due_at: int | None = None
        self._has_input = False
        ttl, grace = (window, 0) if seed % 2 else (2 * window, window)
        self.send("new", ",".join(each + PORT for each in endpoints), ttl // MS, grace // MS, seed)

    def send(self, *words: object) -> None:
        self._adapter.send(self.network.now, *words)
        self._has_input = True

    def ask(self, question: str) -> str:
        return self._adapter.ask(self.network.now, question, question)[0][1]

    def run(self, duration: int, on_outcome: Callable[[str, str], bool]) -> bool:
        """Passes each `use NODE`, `fail TEXT` and `follow` to `on_outcome`. Returns true as soon as that does."""
        network, end = self.network, self.network.now + duration
        self._notice_faults()
        for _ in range(_STEPS_MAX):
            if self._has_input or (self.due_at is not None and network.now >= self.due_at):
                if any([on_outcome(*outcome) for outcome in self._step()]):
                    return True
            if network.now >= end:
                return False
            network.advance(end if self.due_at is None else min(end, self.due_at))
        raise AssertionError("the pool never goes to sleep")

    def _step(self) -> list[tuple[str, str]]:
        network, record, outcomes = self.network, self.record, []
        self._has_input = False
        for word, rest in self._adapter.ask(network.now, "step", "due"):
            if word == "dial":
                link, address = rest.split()
                record.dials.append(address.removesuffix(PORT))
                network.dial(link, record.dials[-1])
            elif word == "poll":
                record.polls += 1
                network.poll(network.open[rest])
            elif word == "close":
                record.closes += rest in network.open and network.open.pop(rest).is_spare
            elif word == "use":
                self._use(network.open[rest])
                outcomes.append((word, self.used.node.name))
            elif word == "warn":
                record.warnings.append(rest)
            elif word == "due":
                self.due_at = None if rest == "never" else int(rest)
            else:
                outcomes.append((word, rest))
        record.most_open = max(record.most_open, len(network.open))
        return outcomes

    # ---- The connection in use

    def cut(self, *hint: object) -> None:
        del self.network.open[self.used.link]
        self.used = None
        self.send("search", *hint)

    def lose_leader(self, hint: pb.LeaderHint) -> None:
        words = hint.node_id, hint.client_address.decode() or "-"
        if self.used.node.features & wire.FEATURE_POLL:
            self.used.is_spare, self.used = True, None
            self.send("take-back", *words)
        else:
            self.cut(*words)

    def _use(self, connection: Connection) -> None:
        if self.used:
            del self.network.open[self.used.link]
        self.used, self._is_silent = connection, False
        connection.is_spare, connection.hello_at = False, None
        self.network.later(self.network.round_trip, connection, self._attach)

    def _attach(self, connection: Connection) -> None:
        node = connection.node
        if connection is not self.used or node.state != "up":
            return
        if node.attach == "closes":
            self.cut()
        elif node.attach == "refuses" or not node.leader:
            self.lose_leader(self.network.hint(node))
        else:
            self.send("served", self.network.round_trip, self.network.status(node))
            self.network.later(_MEMBERS_AGE, connection, self._attach)

    def _notice_faults(self) -> None:
        """A real session needs some time for this, which is not the pool's concern."""
        if not self.used:
            return
        node = self.used.node
        is_silent = node.state == "frozen" or self.used.is_dead
        if node.state == "down":
            self.cut()
        elif not is_silent and node.leader != self.used.named_leader:
            self.lose_leader(self.network.hint(node))
        elif is_silent != self._is_silent:
            self._is_silent = is_silent
            self.send("silent" if is_silent else "settle")
