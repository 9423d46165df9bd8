"""Runs the examples of the previous release's manual against today's programs, libraries and clients.

    examples_test.py [TEST...]      such as Examples.test_go; `.ci/run --full upgrades` builds what it needs, and runs all

LOCKD_PREVIOUS_TREE is the source of that release, with its C library in build/release. Most tests here only start the
release's own tests of its pages, in the tree that mixed_tree.py describes. intended_breaks.toml lists the exceptions.
The operators' pages that need systemd or Kubernetes are left out, and so is the fencing code for MySQL and S3.
"""
import mixed_tree  # Importing `nodes` removes the variable that this module reads.

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from mixed_tree import BREAKS, BUILD, PREVIOUS, ROOT, TREE, run
from nodes import TIMEOUT, ApiCluster, Cluster

PROGRAMS = TREE / "build/release/bin"
PREVIOUS_LIBRARIES = PREVIOUS / "build/release/lib"
# What the fragments of docs/cpp.md take from the text around them.
CPP_CONTEXT = """#include <atomic>
#include <iostream>
#include <mutex>
#include <thread>
#include <lockd/blocking_client.h>
#include <lockd/lockable.h>
#include <lockd/state_callback.h>
using namespace std::chrono_literals;
extern lockd::BlockingClient client;
extern lockd::AcquireResult result;
extern std::atomic<bool> accepts_work;
void Work(lockd::DistributedLock lock);
void Write(uint64_t token);
"""


def setUpModule() -> None:
    mixed_tree.create()
    mixed_tree.apply(BREAKS)


def blocks(page: str, language: str) -> list[str]:
    """Returns the code blocks of a released page that have no marks. There must be one."""
    found = re.findall(rf"(?ms)^```{language}\n(.*?)^```$", (TREE / page).read_text())
    assert found, f"{page} has no block of {language}"
    return found


def build(*targets: str) -> None:
    run("cmake", "--build", "build/programs", "--parallel", str(os.cpu_count()), "--target", *targets)


def released_test(script: str | Path, *arguments: str, **variables: str) -> None:
    output = run(sys.executable, "-B", script, *arguments, LOCKD_BIN=str(PROGRAMS),
                 PYTHONPATH=f"{TREE}/client/python:{TREE}/tests/support/python", **variables)
    assert "OK (skipped=" not in output, output


def names_in_tables(page: Path) -> set[str]:
    """Returns the flags, commands, variables, metrics and statuses of a generated page, without placeholders such as FILE."""
    cells = re.findall(r"(?m)^(.*?(?:` |\d ))\| ", page.read_text())
    return {word for word in re.findall(r"[-\w]+", " ".join(cells)) if not re.fullmatch("[A-Z]+", word)}


class InFolder(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, name: str, text: str) -> Path:
        (self.folder / name).write_text(text)
        return self.folder / name


