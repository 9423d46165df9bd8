#!/usr/bin/env python3
"""tools/dev/lint on small repositories: it finds what each linter finds, and passes over what has not changed."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
GOOD = "int Twice(int number) {\n  return 2 * number;\n}\n"
# 0 for a null pointer.
BAD = "int* Nothing() {\n  return 0;\n}\n"
NAMED = "int* %s() {\n  return 0;\n}\n"
UNGUARDED = """struct __attribute__((capability("mutex"))) Mutex {};
Mutex mutex;
int count __attribute__((guarded_by(mutex)));
int Count() { return count; }
"""


class Repository:
    """A git repository with tools/dev/lint and a compilation database."""

    def __init__(self, path: str) -> None:
        self.path = Path(path)
        self.git("init", "-q", "-b", "main")
        for name in ("tools/dev/lint", ".clang-tidy"):
            (self.path / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, self.path / name)
        self.write(".gitignore", "build/\n.mypy_cache/\n")
        self.compile("any.cc")
        self.commit(ancient_cc=BAD, ancient_sh="#!/bin/sh\necho $1\n")
        self.git("tag", "FIRST_LINTED")
        self.git("tag", "LAST_PASSED")
        script = (self.path / "tools/dev/lint").read_text()
        self.write("tools/dev/lint", re.sub(r'(?m)^(FIRST_LINTED|LAST_PASSED) = "\w+"', r'\1 = "\1"', script))

    def compile(self, *files: str) -> None:
        """Says in the compilation database that these are compiled, all with the same options."""
        self.write("build/lint/compile_commands.json", json.dumps(
            [{"directory": str(self.path), "command": f"c++ -std=c++20 -Wall -I. -c {file}", "file": file}
             for file in files]))

    def git(self, *words: str) -> None:
        who = ["-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *who, *words], cwd=self.path, check=True, capture_output=True)

    def write(self, name: str, text: str) -> None:
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)

    def commit(self, **files: str) -> None:
        """Writes the files, named with _ for the dot, and commits everything."""
        for name, text in files.items():
            self.write(name.replace("_", "."), text)
        self.git("add", "-A")
        self.git("commit", "-q", "-m", "change")

    def lint(self, *words: str) -> tuple[int, str]:
        result = subprocess.run(["tools/dev/lint", *words], cwd=self.path, text=True, capture_output=True,
                                env=os.environ | {"MYPY_CACHE_DIR": os.devnull})
        return result.returncode, result.stdout + result.stderr


class Lint(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.repository = Repository(directory.name)

    def expect(self, status: int, text: str, *words: str) -> str:
        found, output = self.repository.lint(*words)
        self.assertEqual(found, status, output)
        self.assertIn(text, output)
        return output

    def places(self, output: str) -> list[str]:
        return re.findall(r"(\w+\.\w+:\d+:\d+): error: ", output)

    def test_finds_what_each_linter_finds_in_changed_files_only(self) -> None:
        self.repository.commit(old_cc=BAD, old_sh="#!/bin/sh\necho $1\n")
        self.repository.commit(good_cc=GOOD)
        self.expect(0, "1 checks", "HEAD~1")
        self.repository.commit(new_cc=BAD, new_sh="#!/bin/sh\necho $1\n", unused_py="import os\n",
                               typed_py='number: int = "text"\n')
        output = self.expect(1, "4 with findings", "HEAD~1")
        for heading in ("clang-tidy-14 new.cc", "shellcheck new.sh", "pyflakes3 unused.py", "mypy typed.py"):
            self.assertIn(f"==== {heading}", output)
        self.assertNotIn("old.", output)

    def test_tests_are_linted_but_not_type_checked(self) -> None:
        self.repository.commit(good_cc=GOOD)
        self.repository.write("tests/untyped.py", "import os\ndef helper(argument):\n    return argument\n")
        self.assertIn("==== pyflakes3 tests/untyped.py", self.expect(1, "1 with findings", "HEAD"))
        self.repository.write("tests/bench/untyped.py", "def helper(argument):\n    return argument\n")
        self.assertIn("==== mypy tests/bench/untyped.py", self.expect(1, "2 with findings", "HEAD"))

    def test_by_default_every_change_since_the_recorded_commit_counts(self) -> None:
        self.repository.commit(released_cc=BAD, touched_cc=BAD)
        self.repository.git("tag", "-f", "LAST_PASSED")
        self.repository.commit(touched_cc=BAD + "// Only a comment is new.\n")
        for number in range(50):
            self.repository.commit(notes_txt=str(number))
        self.assertEqual(self.places(self.expect(1, "1 checks")), ["touched.cc:2:10"])
        self.assertCountEqual(self.places(self.expect(1, "2 checks", "--all")), ["released.cc:2:10", "touched.cc:2:10"])

    def test_an_old_file_stays_old_if_it_is_moved_and_changed(self) -> None:
        self.repository.git("mv", "ancient.cc", "moved.cc")
        self.repository.commit()
        self.repository.commit(moved_cc=BAD + GOOD + NAMED % "Long")
        self.expect(0, "0 with findings", "--all")
        self.repository.commit(ancient_cc=BAD + "// Another file with the old name.\n")
        self.expect(1, "==== clang-tidy-14 ancient.cc")

    def test_an_unguarded_access_is_a_finding_in_new_and_old_files(self) -> None:
        self.repository.commit(ancient_cc=BAD + UNGUARDED, new_cc=UNGUARDED)
        output = self.expect(1, "clang-diagnostic-thread-safety")
        self.assertCountEqual(self.places(output), ["ancient.cc:7:22", "new.cc:4:22"], output)

    def test_c_is_checked(self) -> None:
        self.repository.commit(new_c="int First(int a) {\n  if (a);\n    return 1;\n}\n")
        self.expect(1, "bugprone-suspicious-semicolon")

    def test_files_of_one_batch_are_checked_at_once_and_no_others_of_it(self) -> None:
        self.repository.compile("alone.cc", "build/lint/batch_1.cc")
        self.repository.write("build/lint/batch_1.cc", '#include "old.cc"\n#include "one.cc"\n#include "two.cc"\n')
        header = "#pragma once\ninline " + NAMED
        self.repository.commit(old_cc=BAD + NAMED % "Old", old_h=header % "InOldHeader")
        self.repository.commit(one_cc='#include "old.h"\n' + NAMED % "One", two_cc=NAMED % "Two", alone_cc=GOOD)
        output = self.expect(1, "2 checks", "HEAD~1")
        self.assertCountEqual(self.places(output), ["one.cc:3:10", "two.cc:2:10"], output)

    def test_a_header_is_checked_through_a_source_that_includes_it(self) -> None:
        self.repository.compile("another.cc", "user.cc")
        self.repository.commit(another_cc=GOOD, user_cc='#include "shared.h"\n' + BAD)
        self.repository.commit(shared_h="#pragma once\ninline " + NAMED % "Shared",
                               unused_h="inline " + BAD.replace("Nothing", "Unused"))
        output = self.expect(1, "1 checks", "HEAD~1")
        self.assertCountEqual(self.places(output), ["shared.h:3:10", "unused.h:2:10"], output)

    def test_warnings_of_the_compiler_are_findings(self) -> None:
        self.repository.commit(a_cc=GOOD)
        self.repository.commit(a_cc="int Twice(int number) {\n  int unused;\n  return 2 * number;\n}\n")
        self.expect(1, "clang-diagnostic-unused-variable", "HEAD~1")

    def test_a_shallow_clone_is_an_error(self) -> None:
        self.repository.commit(a_cc=GOOD)
        with tempfile.TemporaryDirectory() as clone:
            self.repository.git("clone", "-q", "--depth", "1", f"file://{self.repository.path}", clone)
            self.repository.path = Path(clone)
            self.repository.compile("any.cc")
            self.expect(2, "git fetch --unshallow")


if __name__ == "__main__":
    unittest.main()
