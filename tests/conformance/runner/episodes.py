"""What the random fault test does to a cluster, and which losses each fault excuses. It depends only on the seed."""
import itertools
import random
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import TypeVar

T = TypeVar("T")

# How a client reaches the cluster. On the last two routes, its packets to the nodes' own addresses are dropped.
ROUTES = (
    "direct",  # The endpoints are the nodes.
    "balancer",  # The only endpoint is HAProxy.
    "balancer-only",
    "relay",  # The endpoints are one TCP proxy for each node. All but one lead to a follower.
)

DEFAULT_TTL = 10  # seconds, in all clients
LONG = 11.0  # seconds; longer than the TTL, so that a repair cannot save a holder
SHORT = 3.0


@dataclass(frozen=True)
class Setup:
    """How the cluster is deployed. Each field has a flag of its name."""

    tls: bool = False  # mutual TLS and a policy
    round_trip: int = 0  # milliseconds between a node and every other host
    nodes: int = 3
    names: bool = False  # Clients and nodes dial host names, and the resolver fails or stalls.
    clock_steps: bool = False  # The wall clock of the clients steps at each failure.
    connection_limit: bool = False  # Waiters fill --client-connections-max.

    def __str__(self) -> str:
        """Returns the flags that force this set-up."""
        return " ".join(f"--{name}" if value is True else f"--no-{name}" if value is False else f"--{name}={value}"
                        for name, value in vars(self).items()).replace("_", "-")


def random_setup(seed: int) -> Setup:
    chance = random.Random(f"set-up {seed}")
    return Setup(tls=chance.random() < 0.85, round_trip=chance.choice((0, chance.randint(1, 99), 100)),
                 nodes=chance.choice((3, 3, 5)), names=chance.random() < 0.5, clock_steps=chance.random() < 0.5,
                 connection_limit=chance.random() < 0.3)


def nodes_of(role: str, leader: int, size: int) -> list[int]:
    offsets: dict[str, Iterable[int]] = {"leader": [0], "follower": [1], "other follower": [2], "": [],
                                         "majority": range(size // 2 + 1), "cluster": range(size)}
    return [(leader + offset) % size for offset in offsets[role]]


@dataclass(frozen=True)
class Fault:
    kind: str
    role: str = ""
    seconds: float = 0  # the duration of a failure, or the delay of a link, disk or resolver

    def __str__(self) -> str:
        return self.kind + (f" of the {self.role}" if self.role else "") + (f" ({self.seconds:g} s)" if self.seconds else "")


@dataclass(frozen=True)
class Episode:
    """The lasting faults begin. After `delay`, the failure strikes and passes. Then the lasting faults end."""

    failure: Fault
    lasting: tuple[Fault, ...] = ()
    delay: float = 0
    clock_step: int = 0  # seconds, at the moment of the failure

    def __str__(self) -> str:
        return (" and ".join(map(str, self.lasting)) + ", then " * bool(self.lasting) + str(self.failure)
                + f" and a clock step ({self.clock_step:+} s)" * bool(self.clock_step))

    def for_ttl(self, ttl: int) -> "Episode":
        """Lengthens a long failure, so that it outlasts this TTL."""
        if self.failure.seconds != LONG:
            return self
        return replace(self, failure=replace(self.failure, seconds=LONG + ttl - DEFAULT_TTL))


# Every holder with default settings survives each of these.
SURVIVABLE = (
    *(Fault(kind, role, LONG) for kind in ("crash", "freeze", "silence") for role in ("leader", "follower")),
    Fault("restart", "leader"), Fault("restart", "follower"),
    Fault("freeze", "cluster", SHORT), Fault("silence", "cluster", SHORT),
)
# The long ones cost locks, which shows whether holders know it before the next grant.
_OTHERS = (Fault("stalled balancer", "", SHORT), Fault("stalled balancer", "", LONG), Fault("stalled proxy", "cluster", LONG),
           Fault("crash", "majority", LONG))
_SLOW = ("slow link", "slow disk")
_LASTING = (*_SLOW, "closed client ports", "closed peer port", "stalled proxy")
_RESOLVER_FAULTS = (Fault("failing resolver"), Fault("stalled resolver", "", 5))


def random_episodes(seed: int) -> Iterator[Episode]:
    """Combines each failure with up to two lasting faults. All failures occur before the first one repeats."""
    chance = random.Random(seed)
    while True:
        failures = SURVIVABLE + _OTHERS
        for failure in chance.sample(failures, len(failures)):
            lasting = tuple(Fault(kind, chance.choice(("leader", "follower", "other follower")),
                                  chance.randint(2, 10) / 100 if kind in _SLOW else 0)
                            for kind in chance.sample(_LASTING, chance.choice((0, 1, 1, 2))))
            yield Episode(failure, lasting, _draw_delay(chance))


def plain_episodes(seed: int, failures: list[Fault]) -> Iterator[Episode]:
    chance = random.Random(seed)
    while True:
        for failure in failures:
            yield Episode(failure, (), _draw_delay(chance))


def with_faults_of(setup: Setup, seed: int, episodes: Iterator[Episode]) -> Iterator[Episode]:
    """Adds the faults that belong to the set-up. Forcing one part of it does not change the faults of the others."""
    chance = random.Random(f"faults {seed}")

    def rounds(*choices: T) -> Iterator[T]:
        return (choice for _ in itertools.count() for choice in chance.sample(choices, len(choices)))

    full = Fault("full connection limit")
    for episode, limit, resolver, step in zip(episodes, rounds(full, full, None), rounds(*_RESOLVER_FAULTS, None),
                                              rounds(8, -8, 3600, -3600)):
        first = [limit] if limit and setup.connection_limit else []  # Its waiters must still be able to connect.
        last = [resolver] if resolver and setup.names else []
        yield replace(episode, lasting=(*first, *episode.lasting, *last), clock_step=step * setup.clock_steps)


def _draw_delay(chance: random.Random) -> float:
    """The range is one renewal interval, so that failures strike at every phase of it."""
    return chance.uniform(0.5, 3.8)


def excused_routes(faults: list[tuple[Fault, list[int]]], size: int = 3) -> set[str]:
    """Returns the routes on which these simultaneous faults, each with its nodes, may cost a lock.

    The cluster must work without any minority of its nodes. Slowness, the resolver and the connection limit count for
    nothing, and a restart only if it costs the majority. A short outage of everything must be survived if no node is
    missing besides.
    """
    harmless = _SLOW if any(fault.kind == "closed peer port" for fault, _ in faults) else (*_SLOW, "restart")
    excused = set()
    for route in ROUTES:
        missing: set[int] = set()
        has_outage = False
        for fault, victims in faults:
            if (fault.kind in harmless or (fault.kind == "stalled proxy" and route != "relay")
                    or (fault.kind == "stalled balancer" and not route.startswith("balancer"))):
                continue
            if fault.seconds == SHORT:
                has_outage = True
            else:
                missing |= set(range(size) if fault.kind == "stalled balancer" else victims)
        if len(missing) > (0 if has_outage else size // 2):
            excused.add(route)
    return excused