class Examples(InFolder):
    def assert_locks(self, *command: str | Path) -> None:
        endpoint = Cluster(self, 1, "--segment-bytes=1MiB").endpoints[0]
        self.assertIn("locked with token", run(*command, LOCKD_ENDPOINTS=endpoint))

    # ---- The shell and HTTP

    def test_shell(self) -> None:
        released_test("tests/docs/manual_test.py")
        released_test("tests/tools/lockctl/lease/lease_test.py", "test_a_refused_job_of_the_manual_neither_works_nor_frees_the_lock")

    def test_http(self) -> None:
        released_test("tests/docs/manual_test.py", "docs/http.md")

    def test_operations(self) -> None:
        released_test("tests/docs/load_plans_test.py")
        released_test("tests/docs/move_prefix_test.py", "MovePrefixTest")
        released_test("tests/docs/sizing_test.py", "SizingTest.test_the_command_runs_with_a_load_that_a_busy_machine_carries")

    def test_reference(self) -> None:
        """The test docs/reference compares today's pages with the programs."""
        for name in ("lockd", "lockctl", "lockbench", "variables", "exit-statuses", "metrics"):
            page = f"docs/reference/{name}.md"
            released = names_in_tables(TREE / page)
            self.assertTrue(released, page)
            self.assertEqual(released - names_in_tables(ROOT / page), set(), page)

    # ---- C and C++

    def test_c(self) -> None:
        released_test("tests/client/c/library_test.py", "Manual")

    def test_cpp_guide(self) -> None:
        build("guide_main", "guide_coroutine", "guide_outage_test", "guide_leader")
        released_test("tests/client/programs/guide_test.py", "Guide.test_the_programs_that_end",
                      "Guide.test_the_second_candidate_takes_over")

    def test_cpp_fragments_compile(self) -> None:
        functions = [f"void Fragment{number}() {{\n{text}}}\n" for number, text in enumerate(blocks("docs/cpp.md", "cpp"))]
        source = self.write("fragments.cc", "".join([CPP_CONTEXT, *functions, *blocks("README.md", "cpp")]))
        run("sh", "-c", f"g++ -std=c++20 -fsyntax-only $(pkg-config --cflags lockd) '{source}'",
            PKG_CONFIG_PATH=f"{TREE}/build/installed/lib/pkgconfig")

    def test_cpp_examples(self) -> None:
        """The release's test of these programs is in C++, so only its table is used."""
        build("lockd_examples", "example_lost_lock_test")
        table = re.findall(r'\{"(example_\w+)", "(.*)"\}', (TREE / "tests/e2e/examples_test.cc").read_text())
        self.assertTrue(table)
        cluster = Cluster(self, 3, "--segment-bytes=1MiB")
        for program, output in table:
            self.assertIn(output.replace('\\"', '"'),
                          run(PROGRAMS / program, "--endpoints", ",".join(cluster.endpoints), folder=self.folder))
        run(PROGRAMS / "example_lost_lock_test")
        released_test("tests/client/examples/server_test.py")

    # ---- Python

    def test_python(self) -> None:
        released_test("tests/client/python/process_test.py", "ProcessTest.test_the_programs_of_the_guide", "ProcessTest.test_examples")
        self.assert_locks(sys.executable, "-c", *blocks("client/python/README.md", "python"))

    def test_python_in_frameworks(self) -> None:
        released_test("tests/fencing/django_test.py")
        released_test("tests/client/python/hosts_test.py", "HostsTest.test_the_recipe_that_passes_a_lease_from_a_web_request_to_a_task")

    def test_python_minimal_client(self) -> None:
        run("protoc", f"--python_out={self.folder}", "protocol/lock.proto", folder=PREVIOUS)
        command = [sys.executable, "-B", TREE / "tests/client/examples/simple_client.py", Cluster(self, 1).endpoints[0]]
        output = subprocess.check_output(command, input="acquire a\nrenew\n", text=True, timeout=TIMEOUT,
                                         env=os.environ | {"PYTHONPATH": f"{self.folder}:{TREE}/client/examples/python"})
        self.assertRegex(output, r"^opened\nacquired a \d+\nrenewed True\n$")

    # ---- Go, Java and Node.js

    def test_go(self) -> None:
        cache = {} if os.environ.get("HOME") else {"GOCACHE": f"{ROOT}/build/go/cache"}
        released_test("tests/client/go/manual_test.py", "ManualTest.test_examples", "ManualTest.test_the_examples_of_the_package_run",
                      "ManualTest.test_installation_from_git_and_from_a_module_archive",
                      GOPROXY="off", GOWORK="off", GOFLAGS="-buildvcs=false", GOPATH=f"{ROOT}/build/go/path", **cache)

    def test_java(self) -> None:
        released_test("tests/client/java/programs_test.py", "Programs.test_the_examples_of_the_manual_run",
                      "Packages.test_a_copy_of_the_folder_builds_a_jar_for_a_linked_runtime")
        self.assert_locks("java", "-cp", "build/java/lockd-client.jar", self.write("Main.java", *blocks("client/java/README.md", "java")))

    def test_javascript(self) -> None:
        released_test("tests/client/javascript/package_test.py", "Package.test_the_guide_compiles_strictly_and_runs",
                      "Package.test_the_recipe_for_node_cron")
        [program] = blocks("client/javascript/README.md", "js")
        program = program.replace("127.0.0.1:7423", ApiCluster(self, 1, "--segment-bytes=1MiB").apis[0])
        self.assertIn("locked with token", run("node", "--input-type=module", "-e", program, folder=TREE / "build/js/project"))

    def test_javascript_without_npm(self) -> None:
        """Users copy lockd.mjs. Some take today's file, and others keep the released one."""
        for tree in (TREE, PREVIOUS):
            released_test(tree / "tests/client/javascript/javascript_test.py",
                          "Example.test_results_and_exceptions_pass_through_and_the_lock_is_released")

    # ---- Pages with several languages

    def test_stopping(self) -> None:
        build("guide_stopping")
        released_test("tests/docs/stopping_test.py")

    def test_schedulers(self) -> None:
        released_test("tests/once/schedulers_test.py")

    def test_fencing(self) -> None:
        build("example_fenced_file", "example_fenced_postgres")
        released_test("tests/fencing/page_test.py")


