"""Replicas of the job `job` in all interfaces. The stages go and java of .ci/run build theirs.

The last argument of a replica is its TTL. For each line `KEY EVERY KEEP WAIT`, it calls `once`. Times are milliseconds,
and 0 means absent, or for WAIT a try. The job writes `start PERIOD TOKEN`, and then reads `ok`, `fail`, or `abort` for the
language's other way to fail, such as a panic. The result is one word: ran, failed, unmarked, done, busy, late,
unavailable or refused. The error's message follows `late`.
"""
import os
import select
import signal
import subprocess
import sys
from pathlib import Path

from nodes import BIN, TIMEOUT

HERE = Path(__file__).resolve().parent
BUILD = HERE.parents[1] / "build"
HOUR = 3_600_000
COMMANDS = {
    "cpp": [BIN / "once_replica"],
    "lockctl": [HERE / "replica.sh"],
    "python": [sys.executable, HERE / "replica.py", "blocking"],
    "asyncio": [sys.executable, HERE / "replica.py", "asyncio"],
    "javascript": ["node", HERE / "replica.mjs"],
    "go": [BUILD / "go/bin/once_replica"],
    "java": ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-cp", BUILD / "java/tools.jar",
             "Replica"],
}


class Replica:
    def __init__(self, test, cluster, language, ttl=60_000):
        self._test = test
        urls = ",".join(f"http://{api}" for api in cluster.apis)
        environment = os.environ | {"LOCKD_ENDPOINTS": ",".join(cluster.endpoints), "API_URLS": urls}
        self._process = test.enterContext(subprocess.Popen(
            [*COMMANDS[language], str(ttl)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, env=environment,
            start_new_session=True))
        test.addCleanup(self.kill)

    def fire(self, key="p", every=0, keep=HOUR, wait=HOUR):
        return self.send(f"{key} {every} {keep} {wait}")

    def send(self, line):
        self._process.stdin.write(line.encode() + b"\n")
        return self

    def read(self):
        """Returns the first word of the next line. After `start`, `period` and `token` are set, and otherwise `message`."""
        self._test.assertTrue(select.select([self._process.stdout], [], [], 2 * TIMEOUT)[0], self._process.args)
        word, *rest = self._process.stdout.readline().decode().split()
        if word == "start":
            self.period, self.token = rest
        else:
            self.message = " ".join(rest)
        return word

    def expect(self, word):
        self._test.assertEqual(self.read(), word, self._process.args)
        return self

    def send_signal(self, number: int) -> None:
        os.killpg(self._process.pid, number)

    def kill(self):
        if self._process.returncode is None:
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
