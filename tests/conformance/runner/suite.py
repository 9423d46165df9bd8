"""Runs scenarios side by side, and collects their results."""
import enum
import threading
import time
import traceback
import unittest
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from .adapter import Adapter
from .clusters import Cluster
from .scenario import ClusterFactory, Group, Run, Scenario
from .verdicts import Inconclusive, Rule, Violation, poll

_ATTEMPTS = 3
_START_INTERVAL = 0.4  # For each adapter, but a second at least. Spreads the CPU time of starting processes.
_START_DELAY_MAX = 10.0  # on a busy machine; other programs may be the cause
_PROBE_TIME = 0.03  # CPU seconds


class Status(enum.Enum):
    PASSED = "passed"
    FAILED = "FAILED"
    INCONCLUSIVE = "INCONCLUSIVE"
    NOT_APPLICABLE = "not applicable"


@dataclass(frozen=True)
class Result:
    scenario: str
    adapter: str
    status: Status
    detail: str = ""
    rule: Rule | None = None

    def __str__(self) -> str:
        return f"{self.scenario} [{self.adapter}]: {self.status.value}" + (f": {self.detail}" if self.detail else "")


@dataclass(frozen=True)
class Job:
    """A scenario, the adapters to test with it, and the adapters that play their rivals."""

    scenario: Scenario
    subjects: Sequence[str]
    rivals: Sequence[str]


class Suite:
    """Owns the adapter processes and the shared clusters. `scope.doCleanups()` stops them."""

    def __init__(self, scope: unittest.TestCase, commands: Mapping[str, Sequence[str]]) -> None:
        self._scope = scope
        self._mutex = threading.Lock()
        self._clusters: dict[ClusterFactory, Cluster] = {}
        self.adapters = {name: _start_adapter(scope, name, command) for name, command in commands.items()}

    def run(self, jobs: Sequence[Job], start_interval: float = _START_INTERVAL, running_max: int = 0) -> list[Result]:
        with ThreadPoolExecutor(running_max or len(jobs)) as threads:
            futures = []
            for job in jobs:
                poll(_has_idle_processor, _START_DELAY_MAX)
                futures.append(threads.submit(self._run_job, job))
                time.sleep(max(1.0, start_interval * len(job.subjects)))
        return [result for future in futures for result in future.result()]

    def _run_job(self, job: Job) -> list[Result]:
        results = {name: Result(job.scenario.name, name, Status.NOT_APPLICABLE, f"lacks {', '.join(sorted(lacks))}")
                   for name in job.subjects if (lacks := job.scenario.needs & self.adapters[name].unsupported)}
        pending = [name for name in job.subjects if name not in results]
        for attempt in range(_ATTEMPTS):
            if not pending:
                break
            if attempt > 0:
                poll(_has_idle_processor)
            results.update(zip(pending, self._attempt(job, pending)))
            pending = [name for name in pending if results[name].status is Status.INCONCLUSIVE]
            for name in pending:
                print(results[name], flush=True)
        return [results[name] for name in job.subjects]

    def _attempt(self, job: Job, subjects: Sequence[str]) -> list[Result]:
        scope = unittest.TestCase()
        try:
            factory = job.scenario.cluster
            cluster = factory(scope) if job.scenario.own_cluster else self._shared(factory)
            group = Group(cluster, len(subjects), scope)
            with ThreadPoolExecutor(len(subjects)) as threads:
                return list(threads.map(lambda name: self._run_subject(job, group, name), subjects))
        finally:
            scope.doCleanups()

    def _shared(self, factory: ClusterFactory) -> Cluster:
        with self._mutex:
            if factory not in self._clusters:
                self._clusters[factory] = factory(self._scope)
            return self._clusters[factory]

    def _rivals(self, job: Job, subject: str) -> list[Adapter]:
        """Returns the rivals, starting after the subject, so that each adapter is the first rival of another."""
        names = list(job.rivals)
        start = names.index(subject) + 1 if subject in names else 0
        adapters = [self.adapters[name] for name in names[start:] + names[:start]]
        return [adapter for adapter in adapters if "tls" not in job.scenario.needs & adapter.unsupported]

    def _run_subject(self, job: Job, group: Group, name: str) -> Result:
        scope = unittest.TestCase()
        run = Run(group, self.adapters[name], self._rivals(job, name), scope, job.scenario.has_balancer)
        started = time.monotonic()
        try:
            if job.scenario.own_process:
                run.subject = _start_adapter(scope, name, run.subject.command)
            job.scenario.function(run)
            for client in run.clients:
                client.close()
            return Result(job.scenario.name, name, Status.PASSED, f"{time.monotonic() - started:.1f} s")
        except Inconclusive as reason:
            return Result(job.scenario.name, name, Status.INCONCLUSIVE, str(reason))
        except Violation as violation:
            outage = group.cluster.longest_outage(started)
            status = Status.INCONCLUSIVE if outage > violation.tolerance else Status.FAILED
            return Result(job.scenario.name, name, status,
                          f"{violation} ({_location(violation)}; longest outage {outage:.1f} s)", violation.rule)
        except Exception:
            return Result(job.scenario.name, name, Status.FAILED, f"error in the runner\n{traceback.format_exc()}")
        finally:
            for client in run.clients:
                for request in client.requests:
                    request.abandon()
            group.leave()
            scope.doCleanups()


def _has_idle_processor() -> bool:
    """Returns whether a busy loop gets at least half a processor. Programs of lower priority do not prevent that."""
    deadline, enough = time.monotonic() + 2 * _PROBE_TIME, time.thread_time() + _PROBE_TIME
    while time.monotonic() < deadline:
        if time.thread_time() >= enough:
            return True
    return False


def _start_adapter(scope: unittest.TestCase, name: str, command: Sequence[str]) -> Adapter:
    adapter = Adapter(name, command)
    scope.addCleanup(adapter.stop)
    return adapter


def _location(violation: Violation) -> str:
    """Returns the innermost line of a scenario that led to the violation."""
    frames = [frame for frame in traceback.extract_tb(violation.__traceback__) if "/scenarios/" in frame.filename]
    return f"{frames[-1].filename.rpartition('/')[2]}:{frames[-1].lineno}" if frames else "outside the scenario"
