"""The rows of the matrix: what one operation is, and what makes its input large."""
import dataclasses
import fnmatch
import sys
from collections.abc import Callable, Sequence

from interfaces import Interface
from runner.verdicts import poll
from testbed import HOUR, Failure, TimeLimit, User

NAMES_MAX = 128  # of one acquire


@dataclasses.dataclass(frozen=True)
class Workload:
    run: Callable[[int], object]  # runs so many operations
    items: int = 1  # The CPU time of an operation is divided by this.
    observers: int = 0  # If set, the helper causes the operations, and the counts are those of one observer.
    is_idle: bool = False


@dataclasses.dataclass(frozen=True)
class Feature:
    name: str
    operation: str  # of the command `load`
    unit: str
    start: Callable[[User, int], Workload]


@dataclasses.dataclass(frozen=True)
class Scene:
    """Features that share their inputs, and the state that `prepare` creates for an input of some size."""

    input: str
    sizes: tuple[int, ...]
    features: Sequence[Feature]
    prepare: Callable[[User, int], object] = lambda user, size: None
    size_max: Callable[[Interface], int] = lambda interface: sys.maxsize
    spoils_cluster: bool = False  # The expiry of one interface's large input would disturb the next interface.


def hold(user: User, names: str, count: int, mode: str = "exclusive", max_hold: int = 0) -> None:
    if count:
        (user if user.interface.offers("hold") else user.bed.helper()).load("hold", names, count, mode, max_hold)


def own_holds(max_hold: int) -> Callable[[User, int], None]:
    return lambda user, size: hold(user, user.prefix + "held/#", size, max_hold=max_hold)


def repeated(operation: str, max_hold: int = 0) -> Callable[[User, int], Workload]:
    return lambda user, size: Workload(user.load(operation, f"{user.prefix}{operation}-{max_hold}", max_hold=max_hold).resume)


def idle(max_hold: int) -> Callable[[User, int], Workload]:
    def start(user: User, size: int) -> Workload:
        repeated("guard", max_hold)(user, size)  # A paused load has its lock.
        return Workload(lambda operations: None, is_idle=True)
    return start


def several_names(user: User, size: int) -> Workload:
    return Workload(user.load("guard", ",".join(f"{user.prefix}{size}-names/{n}" for n in range(size))).resume, size)


def other_readers(user: User, size: int) -> None:
    hold(user, user.prefix + "readers", size, "shared")


def shared_cycle(user: User, size: int) -> Workload:
    return Workload(user.load("guard", user.prefix + "readers", mode="shared").resume)


def hand_overs(user: User, name: str, waiters: int, mode: str) -> Workload:
    load = user.load("guard", name, waiters + 1, mode)
    queued = min(waiters, user.interface.queued_max)
    if not poll(lambda: user.bed.cluster.waiters(name) >= queued, user.bed.time_left()):
        raise TimeLimit(f"only {user.bed.cluster.waiters(name)} of {queued} waiters have queued in time")
    return Workload(load.resume)


def contended(user: User, size: int) -> Workload:
    return hand_overs(user, f"{user.prefix}{size}-waiters", size, "exclusive")


def semaphore(user: User, size: int) -> Workload:
    return hand_overs(user, user.prefix + "semaphore", size, f"permits:1:{size + 1}")


def all_permits_but_one(user: User, size: int) -> None:
    hold(user, user.prefix + "semaphore", size, f"permits:1:{size + 1}")


def new_leaders(user: User, operation: str, name: str, observers: int) -> Workload:
    """Two candidates take turns. Each term lasts until all observers have reported it, so none can skip one."""
    helper = user.bed.helper()
    candidates = hand_overs(helper, name, 1, "exclusive")
    reports = user.load(operation, name, observers)

    def run(terms: int) -> None:
        for _ in range(terms):
            candidates.run(1)
            reports.await_reached()
    return Workload(run, observers, observers)


def observers(user: User, size: int) -> Workload:
    return new_leaders(user, "observe", f"{user.prefix}{size}-observers", size)


def view_change(user: User, size: int) -> Workload:
    return new_leaders(user, "follow", f"viewed-{size}/", 1)


def read(user: User, operation: str, prefix: str, items: int) -> Workload:
    load = user.load(operation, prefix)

    def run(operations: int) -> None:
        if (found := load.resume(operations)) != items:
            raise Failure(f"{operation} has returned {found} items instead of {items}")
    return Workload(run, items)


