#!/usr/bin/env python3
"""Reads the table of tests/README.md, which leads from each folder of the product to its tests.

    tools/dev/test_table.py check              reports folders and tests that the table lacks
    tools/dev/test_table.py files PATH...      prints the sources and the test files for `tools/test PATH...`
    tools/dev/test_table.py commands PATH...   prints the commands for the tests that ctest does not run
    tools/dev/test_table.py jobs PATH...       prints the CI jobs that the table of CONTRIBUTING.md has for these paths
"""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
PAGE = Path("tests/README.md")
JOBS_PAGE = Path("CONTRIBUTING.md")
CODE = re.compile("`([^`]+)`")
PRODUCT = ("protocol", "consensus", "server", "client", "tools")
# Each test in these folders belongs to a row.
FILED_BY_SUBJECT = tuple(f"tests/{name}/" for name in (*PRODUCT, "e2e"))


class Row(NamedTuple):
    folders: list[Path]
    tests: list[Path]
    commands: list[str]


def is_test(path: Path) -> bool:
    return path.name.endswith(("_test.cc", "_test.py"))


def files_in(path: Path) -> list[Path]:
    """Returns the file itself, or the files of a folder without those of its subfolders."""
    return sorted(filter(Path.is_file, path.iterdir())) if path.is_dir() else [path]


def tests_in(folder: Path) -> list[Path]:
    return list(filter(is_test, files_in(folder)))


def read_rows() -> Iterator[Row]:
    section = PAGE.read_text().partition("\n## From a folder to its tests\n")[2].partition("\n## ")[0]
    for folders, tests in re.findall(r"(?m)^\| *(`[^|]*)\|([^|]*)\|", section):
        links = [Path(os.path.normpath(PAGE.parent / link)) for link in re.findall(r"\]\(([^)]+)\)", tests)]
        files = [file for link in links for file in (tests_in(link) if link.is_dir() else [link])]
        yield Row([Path(name) for name in CODE.findall(folders)], files, CODE.findall(tests))


def read_jobs() -> Iterator[tuple[Path, list[str]]]:
    """Yields each path in the table of jobs, with the jobs of its row."""
    section = JOBS_PAGE.read_text().partition("\n### Which jobs to run\n")[2].partition("\n#")[0]
    for paths, jobs in re.findall(r"(?m)^\|([^|]*)\|([^|]*)\|", section):
        yield from ((Path(path), CODE.findall(jobs)) for path in CODE.findall(paths))


def jobs_for(path: Path) -> list[str]:
    """The path may have been deleted. A folder also gets the jobs of its contents."""
    return [job for listed, jobs in read_jobs() if path.is_relative_to(listed) or listed.is_relative_to(path) for job in jobs]


def rows_for(path: Path) -> list[Row]:
    """Returns the rows of a folder and its subfolders, or of a file's folder. A test file gets a row of its own."""
    if not path.exists() or path == Path("tests"):
        return []
    if path.is_relative_to("tests"):
        mirrored = path.relative_to("tests")
        if not is_test(path):
            return rows_for(mirrored) if path.is_dir() else []
        return [row for row in read_rows() if mirrored.parent in row.folders and not row.tests] or [Row([], [path], [])]
    if path.is_file():
        return [row for row in read_rows() if path.parent in row.folders]
    return [row for row in read_rows() if any(folder.is_relative_to(path) for folder in row.folders)]


def problems() -> Iterator[str]:
    listing = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], text=True)
    files = [Path(name) for name in listing.split("\0") if Path(name).is_file()]
    rows = list(read_rows())
    present = {file.parent for file in files if file.parts[0] in PRODUCT}
    listed = {folder for row in rows for folder in row.folders}
    yield from (f"the folder {folder} has no row" for folder in sorted(present - listed))
    yield from (f"{folder} has a row, but no files" for folder in sorted(listed - present))
    yield from (f"the row of {row.folders[0]} names no test" for row in rows if not row.tests and not row.commands)
    # The command of a row runs the tests in the folder that mirrors it.
    reached = {*(test for row in rows for test in row.tests),
               *(test for row in rows if row.commands for test in tests_in("tests" / row.folders[0]))}
    for file in files:
        if is_test(file) and str(file).startswith(FILED_BY_SUBJECT) and file not in reached:
            yield f"no row leads to {file}"
    # tidy.py has this rule for C++.
    declared = {Path(os.path.normpath(file.parent / f"{name}_test.py")) for file in files if file.name == "CMakeLists.txt"
                for name in re.findall(r"lockd_python_test\((\S+)", file.read_text())}
    runners = "".join(file.read_text() for file in files if file.name in ("CMakeLists.txt", "run") or file.suffix == ".sh")
    for file in sorted(reached.intersection(files) - declared):
        if file.suffix == ".py" and str(file) not in runners:
            yield f"no CMakeLists.txt or script runs {file}"


def answer(question: str, row: Row) -> list[str]:
    if question == "files":
        return [str(file) for path in row.folders + row.tests for file in files_in(path)]
    return row.commands


def main(question: str = "", *names: str) -> int:
    # A path counts from the caller's folder, or else from the root.
    paths = [Path(os.path.relpath(Path(name).resolve() if Path(name).exists() else ROOT / name, ROOT)) for name in names]
    os.chdir(ROOT)
    if question == "check":
        found = [f"{PAGE}: {problem}\n" for problem in problems()]
        sys.stdout.writelines(found)
        return 1 if found else 0
    if question == "jobs":
        sys.stdout.writelines(f"{job}\n" for job in dict.fromkeys(job for path in paths if path.parts for job in jobs_for(path)))
        return 0
    if question not in ("files", "commands"):
        print(__doc__, file=sys.stderr)
        return 2
    lines: list[str] = []
    for name, path in zip(names, paths):
        if not name or not (rows := rows_for(path)):
            print(f"no tests are known for '{name}'; name a folder of the table in {PAGE}, a file in it, or a test file", file=sys.stderr)
            return 2
        lines += [line for row in rows for line in answer(question, row)]
    sys.stdout.writelines(f"{line}\n" for line in dict.fromkeys(lines))
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
