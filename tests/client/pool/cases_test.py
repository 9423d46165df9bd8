#!/usr/bin/python3
"""Runs the cases of tests/testdata/pool against the connection pool of one language. README.md describes them."""
import argparse
import string
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "client/python"))

from adapter import Adapter
from commands import Commands

LANGUAGES = ("cpp", "go", "java", "python")
_SEEDS = 8


@dataclass
class Case:
    title: str
    languages: tuple[str, ...] = LANGUAGES
    variants: list[dict[str, str]] = field(default_factory=list)
    lines: list[tuple[str, str]] = field(default_factory=list)  # with their locations


def read_cases(path: Path) -> Iterator[Case]:
    case = None
    for number, line in enumerate(path.read_text().splitlines(), 1):
        word, _, rest = line.partition("#")[0].strip().partition(" ")
        if word == "case":
            yield (case := Case(rest))
        elif word == "only":
            case.languages = tuple(rest.split())
            assert set(case.languages) < set(LANGUAGES), f"{path}:{number}: unknown language"
        elif word == "with":
            case.variants.append(dict(each.replace("+", " ").split("=", 1) for each in rest.split()))
        elif word:
            case.lines.append((f"{path.relative_to(ROOT)}:{number}", f"{word} {rest}"))


def run_case(adapter: Adapter, case: Case, variant: dict[str, str], seed: int) -> str:
    """Returns the failure, or an empty string."""
    commands = Commands(adapter, seed)
    adapter.trace.clear()
    for location, line in case.lines:
        name, *words = string.Template(line).substitute(variant).split()
        keywords = dict(word.split("=") for word in words if "=" in word)
        try:
            getattr(commands, name.replace("-", "_"))(*(word for word in words if "=" not in word),
                                                      **{key.replace("-", "_"): value for key, value in keywords.items()})
        except AssertionError as error:
            return f"{location}: {case.title} (seed {seed}): {name} {' '.join(words)}: {error}"
        except Exception as error:
            error.add_note(f"in {location}")
            raise
    return ""


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--case", default="", metavar="TEXT", help="run only the cases with this in their titles, and trace failures")
    parser.add_argument("--seeds", type=int, default=_SEEDS, help="run each case with so many seeds (default %(default)s)")
    parser.add_argument("language", choices=LANGUAGES)
    parser.add_argument("command", nargs=argparse.REMAINDER, help="the adapter")
    arguments = parser.parse_args()
    cases = [case for path in sorted((ROOT / "tests/testdata/pool").glob("*.txt")) for case in read_cases(path)]
    runs = [(case, variant) for case in cases for variant in case.variants or [{}]
            if arguments.language in case.languages and arguments.case in case.title]
    adapter, failed = Adapter(arguments.command), 0
    for case, variant in runs:
        failures = (run_case(adapter, case, variant, seed) for seed in range(arguments.seeds))
        if failure := next(filter(None, failures), ""):
            failed += 1
            print(*(adapter.trace if arguments.case else ()), failure, sep="\n")
    adapter.close()
    print(f"{len(runs) - failed} passed, {failed} failed")
    return 1 if failed or not runs else 0


if __name__ == "__main__":
    sys.exit(main())
