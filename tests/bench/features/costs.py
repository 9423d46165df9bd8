"""Measures what the operations of a workload cost."""
import contextlib
import dataclasses
import math
import statistics
import time
from collections.abc import Iterator, Sequence

from features import Workload
from testbed import User

_ROUNDS = 5
_IDLE_AFTER = 1.5  # A new session has then asked for the members, and dialled its spares.


@dataclasses.dataclass(frozen=True)
class Cost:
    """The CPU times are for one unit of the feature. The counts are for one whole operation."""

    operations: float
    client_us: float
    nodes_us: float
    round_trips: float
    commits: float | None  # Observers cause none.
    handshakes: float
    wake_ups: float | None  # of an idle client


@dataclasses.dataclass
class Trial:
    """One input of a cell, and its measurements so far."""

    user: User
    workload: Workload
    rounds: list[Cost] = dataclasses.field(default_factory=list)

    def run_round(self, operations: int) -> None:
        with self.measuring(operations):
            self.workload.run(operations)
            self.user.await_quiet()

    @contextlib.contextmanager
    def measuring(self, operations: float) -> Iterator[None]:
        """Adds a round. Reading the counts costs the nodes CPU time, so it happens outside their clocks."""
        user, workload, cluster = self.user, self.workload, self.user.bed.cluster
        before = cluster.counts()
        wake_ups = -user.wake_ups() if workload.is_idle else 0
        client, nodes = -user.cpu_seconds(), -cluster.cpu_seconds()
        yield
        nodes += cluster.cpu_seconds()
        client += user.cpu_seconds()
        wake_ups += user.wake_ups() if workload.is_idle else 0
        after = cluster.counts()

        round_trips = after.round_trips - before.round_trips
        if workload.observers:
            round_trips -= after.lock_requests - before.lock_requests
        units, calls = operations * workload.items, operations * (workload.observers or 1)
        self.rounds.append(Cost(operations, 1e6 * client / units, 1e6 * nodes / units, round_trips / calls,
                                None if workload.observers else (after.commits - before.commits) / calls,
                                (after.handshakes - before.handshakes) / calls, wake_ups / operations if workload.is_idle else None))

    def median(self) -> Cost:
        columns = zip(*map(dataclasses.astuple, self.rounds))
        cost = Cost(*(None if None in column else statistics.median(column) for column in columns))  # type: ignore[arg-type]
        return dataclasses.replace(cost, operations=sum(each.operations for each in self.rounds))


def measure_idle(trials: Sequence[Trial]) -> None:
    time.sleep(_IDLE_AFTER)
    with contextlib.ExitStack() as stack:
        seconds = trials[0].user.client.ttl / 3  # This includes a renewal.
        for trial in trials:
            stack.enter_context(trial.measuring(seconds))
        time.sleep(seconds)


def timed_rounds(trial: Trial, seconds: float) -> Iterator[None]:
    """Warms up, and then measures for about that long. It yields between the steps, so that several trials can take turns."""
    if trial.user.starts_programs():
        seconds *= 2  # Their CPU time comes in ticks of 10 ms.
    if trial.user.interface.has_jit and not trial.user.is_warm:
        _run_for(3 * seconds, trial.workload)
        trial.user.is_warm = True
    rate = _run_for(seconds / _ROUNDS, trial.workload)
    trial.user.await_quiet()
    for _ in range(min(_ROUNDS, math.ceil(4 * seconds * rate))):
        yield
        trial.run_round(math.ceil(rate * seconds / _ROUNDS))


def _run_for(seconds: float, workload: Workload) -> float:
    """Returns the operations per second."""
    start, done, batch = time.monotonic(), 0, 1
    while True:
        workload.run(batch)
        done += batch
        if (spent := time.monotonic() - start) >= seconds:
            return done / spent
        batch = min(2 * done, math.ceil(done * (seconds - spent) / spent))
