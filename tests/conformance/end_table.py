"""The table of how a hold ends: its cells, and the results that each allows. scenarios/ends.py runs the cells."""
import itertools
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import NamedTuple

WAITS = ("cancelled", "timed-out", "wait-closed")  # behind a revoked holder. The last is ended by closing the client.
LOSSES = ("max-hold", "revoked", "outage", "closed")  # The last means that another thread closes the client.
EVENTS = ("ends", "fails", *LOSSES, *WAITS)
CONNECTIONS = ("healthy", "stalled", "replaced", "down")
STEPS = ("leaves", "lingers", "closes", "exits", "killed")
# The forms, with each option that some interface offers for them. The first is tried in every combination.
VARIANTS = (("guard", "lock-delay"), ("guard", "plain"), ("guard", "at-least"), ("mutex", "plain"), ("election", "plain"),
            ("election", "lock-delay"), ("once", "plain"), ("once", "lock-delay"), ("handed-on", "plain"),
            ("handed-on", "lock-delay"), ("pair", "lock-delay"))


class Cell(NamedTuple):
    form: str
    option: str
    event: str
    connection: str  # at the moment of the step
    step: str  # The program is killed inside its guard. It closes its client, or exits, right after leaving the guard.

    def __str__(self) -> str:
        return "/".join(self)


@dataclass(frozen=True)
class Allowed:
    previous: set[str]  # what the next holder is told
    is_told: bool  # The program gets the loss signal, and its guard reports the loss.
    is_kept: bool  # The lock stays held while the program lingers in its guard.
    is_prompt: bool  # The hold ends when the cluster is reachable, without waiting for the TTL.
    jobs: set[str]  # the state in `lockctl jobs`, for the form "once"


def allowed(cell: Cell) -> Allowed:
    """Returns the results that every interface must give."""
    event, is_killed, is_healthy = cell.event, cell.step == "killed", cell.connection == "healthy"
    is_gone = cell.step in ("closes", "exits", "killed")
    previous = {{"max-hold": "max_hold", "revoked": "revoked", "outage": "expired", "closed": "expired"}.get(event, "released")}
    is_prompt = event == "max-hold" or not (is_killed or (is_gone and event == "outage"))
    jobs = {"missing" if is_killed or event in (*WAITS, "closed") else "done" if event == "ends" else "failed"}
    if event in WAITS:
        previous = {"revoked"}
        is_prompt = is_healthy or cell.step not in ("exits", "killed")
        if not is_prompt:  # The waiter has died unnoticed, and may get the lock.
            previous.add("expired")
    elif is_killed and event not in LOSSES:
        previous = {"expired"}
    elif event == "outage":  # The marker of the failure needs a session.
        jobs.add("missing")
    is_kept = event != "max-hold" and (event, cell.connection) != ("outage", "stalled")
    return Allowed(previous, event in LOSSES, is_kept, is_prompt, jobs)


def is_delayed(cell: Cell, previous: str) -> bool:
    """Returns whether the cell's delay must apply, given what the next holder is told."""
    if previous == "released":
        return cell.option == "at-least" and cell.event not in WAITS
    return cell.option != "plain" and previous != "revoked"


class Difference(NamedTuple):
    interfaces: tuple[str, ...]  # as adapters/lib.sh names them
    applies: Callable[[Cell], bool]
    change: Callable[[Allowed], Allowed]
    reason: str


def _or_expiry(it: Allowed) -> Allowed:
    return replace(it, previous=it.previous if it.is_told else it.previous | {"expired"}, is_prompt=False)


