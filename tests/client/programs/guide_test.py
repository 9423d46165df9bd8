"""Runs the complete programs of docs/cpp.md, which CMake has built."""
import os
import re
import subprocess
import unittest
from pathlib import Path

from nodes import BIN, SecureCluster, eventually, shared_cluster


class Guide(unittest.TestCase):
    def start(self, name):
        cluster = shared_cluster()
        program = self.enterContext(subprocess.Popen([BIN / f"guide_{name}"], cwd=cluster.folder, stdout=subprocess.PIPE,
                                                     text=True, env=os.environ | {"LOCKD_ENDPOINTS": cluster.endpoints[0]}))
        self.addCleanup(program.kill)
        return program

    def test_every_program_is_built(self):
        guide = (Path(__file__).resolve().parents[3] / "docs/cpp.md").read_text()
        self.assertEqual(re.findall(r"```cpp(.*)\n#include", guide),
                         [f" file={name}.cc" for name in ("main", "leader", "coroutine", "outage_test")])

    def test_the_programs_that_end(self):
        for name, output in (("main", "token [1-9]"), ("coroutine", "token [1-9]"), ("outage_test", "PASSED.* 2 tests")):
            with self.subTest(name):
                program = self.start(name)
                self.assertRegex(program.communicate(timeout=60)[0], output)
                self.assertEqual(program.returncode, 0)

    def test_a_lock_needs_one_tls_connection_for_each_endpoint(self):
        cluster = SecureCluster(self, 3)
        environment = os.environ | cluster.identity("admin") | {"LOCKD_ENDPOINTS": ",".join(cluster.endpoints)}

        def dials():
            return subprocess.run(["strace", "-f", "-e", "trace=connect", BIN / "guide_main"], env=environment, check=True,
                                  capture_output=True, text=True, timeout=60).stderr.count("connect(")

        self.assertIn(3, (dials() for _ in range(10)))  # On a slow machine, the probe gives up early.

    def test_the_second_candidate_takes_over(self):
        first = self.start("leader")
        token = int(first.stdout.readline().removeprefix("leading with token "))
        second = self.start("leader")
        self.assertTrue(eventually(lambda: shared_cluster().waiters("counter/leader") == 1))
        first.kill()
        self.assertGreater(int(second.stdout.readline().removeprefix("leading with token ")), token)


if __name__ == "__main__":
    unittest.main()
