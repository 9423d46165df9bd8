"""`tools/test FOLDER` and the check of its table, on a tiny project with the real build functions."""
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
TABLE = """
## From a folder to its tests

| `server/a` | [server/a/](server/a), [script](e2e/script_test.py) |
| `server/b` | [server/b/](server/b) |
| `client/other` | `sh client/other/suite` |
| `tools`, `tools/cmake`, `tools/dev` | `true` |
"""
PROJECT = {
    "CMakeLists.txt": """cmake_minimum_required(VERSION 3.25)
        project(tiny CXX)
        list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/tools/cmake)
        include(LockdBuild)
        enable_testing()
        foreach(program lockd lockctl lockbench wal_dump)
          lockd_program(${program} SOURCES server/b/main.cc)
        endforeach()
        lockd_library(parts SOURCES server/a/one.cc server/a/two.cc server/b/three.cc server/b/four.cc)
        lockd_test(parts_test LABEL unit EXTRA SOURCES tests/server/a/a_test.cc tests/server/b/b_test.cc DEPS parts)
        set(test_group scripts)
        lockd_python_test(tests/e2e/script e2e-slow USES wal_dump)
        lockd_script_test(quick unit true)""",
    ".gitignore": "/build/",
    "CONTRIBUTING.md": "\n### Which jobs to run\n| `server` | `long` |\n| `server/a/one.cc`, `client` | `long`, `wide` |\n| `tools` | `no` |",
    "client/other/suite": "test -x $LOCKD_BIN/lockd",
    "server/a/one.cc": "int One() { return 1; }",
    "server/a/two.cc": "",
    "server/b/three.cc": "",
    "server/b/four.cc": "",
    "server/b/main.cc": "int main() {}",
    "tests/README.md": TABLE,
    "tests/e2e/script_test.py": "import os; os.stat(os.environ['LOCKD_BIN'] + '/wal_dump')",
    "tests/server/a/a_test.cc": "#include <gtest/gtest.h>\nint One();\nTEST(A, IsOne) { EXPECT_EQ(One(), 1); }",
    "tests/server/b/b_test.cc": "#include <gtest/gtest.h>\nTEST(B, Fails) { FAIL(); }",
    "tools/install_packages": "#!/bin/sh",
}


class TinyProject(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "tools/cmake", self.folder / "tools/cmake")
        for name in "CMakePresets.json", "tools/lib.sh", "tools/test", "tools/dev/test_table.py":
            self.write(name, (ROOT / name).read_text())
        for name, text in PROJECT.items():
            self.write(name, text)

    def write(self, name, text):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text + "\n")
        path.chmod(0o755)

    def expect(self, command, status, end):
        done = subprocess.run(command, shell=True, cwd=self.folder, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env=os.environ | {"FAILED_TESTS_LOG": os.devnull})
        self.assertEqual((done.returncode, done.stdout.rstrip().endswith(end)), (status, True), done.stdout)
        return done.stdout

    def test_a_folder_runs_its_row_and_compiles_only_what_has_changed(self):
        self.write("tests/server/a/new_test.py", "")
        self.expect("tools/test server/a/", 0, "declares it: tests/server/a/new_test.py\nNot run: .ci/run --full long wide\n2 passed, 0 failed")
        self.write("server/a/one.cc", "int One() { return 2; }")
        output = self.expect("cd server/a && ../../tools/test one.cc", 1, "1 passed, 1 failed")
        self.assertEqual(re.findall(r"Building CXX object .*/(\S+)", output), ["one.cc.o"])
        self.expect("tools/test tests/server client", 1, "2 passed, 2 failed")
        self.expect("tools/test tests/e2e/script_test.py", 0, "1 passed, 0 failed")
        self.write("client/other/suite", "false")
        self.expect("tools/test client/other", 1, "0 passed, 1 failed")
        self.write("server/a/two.cc", "does not compile")
        self.expect("tools/test server/a", 1, "0 passed, 1 failed")

    def test_the_fast_set_names_what_it_left_out(self):
        self.assertIn("groups:\n  parts_test scripts\n", self.expect("tools/test", 0, "1 passed, 0 failed"))

    def test_an_unknown_path_is_refused_before_the_build(self):
        for path in "server/c", "CMakeLists.txt", "tests/README.md", "tests/e2e", "/", "server/a --all":
            self.expect(f"tools/test {path}", 2, "a file in it, or a test file")
        self.assertFalse((self.folder / "build").exists())

    def test_the_check_finds_each_kind_of_gap(self):
        self.expect("git init -q && tools/dev/test_table.py check", 0, "")
        self.write("server/a/new/file.go", "")
        self.write("tests/e2e/new_test.py", "")
        self.write("tests/server/a/new_test.py", "")
        self.write("tests/README.md", TABLE + "| `server/gone` | |")
        self.assertEqual(self.expect("tools/dev/test_table.py check", 1, "").replace("tests/README.md: ", "").splitlines(), [
            "the folder server/a/new has no row", "server/gone has a row, but no files", "the row of server/gone names no test",
            "no row leads to tests/e2e/new_test.py", "no CMakeLists.txt or script runs tests/server/a/new_test.py"])


if __name__ == "__main__":
    unittest.main()
