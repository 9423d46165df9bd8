"""Decides three plans with the commands of docs/operations/load-test.md, in shorter runs."""
import json
import os
import re
import subprocess
import unittest
from pathlib import Path

from nodes import BIN, TIMEOUT, Cluster

PAGE = (Path(__file__).resolve().parents[2] / "docs/operations/load-test.md").read_text()
STEADY, WITH_FAILOVER, FREEZE = re.findall(r"(?ms)^```sh\n(.*?)\n```$", PAGE)


class LoadTest(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(self, 3, "--segment-bytes=4MiB", "--election-timeout-min=1500ms", "--election-timeout-max=2s")

    def start(self, command, flags):
        environment = os.environ | {"PATH": f"{BIN}:{os.environ['PATH']}", "LOCKD_ENDPOINTS": ",".join(self.cluster.endpoints)}
        bench = self.enterContext(subprocess.Popen(f"exec {command} {flags}", shell=True, env=environment, text=True,
                                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(bench.kill)
        return bench

    def expect(self, bench, status, phrase):
        report, errors = bench.communicate(timeout=TIMEOUT)
        self.assertEqual(bench.returncode, status, report + errors)
        self.assertIn(phrase, report)
        self.assertIn(f"`{phrase}`", PAGE)
        return report

    def test_a_load_that_fits_and_one_with_a_saturated_name(self):
        fits, saturated = (self.start(STEADY, f"--seconds 10 {flags}") for flags in ("--max-p99 1m", "--zipf 0.99"))
        self.expect(fits, 0, "the check passed")
        self.expect(saturated, 1, "one name is saturated")

    def test_a_failover_with_a_long_and_a_short_ttl(self):
        long, short = (self.start(WITH_FAILOVER, f"--seconds 20 --ttl {ttl}") for ttl in ("30s", "1s"))
        for bench in long, short:
            self.assertIn("cycles/s", bench.stdout.readline())  # The measurement has begun.
        leader = self.cluster.nodes[int(json.loads(self.cluster.get(0, "/health")[1])["leader_id"]) - 1]
        systemctl = f'systemctl() {{ kill -s "${{2#--signal=}}" {leader.pid}; }}'
        subprocess.run(["bash", "-ec", f"{systemctl}; {FREEZE}"], check=True)
        self.assertNotIn("leader changes: none", self.expect(long, 0, "the check passed"))
        self.expect(short, 1, "locks were lost")


if __name__ == "__main__":
    unittest.main()