DIFFERENCES = [
    Difference(("cpp", "blocking", "c"),
               lambda cell: (cell.step in ("closes", "exits") or cell.event == "wait-closed") and cell.connection != "healthy",
               _or_expiry, "A lock's destructor does not wait for the cluster's reply, and a client's waits only briefly."),
    Difference(("cpp", "blocking", "c"), lambda cell: cell.event == "closed", lambda it: replace(it, is_prompt=False),
               "Closing destroys the client, so nothing is left to give the session back."),
    Difference(("async",), lambda cell: cell.step == "exits" or cell.event == "outage", _or_expiry,
               "It sends requests only while the program's io_context runs, and does not keep that running for a lost session."),
    Difference(("lockctl",), lambda cell: cell.event in LOSSES,
               lambda it: replace(it, is_kept=False, jobs=it.jobs | {"failed"}),
               "It kills its job after a loss, so the job cannot linger."),
    Difference(("lockctl",), lambda cell: cell.event == "outage", lambda it: replace(it, is_prompt=False),
               "It exits after a loss, so it cannot give its session back."),
    Difference(("lockctl",), lambda cell: cell.event == "outage" and cell.option != "lock-delay",
               lambda it: replace(it, previous=it.previous | {"unknown"}),
               "It stops its job before the deadline. Without a lock-delay, it then closes the session as cut off."),
    Difference(("lease-file",), lambda cell: cell.event in ("outage", "max-hold") and cell.step != "killed",
               lambda it: replace(it, previous=it.previous | {"released"}),
               "`lockctl release` cannot know that its script has counted the lease as lost."),
    Difference(("http",), lambda cell: cell.event == "max-hold" and cell.step != "killed",
               lambda it: replace(it, previous=it.previous | {"expired"}),
               "A caller that reports a loss does not name its cause."),
]


def allowed_in(interface: str, cell: Cell) -> Allowed:
    result = allowed(cell)
    for difference in DIFFERENCES:
        if interface in difference.interfaces and difference.applies(cell):
            result = difference.change(result)
    return result


def exists(cell: Cell) -> bool:
    """A wait has no guard to linger in, a client closes once, a mutex has no maximum hold, and a campaign has no limit."""
    if cell.form == "pair":  # The second guard stays open after the first has ended.
        return cell.event in LOSSES and cell.step == "leaves"
    if cell.event in WAITS and (cell.form == "handed-on" or (cell.event == "wait-closed" and cell.step != "leaves")):
        return False
    return not ((cell.event in WAITS and cell.step == "lingers") or (cell.event, cell.step) == ("closed", "closes")
                or (cell.form, cell.event) in (("mutex", "max-hold"), ("election", "timed-out")))


# The cells of the default job. Each is the simplest one that needs a particular rule of some client.
SAMPLE = [Cell(*name.split("/")) for name in """
    pair/lock-delay/max-hold/healthy/leaves    pair/lock-delay/outage/down/leaves        guard/lock-delay/max-hold/healthy/closes
    guard/lock-delay/max-hold/healthy/leaves   guard/lock-delay/max-hold/down/closes     guard/plain/max-hold/down/leaves
    once/lock-delay/max-hold/healthy/leaves    guard/lock-delay/outage/down/leaves       election/plain/outage/healthy/lingers
    guard/lock-delay/outage/stalled/leaves     handed-on/lock-delay/closed/healthy/leaves
    guard/lock-delay/ends/healthy/killed       guard/lock-delay/closed/healthy/exits     guard/lock-delay/revoked/healthy/exits
    guard/lock-delay/revoked/healthy/lingers   guard/lock-delay/wait-closed/stalled/leaves
    mutex/plain/revoked/healthy/lingers        guard/lock-delay/cancelled/healthy/exits  guard/at-least/cancelled/stalled/closes
    once/plain/interrupted/healthy/leaves      once/plain/ends/replaced/closes           guard/at-least/fails/stalled/leaves
""".split()]


def cells() -> list[Cell]:
    """Returns every combination for the first variant. Each other one meets every event, connection and step."""
    chosen = dict.fromkeys(SAMPLE)
    for number, variant in enumerate(VARIANTS):
        combinations = itertools.product(STEPS, CONNECTIONS, EVENTS)
        candidates = [cell for rest in combinations if exists(cell := Cell(*variant, *reversed(rest)))]
        if number == 0:
            chosen.update(dict.fromkeys(candidates))
        missing = {value for cell in candidates for value in cell}.difference(*(cell for cell in chosen if cell[:2] == variant))
        start = number * len(candidates) // len(VARIANTS) + number  # The variants get different combinations.
        candidates = candidates[start:] + candidates[:start]
        while missing:
            best = max(candidates, key=lambda cell: len(missing & _covered_by(cell)))
            chosen[best] = None
            missing -= _covered_by(best)
    return list(chosen)


def _covered_by(cell: Cell) -> set[str]:
    """Some interfaces skip these events, so their cells do not count for a connection or a step."""
    is_skipped = cell.event in ("closed", "wait-closed") or (cell.form, cell.event) == ("election", "max-hold")
    return {cell.event} if is_skipped else set(cell)
