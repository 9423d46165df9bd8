#!/usr/bin/python3
"""Budgets for the round trips, commits and TLS handshakes of each feature. They are the same for all interfaces."""
import argparse
import contextlib
import math
import signal
import sys
import time
import unittest
from collections.abc import Callable
from typing import NamedTuple

from interfaces import Interface, parse_arguments

ARGUMENTS = parse_arguments(argparse.ArgumentParser(description=__doc__))

import features  # noqa: E402
from costs import Trial  # noqa: E402
from testbed import DEFAULT_TTL, HOUR, Settings, Testbed  # noqa: E402

NODES = 3


class Budget(NamedTuple):
    round_trips: int
    commits: int
    handshakes: int = 0

    def plus(self, other: "Budget") -> "Budget":
        return Budget(*(own + more for own, more in zip(self, other)))


# For one operation on the small input of the matrix.
BUDGETS = {
    "cycle": Budget(2, 2),
    "cycle-max-hold": Budget(2, 2),
    "mutex": Budget(2, 2),
    "election": Budget(2, 2),
    "once": Budget(6, 6),
    "several-names": Budget(2, 2),
    "shared": Budget(2, 2),
    "contended": Budget(2, 2),
    "semaphore": Budget(2, 2),
    "list": Budget(1, 0),
    "list-shared": Budget(2, 0),
    "watch": Budget(2, 0),
    "watch-shared": Budget(2, 0),
    "view": Budget(3, 0),
    "observe": Budget(4, 0),  # A term has two events, and each may cause a watch and a read.
    "view-change": Budget(2, 0),
    "shards": Budget(192, 192),  # three for each moved shard
}
# Beside so many other locks that a scan of all names would take several requests.
OTHER_LOCKS = 400 * features.NAMES_MAX
CROWDED_BUDGETS = {
    "list-one": Budget(1, 0),
    "watch-one": Budget(2, 0),
    "view-one": Budget(3, 0),
    "jobs": Budget(2, 0),
}

OPERATIONS = 4
ATTEMPTS = 10
# A round may include two strays, such as a late request of the round before. One more for each operation is too many.
STRAYS = 2
TIME_ENTRY_INTERVAL = 0.5  # So often, the leader may commit an entry that only moves the cluster's time.


def allowance(interface: Interface, feature: str) -> Budget:
    """Returns what an interface may need beyond the budget."""
    waits = feature in ("contended", "semaphore")
    if interface.name == "lockctl" and feature != "observe":
        # Each operation is a new process, which asks all endpoints for their cluster, and after a second for the members.
        return Budget(int(waits), 0, NODES)
    if interface.name == "cpp" and feature.startswith(("watch", "view")) and feature != "view-change":
        return Budget(0, 0, 1)  # Watches share a connection, which closes with the last of them.
    if interface.name == "javascript" and waits:
        return Budget(0, 1)  # After a wait, an HTTP caller renews its lease before it works.
    if interface.name == "javascript" and feature == "once":
        return Budget(0, 1)  # The marker has a delay, so its acquire cannot be part of the entry that opens its lease.
    return Budget(0, 0)


class FeatureCosts(unittest.TestCase):
    def test_every_feature_has_a_budget(self) -> None:
        names = {feature.name for scene in features.SCENES for feature in scene.features if not feature.name.startswith("idle")}
        self.assertEqual(names, BUDGETS.keys() | CROWDED_BUDGETS.keys())

    def test_small_inputs(self) -> None:
        self.check_cells(BUDGETS, lambda scene: scene.sizes[0])

    def test_beside_many_locks(self) -> None:
        self.check_cells(CROWDED_BUDGETS, lambda scene: OTHER_LOCKS)

    def check_cells(self, budgets: dict[str, Budget], size_of: Callable[[features.Scene], int]) -> None:
        cells = [(interface, scene, feature) for interface in ARGUMENTS.interfaces for scene in features.select(ARGUMENTS.feature)
                 for feature in scene.features if feature.name in budgets and interface.offers(feature.operation)]
        if not cells:
            return
        with contextlib.closing(Testbed(Settings(ARGUMENTS.shim, NODES, time_limit=60))) as bed:
            for interface, scene, feature in cells:
                # With a long TTL, no renewal adds a commit. But only with the default TTL does an open carry its acquire.
                has_session_per_hold = interface.name in ("javascript", "lockctl")
                with self.subTest(f"{feature.name} in {interface.name}"):
                    bed.start_timer()
                    user = bed.user(interface, DEFAULT_TTL if has_session_per_hold else HOUR)
                    scene.prepare(user, size_of(scene))
                    self.expect_within(Trial(user, feature.start(user, size_of(scene))),
                                       budgets[feature.name].plus(allowance(interface, feature.name)))
                if has_session_per_hold or feature.operation in ("observe", "follow", "shards"):
                    bed.dismiss(interface)  # Its renewals or watches would add to the counts of later cells.

    def expect_within(self, trial: Trial, budget: Budget) -> None:
        """A busy machine adds strays to some rounds, so each count must be within its budget in one of them."""
        lowest = dict.fromkeys(Budget._fields, math.inf)
        for _ in range(ATTEMPTS):
            start = time.monotonic()
            trial.run_round(OPERATIONS)
            counts = {field: getattr(trial.rounds[-1], field) or 0 for field in lowest}
            counts["commits"] -= (time.monotonic() - start) // TIME_ENTRY_INTERVAL / OPERATIONS
            lowest = {field: min(lowest[field], counts[field]) for field in lowest}
            if all(lowest[field] <= limit + STRAYS / OPERATIONS for field, limit in budget._asdict().items()):
                break
        else:
            self.fail(f"one operation needs at least {lowest}, but has {budget}")
        self.assertTrue(any(cost.round_trips for cost in trial.rounds), "the nodes have counted no requests")
        if budget.commits:
            self.assertTrue(any(cost.commits for cost in trial.rounds), "the leader has counted no commits")
        self.assertGreater(trial.user.bed.cluster.counts().handshakes, 0, "the nodes have counted no handshakes")


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    unittest.main(argv=sys.argv[:1])
