"""Sends TERM to the programs of docs/stopping.md, while they wait for their lock and while they hold it.

It needs the release build, the jar of client/java/build.sh, Go and Node.js.
"""
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from nodes import BIN, TIMEOUT, ApiCluster, eventually

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/once"))
from recipes import JAVA, build_go

PROGRAMS = dict(re.findall(r"(?ms)^```(\w+)[^\n]*\n(.*?)^```$", (ROOT / "docs/stopping.md").read_text()))
KILLED_BY_TERM = 143


class StoppingTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = ApiCluster(self, 1, "--segment-bytes=1MiB")
        self.environment = os.environ | {"LOCKD_ENDPOINTS": self.cluster.endpoints[0], "PATH": f"{BIN}:{os.environ['PATH']}"}

    def save(self, language: str, name: str) -> Path:
        (self.folder / name).write_text(PROGRAMS[language])
        return self.folder / name

    def start(self, *command: str | Path) -> subprocess.Popen[str]:
        process = self.enterContext(subprocess.Popen(command, env=self.environment, stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def await_waiters(self, count: int) -> None:
        self.assertTrue(eventually(lambda: self.cluster.waiters("invoices") == count))

    def check(self, *command: str | Path, holder_status: int = 0, waiter_status: int = 0) -> None:
        holder = self.start(*command)
        assert holder.stdout is not None
        self.assertRegex(holder.stdout.readline(), r"^working with token \d+\n")
        waiter = self.start(*command)
        self.await_waiters(1)
        waiter.terminate()
        self.assertNotIn("working", waiter.communicate(timeout=TIMEOUT)[0])
        self.assertEqual(waiter.returncode, waiter_status)
        self.await_waiters(0)

        successor = self.start("lockctl", "lock", "invoices", f"--endpoints={self.cluster.endpoints[0]}", "--",
                               "printenv", "LOCKD_PREVIOUS")
        self.await_waiters(1)
        holder.terminate()
        self.assertEqual(successor.communicate(timeout=TIMEOUT)[0], "released\n")
        self.assertEqual(holder.wait(TIMEOUT), holder_status)
        self.assertTrue(eventually(lambda: json.loads(self.cluster.ask("sessions", "--json")) == []))

    def test_every_program_has_a_test(self) -> None:
        self.assertEqual([language for language in PROGRAMS if not hasattr(self, f"test_{language}")], [])

    def test_python(self) -> None:
        self.check(sys.executable, self.save("python", "worker.py"))

    def test_go(self) -> None:
        self.check(build_go(self.folder, PROGRAMS["go"]))

    def test_java(self) -> None:
        subprocess.run(["javac", "-J-XX:TieredStopAtLevel=1", "-Xlint:all", "-Werror", "-cp", ROOT / "build/java/lockd-client.jar",
                        self.save("java", "Worker.java")], check=True)
        self.check(*JAVA[:-1], f"{JAVA[-1]}:{self.folder}", "Worker", holder_status=KILLED_BY_TERM, waiter_status=KILLED_BY_TERM)

    def test_js(self) -> None:
        (self.folder / "node_modules").mkdir()
        (self.folder / "node_modules/lockd-client").symlink_to(ROOT / "client/javascript")
        self.environment["LOCKD_ENDPOINTS"] = f"http://{self.cluster.apis[0]}"
        self.check("node", self.save("js", "worker.mjs"))

    def test_cpp(self) -> None:
        self.check(BIN / "guide_stopping")  # CMake has built it from the page.

    def test_c(self) -> None:
        libraries = BIN.resolve().parent / "lib"
        subprocess.run(["gcc", "-Wall", "-Wextra", "-Werror", "-pthread", f"-I{ROOT}/client/include", self.save("c", "worker.c"),
                        f"-L{libraries}", f"-Wl,-rpath,{libraries}", "-llockd-c", "-o", self.folder / "worker"], check=True)
        self.check(self.folder / "worker")

    def test_sh(self) -> None:
        self.check("sh", self.save("sh", "worker.sh"), waiter_status=KILLED_BY_TERM)


if __name__ == "__main__":
    unittest.main()
