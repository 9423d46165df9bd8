"""The rules that a client can break, and the time limits by which the suite judges it."""
import enum
import math
import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")

TIMEOUT = 40.0  # seconds for anything that must happen, but has no deadline of its own


class Rule(enum.Enum):
    OVERLAP = "overlap"
    TOKEN = "token"
    FALSE_LOSS = "false loss"
    HIDDEN_LOSS = "hidden loss"
    LEFTOVER = "leftover"
    GAVE_UP = "gave up"
    EARLY = "early"
    WARNING = "warning"
    LATE = "late"
    WRONG_RESULT = "wrong result"
    WRONG_CLUSTER = "wrong cluster"
    PROTOCOL = "protocol"


class Violation(Exception):
    """A client broke a rule.

    If the cluster or the machine was unresponsive for more than `tolerance` seconds, a correct client could have
    done the same, and the runner repeats the scenario. By default, no outage excuses the violation.
    """

    def __init__(self, rule: Rule, message: str, tolerance: float = math.inf) -> None:
        super().__init__(f"{rule.value}: {message}")
        self.rule = rule
        self.tolerance = tolerance


class Inconclusive(Exception):
    """The machine was too slow to create the situation that the scenario is about. The runner repeats it."""


def poll(probe: Callable[[], T | None], timeout: float = TIMEOUT) -> T | None:
    """Returns the first true result of `probe`, or None if a call that started after the timeout had none."""
    deadline = time.monotonic() + timeout
    pause = 0.04
    while True:
        is_last = time.monotonic() > deadline
        if result := probe():
            return result
        if is_last:
            return None
        time.sleep(pause)
        pause = min(2 * pause, 0.5)


def sleep_until(moment: float) -> None:
    time.sleep(max(0.0, moment - time.monotonic()))
