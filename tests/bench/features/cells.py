"""Runs the cells of a scene. Each input has its own cluster, and the inputs take turns, so that noise affects them alike."""
import contextlib
import dataclasses
from collections.abc import Iterator, Sequence

from costs import Cost, Trial, measure_idle, timed_rounds
from features import Feature, Scene
from interfaces import Interface
from runner.verdicts import Violation
from testbed import Failure, Settings, Testbed, TimeLimit

RATIO_MAX = 2
# A ratio between these two gets further measurements, because a busy machine can cause it.
_NOISE_MAX = 6
_MEASUREMENTS_MAX = 3
_PREPARATION_TIME_LIMITS = 4


@dataclasses.dataclass
class Result:
    size: int
    cost: Cost | None = None
    error: str = ""
    is_timed_out: bool = False


@dataclasses.dataclass(frozen=True)
class Cell:
    feature: Feature
    interface: str
    results: list[Result]  # one for each input that the interface can have


class _Input:
    """One size of a scene, for one interface. After a failure, the next feature gets a new client."""

    def __init__(self, bed: Testbed, scene: Scene, interface: Interface, size: int) -> None:
        self._bed, self._scene, self._interface, self._size = bed, scene, interface, size
        self._is_prepared = False
        self._may_prepare = True  # until that has failed
        self.result = Result(size)

    def start(self, feature: Feature) -> Trial | None:
        if not self._is_prepared and self._may_prepare:
            with self.recording_failure(_PREPARATION_TIME_LIMITS, "while preparing the input: "):
                self._scene.prepare(self._bed.user(self._interface), self._size)
                self._is_prepared = True
            self._may_prepare = self._is_prepared
        if self._is_prepared:
            self.result = Result(self._size)
            with self.recording_failure():
                user = self._bed.user(self._interface)
                return Trial(user, feature.start(user, self._size))
        return None

    @contextlib.contextmanager
    def recording_failure(self, time_limits: int = 1, stage: str = "") -> Iterator[None]:
        self._bed.start_timer(time_limits)
        try:
            yield
        except (Failure, Violation, OSError) as error:
            self._bed.dismiss(self._interface)  # Its load may still run.
            self._is_prepared = False
            self.result = Result(self._size, error=f"{stage}{error}", is_timed_out=isinstance(error, TimeLimit))


def run_scene(scene: Scene, interfaces: Sequence[Interface], settings: Settings, seconds: float) -> Iterator[Cell]:
    """Yields a cell for each feature of each interface that offers it."""
    beds: dict[int, Testbed] = {}
    try:
        for interface in interfaces:
            if not (features := [feature for feature in scene.features if interface.offers(feature.operation)]):
                continue
            inputs = []
            for index, size in enumerate(sorted({min(size, scene.size_max(interface)) for size in scene.sizes})):
                beds[index] = beds.get(index) or Testbed(settings)
                inputs.append(_Input(beds[index], scene, interface, size))
            for feature in features:
                _run_cell(feature, inputs, seconds)
                yield Cell(feature, interface.name, [each.result for each in inputs])
            for bed in beds.values():
                bed.dismiss(interface)
            if scene.spoils_cluster and 1 in beds:
                beds.pop(1).close()
    finally:
        for bed in beds.values():
            bed.close()


def _run_cell(feature: Feature, inputs: Sequence[_Input], seconds: float) -> None:
    trials = {each: trial for each in inputs if (trial := each.start(feature))}
    if any(trial.workload.is_idle for trial in trials.values()):
        measure_idle(list(trials.values()))
    else:
        for _ in range(_MEASUREMENTS_MAX):
            _take_turns({each: timed_rounds(trial, seconds) for each, trial in trials.items()})
            trials = {each: trial for each, trial in trials.items() if not each.result.error}
            if not _may_be_noise([trial.median() for trial in trials.values()]):
                break
    for each, trial in trials.items():
        each.result.cost = trial.median()


def _take_turns(turns: dict[_Input, Iterator[None]]) -> None:
    while turns:
        for each, rounds in list(turns.items()):
            with each.recording_failure():
                if next(rounds, True) is None:
                    continue
            del turns[each]


def _may_be_noise(costs: Sequence[Cost]) -> bool:
    if len(costs) < 2:
        return False
    small, large = costs
    ratio = max(large.client_us / max(small.client_us, 1e-3), large.nodes_us / small.nodes_us)
    return RATIO_MAX < ratio < _NOISE_MAX
