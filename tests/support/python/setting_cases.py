"""Reads the cases of tests/testdata/setting_cases.txt."""
from pathlib import Path


def setting_cases(*kinds):
    """Returns pairs of a text and its result."""
    lines = (Path(__file__).resolve().parents[2] / "testdata/setting_cases.txt").read_text().splitlines()
    cases = [(row[1][1:-1], row[2]) for row in (line.split(" | ") for line in lines) if row[0] in kinds]
    assert cases
    return cases
