"""The table of ends agrees with the manual, and covers what it claims to."""
import itertools
import unittest
from pathlib import Path

from end_table import CONNECTIONS, DIFFERENCES, EVENTS, STEPS, VARIANTS, WAITS, Cell, allowed, cells, exists, is_delayed

LIVING = [step for step in STEPS if step != "killed"]
ROWS = {"The work ended or failed while the lock was held": (["ends", "fails"], LIVING),
        "The maximum hold time passed": (["max-hold"], STEPS),
        "An outage outlasted the TTL": (["outage"], STEPS),
        "The holder was killed": (["ends", "fails"], ["killed"]),
        "Closing the client interrupted the work": (["closed"], STEPS),
        "An operator revoked the hold": (["revoked"], STEPS),
        "A wait was cancelled, timed out, or ended by closing the client": (WAITS, ["leaves", "closes"])}


class EndTableTest(unittest.TestCase):
    def test_the_manual_shows_the_allowed_results(self):
        section = (Path(__file__).parents[2] / "docs/concepts.md").read_text().split("### How a hold ends")[1].split("\n#")[0]
        rows = [line.strip("| ").split(" | ") for line in section.splitlines() if line.startswith("|")][2:]
        self.assertEqual([row[0] for row in rows], list(ROWS))
        for what, told, *delays in rows:
            events, steps = ROWS[what]
            previous = "revoked" if told == "the same as before" else told.strip("`")
            for option, delay in zip(("lock-delay", "at-least"), delays, strict=True):
                for rest in itertools.product(events, CONNECTIONS, steps):
                    cell = Cell("guard", option, *rest)
                    self.assertEqual(allowed(cell).previous, {previous}, cell)
                    self.assertEqual("yes" if is_delayed(cell, previous) else "no", delay, cell)

    def test_every_pair_of_values_has_a_cell(self):
        def pairs(some):
            return {pair for cell in some for pair in itertools.combinations(cell, 2)}

        possible = [cell for variant, *rest in itertools.product(VARIANTS, EVENTS, CONNECTIONS, STEPS)
                    if exists(cell := Cell(*variant, *rest))]
        self.assertEqual(pairs(possible) - pairs(cells()), set())
        self.assertLessEqual({cell for cell in possible if cell[:2] == ("guard", "lock-delay")}, set(cells()))

    def test_each_difference_changes_a_cell(self):
        for it in DIFFERENCES:
            self.assertTrue(any(it.applies(cell) and it.change(allowed(cell)) != allowed(cell) for cell in cells()), it.reason)


unittest.main()