class CBinaries(InFolder):
    """Programs that were built with the release's lockd.h and library run with today's library."""

    def test_the_examples_run(self) -> None:
        # The first folder that has a header or a library wins. The tests load today's library when they run a program.
        for compiler in ("gcc", "g++"):
            script = f'#!/bin/sh\nexec {shutil.which(compiler)} -I"{PREVIOUS}/client/include" -L"{PREVIOUS_LIBRARIES}" "$@"\n'
            self.write(compiler, script).chmod(0o755)
        compilers = {"PATH": f"{self.folder}:{os.environ['PATH']}", "CXX": "g++"}
        released_test("tests/client/c/library_test.py", "Manual.test_the_program_with_pkg_config", "Manual.test_the_fragments",
                      "Manual.test_the_guard_for_cpp17", **compilers)
        released_test("tests/docs/stopping_test.py", "StoppingTest.test_c", **compilers)

    def test_every_function_keeps_its_symbol_and_version(self) -> None:
        released, current = (set(run("nm", "--dynamic", "--defined-only", "--format=just-symbols", folder / "liblockd-c.so")
                                 .replace("@@", "@").split()) for folder in (PREVIOUS_LIBRARIES, BUILD / "lib"))
        self.assertIn("lockd_acquire@lockd_1.0", released)
        self.assertEqual(released - current, set())

    def test_constants_fields_and_signatures_stay(self) -> None:
        header = re.sub("//.*", "", (PREVIOUS / "client/include/lockd/lockd.h").read_text())
        numbers = re.findall(r"\bLOCKD_\w+(?= = | INT64_)", header)
        for body, name in re.findall(r"typedef struct \w+ \{([^}]*)\} (\w+);", header):
            fields = re.findall(r"(\w+);", body)
            numbers += [text for field in fields for text in (f"offsetof({name}, {field})", f"sizeof((({name}*)0)->{field})")]
            if "size" not in fields:  # Only a struct that carries its size may grow.
                numbers.append(f"sizeof({name})")
        self.assertLessEqual({"LOCKD_BUSY", "LOCKD_FOREVER", "offsetof(lockd_client_options, ttl_ms)", "sizeof(lockd_claim)"}, set(numbers))
        # C accepts a second declaration of a function or a type only if it agrees with the first.
        declarations = re.sub(r"(?m)^#.*|LOCKD_MUST_CHECK|extern \"C\" \{|^\}$|(typedef struct \w+|enum) \{[^}]*\}[^;]*;", "", header)
        lines = "".join(f'printf("{number} = %lld\\n", (long long)({number}));\n' for number in numbers)
        source = self.write("main.c", f"#include <stdio.h>\n#include <lockd/lockd.h>\n{declarations}int main(void) {{\n{lines}}}\n")

        def output_with(tree: Path) -> str:
            run("gcc", "-std=c11", f"-I{tree}/client/include", source, "-o", self.folder / "main")
            return run(self.folder / "main")

        self.assertEqual(output_with(ROOT), output_with(PREVIOUS))


class IntendedBreaks(unittest.TestCase):
    def test_the_changelog_has_each_upgrade_step(self) -> None:
        newest = " ".join((ROOT / "CHANGELOG.md").read_text().split("\n## ")[1].split())
        self.assertEqual([entry for entry in BREAKS if not entry.step and not entry.file.startswith("tests/")], [])
        self.assertEqual([entry.step for entry in BREAKS if " ".join(entry.step.split()) not in newest], [])

    def test_each_entry_is_needed(self) -> None:
        self.addCleanup(mixed_tree.apply, BREAKS)
        for entry in BREAKS:
            with self.subTest(entry):
                mixed_tree.apply(other for other in BREAKS if other is not entry)
                result = Examples(entry.test).run()
                self.assertFalse(result.wasSuccessful(), "the test passes without this entry, so remove it")


if __name__ == "__main__":
    unittest.main(verbosity=2)