def read_many(operation: str, mode: str) -> Callable[[User, int], Workload]:
    """Each shared lock has two holders. A watch reports each of them."""
    def start(user: User, size: int) -> Workload:
        events = 2 if (operation, mode) == ("watch", "shared") else 1
        return dataclasses.replace(read(user, operation, f"{mode}-{size}/", events * size), items=size)
    return start


def listed_locks(user: User, size: int) -> None:
    helper = user.bed.helper()
    helper.load("hold", f"exclusive-{size}/#", size)
    for max_hold in 0, HOUR:  # With equal arguments, the second call would do nothing.
        helper.load("hold", f"shared-{size}/#", size, "shared", max_hold)


def read_one(operation: str) -> Callable[[User, int], Workload]:
    return lambda user, size: read(user, operation, "one/", 1)


def other_locks(user: User, size: int) -> None:
    helper = user.bed.helper()
    helper.load("hold", "one/lock")
    user.bed.cluster.ask("once", "job", "--period=1", "--keep=1h", "--", "true")
    helper.load("hold", ",".join(f"others-{size}/#/{n}" for n in range(NAMES_MAX)), size // NAMES_MAX)


def shard_moves(user: User, size: int) -> Workload:
    return Workload(user.load("shards", f"{user.prefix}{size}-shards/", size).resume, size)


def holds_max(interface: Interface) -> int:
    return interface.holds_max if interface.offers("hold") else 0


def workers_max(interface: Interface) -> int:
    return interface.workers_max


SCENES = [
    Scene("other holds of the client", (0, 100_000), [
        Feature("idle", "guard", "second", idle(0)),
        Feature("cycle", "guard", "cycle", repeated("guard")),
        Feature("mutex", "mutex", "cycle", repeated("mutex")),
        Feature("election", "election", "term", repeated("election")),
        Feature("once", "once", "run", repeated("once")),
    ], own_holds(0), holds_max, spoils_cluster=True),
    Scene("other holds of the client, all with a maximum hold time", (0, 100_000), [
        Feature("idle-max-hold", "guard", "second", idle(HOUR)),
        Feature("cycle-max-hold", "guard", "cycle", repeated("guard", HOUR)),
    ], own_holds(HOUR), holds_max, spoils_cluster=True),
    Scene("names", (8, NAMES_MAX), [Feature("several-names", "guard", "name", several_names)]),
    Scene("other readers", (2, 10_000), [Feature("shared", "guard", "cycle", shared_cycle)], other_readers,
          lambda interface: interface.holds_max),
    Scene("waiters", (3, 2000), [Feature("contended", "guard", "hand-over", contended)], size_max=workers_max),
    Scene("waiters, and as many holders", (3, 2000), [Feature("semaphore", "guard", "hand-over", semaphore)], all_permits_but_one,
          lambda interface: min(interface.workers_max, interface.holds_max)),
    Scene("observers", (10, 100), [Feature("observe", "observe", "term and observer", observers)], size_max=workers_max),
    Scene("returned locks", (100, 2000), [
        Feature("list", "list", "lock", read_many("list", "exclusive")),
        Feature("list-shared", "list", "lock", read_many("list", "shared")),
        Feature("watch", "watch", "lock", read_many("watch", "exclusive")),
        Feature("watch-shared", "watch", "lock", read_many("watch", "shared")),
        Feature("view", "view", "lock", read_many("view", "exclusive")),
    ], listed_locks),
    Scene("locks in the view", (100, 20_000), [Feature("view-change", "follow", "change", view_change)],
          lambda user, size: user.bed.helper().load("hold", f"viewed-{size}/#", size)),
    Scene("locks outside the prefix", (NAMES_MAX, 2000 * NAMES_MAX), [
        Feature("list-one", "list", "call", read_one("list")),
        Feature("watch-one", "watch", "call", read_one("watch")),
        Feature("view-one", "view", "call", read_one("view")),
        Feature("jobs", "jobs", "call", read_one("jobs")),
    ], other_locks),
    Scene("shards", (64, 4096), [Feature("shards", "shards", "moved shard", shard_moves)]),
]


def select(patterns: Sequence[str] | None) -> list[Scene]:
    """Returns the scenes with only the features that match. Raises ValueError if a pattern matches none."""
    names = [feature.name for scene in SCENES for feature in scene.features]
    chosen: set[str] = set()
    for pattern in patterns or ["*"]:
        if not (matches := fnmatch.filter(names, pattern)):
            raise ValueError(f"no feature matches {pattern!r}; the features are: {', '.join(names)}")
        chosen.update(matches)
    return [dataclasses.replace(scene, features=features) for scene in SCENES
            if (features := [feature for feature in scene.features if feature.name in chosen])]
