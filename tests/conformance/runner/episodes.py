"""What the random fault test does to a cluster, and which losses each fault excuses. It depends only on the seed."""
import random
from collections.abc import Iterator
from dataclasses import dataclass

# How a client reaches the cluster. On the last two routes, its packets to the nodes' own addresses are dropped.
ROUTES = (
    "direct",  # The endpoints are the nodes.
    "balancer",  # The only endpoint is HAProxy.
    "balancer-only",
    "relay",  # The endpoints are one TCP proxy for each node. Two of them lead to a follower.
)

LONG = 11.0  # seconds; longer than the default TTL, so that a repair cannot save a holder
SHORT = 3.0

# The nodes of a role, counted from the leader.
ROLES = {"leader": (0,), "follower": (1,), "other follower": (2,), "majority": (0, 1), "cluster": (0, 1, 2), "": ()}


@dataclass(frozen=True)
class Setup:
    """How the cluster is deployed. Each field has a flag of its name."""

    tls: bool = False  # mutual TLS and a policy
    round_trip: int = 0  # milliseconds between a node and every other host


@dataclass(frozen=True)
class Fault:
    kind: str
    role: str = ""
    seconds: float = 0  # the duration of a failure, or the delay of a slow link or disk

    def __str__(self) -> str:
        return self.kind + (f" of the {self.role}" if self.role else "") + (f" ({self.seconds:g} s)" if self.seconds else "")


@dataclass(frozen=True)
class Episode:
    """The lasting faults begin. After `delay`, the failure strikes and passes. Then the lasting faults end."""

    failure: Fault
    lasting: tuple[Fault, ...] = ()
    delay: float = 0

    def __str__(self) -> str:
        return " and ".join(map(str, self.lasting)) + ", then " * bool(self.lasting) + str(self.failure)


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


def _draw_delay(chance: random.Random) -> float:
    """The range is one renewal interval, so that failures strike at every phase of it."""
    return chance.uniform(0.5, 3.8)


def excused_routes(faults: list[tuple[Fault, list[int]]]) -> set[str]:
    """Returns the routes on which these simultaneous faults, each with its nodes, may cost a lock.

    The cluster must work without any one node. Slowness counts for nothing, and a restart only if it costs the
    majority. A short outage of everything must be survived if no node is missing besides.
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
                missing |= {0, 1, 2} if fault.kind == "stalled balancer" else set(victims)
        if len(missing) + has_outage > 1:
            excused.add(route)
    return excused
