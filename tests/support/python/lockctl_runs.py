"""Helpers for tests that run several lockctl processes in the background."""
import concurrent.futures
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

from forwarder import Forwarder, Stream, frames
from nodes import BIN, TIMEOUT, Cluster, eventually

# A session that survives any delay on a loaded machine.
STEADY = ("--ttl=2m", "--grace=2m")
# A node writes two log files of this size when it starts. With the default size, twenty nodes stall the disk for seconds.
SMALL_LOG = "--segment-bytes=1MiB"
# A command that prints "up", and then runs until its input is closed.
HOLD = ("--", "sh", "-c", "echo up; exec cat")


class Run:
    """A lockctl process whose output goes to files."""

    def __init__(self, test: unittest.TestCase, cluster: Cluster, *words: str, **variables: str) -> None:
        self._test = test
        self._folder = Path(tempfile.mkdtemp(dir=cluster.folder))
        environment = {**os.environ, "LOCKD_ENDPOINTS": ",".join(cluster.endpoints), "SHELL": "",
                       "PATH": f"{BIN}:{os.environ['PATH']}", **variables}
        with open(self._folder / "out", "wb") as out, open(self._folder / "err", "wb") as err:
            self.process = test.enterContext(subprocess.Popen(
                [BIN / "lockctl", *words], env=environment, cwd=cluster.folder, stdin=subprocess.PIPE, stdout=out, stderr=err,
                start_new_session=True))
        test.addCleanup(self.process.kill)

    @property
    def out(self) -> str:
        return (self._folder / "out").read_text()

    @property
    def err(self) -> str:
        return (self._folder / "err").read_text()

    def expect(self, text: str) -> "Run":
        """Waits until stdout or stderr contains `text`."""
        eventually(lambda: self.process.poll() is not None or text in self.out + self.err)
        self._test.assertIn(text, self.out + self.err)
        return self

    def close_input(self) -> "Run":
        assert self.process.stdin is not None
        self.process.stdin.close()
        return self

    def exits(self, status: int) -> "Run":
        self._test.assertEqual(self.process.wait(TIMEOUT), status, f"{self.process.args!r}: {self.err}")
        return self


class LockctlTest(unittest.TestCase):
    """Each test has a node of its own."""

    def setUp(self) -> None:
        self.cluster = Cluster(self, 1, SMALL_LOG)

    def start(self, *words: str, **variables: str) -> Run:
        return Run(self, self.cluster, *words, **variables)

    def hold(self, *words: str) -> Run:
        return self.start("lock", *STEADY, *words, *HOLD).expect("up\n")

    def read(self, *words: str) -> Any:
        return json.loads(self.cluster.ask(*words, "--json"))

    def await_waiters(self, count: int) -> None:
        self.assertTrue(eventually(lambda: self.cluster.metric(0, "waiters") == count))


class FreezingRelay(Forwarder):
    """Sends SIGSTOP to the test's node just before it gets the first request that `matches`."""

    def __init__(self, test: LockctlTest, matches: Callable[[bytes], bool]) -> None:
        self._test, self._matches, self._has_frozen = test, matches, threading.Event()
        super().__init__(test.cluster.endpoints)
        test.addCleanup(self.close)
        self.flag = f"--endpoints={self.address}"

    def await_freeze(self) -> None:
        self._test.assertTrue(self._has_frozen.wait(TIMEOUT))

    def intercept(self, requests: Stream, replies: Stream) -> tuple[Stream, Stream]:
        return map(self._inspect, frames(requests)), replies

    def _inspect(self, frame: bytes) -> bytes:
        if not self._has_frozen.is_set() and self._matches(frame):
            node = self._test.cluster.nodes[0]
            node.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, node.pid, os.WSTOPPED)
            self._has_frozen.set()
        return frame


def run_side_by_side(case: type[unittest.TestCase]) -> None:
    """Runs the tests that the command line names, or all of them, each in a thread of its own."""
    names = sys.argv[1:] or unittest.defaultTestLoader.getTestCaseNames(case)
    results = [unittest.TestResult() for _ in names]
    with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(lambda name, result: case(name).run(result), names, results))
    problems = [problem for result in results for problem in result.errors + result.failures]
    for test, trace in problems:
        print(f"FAIL: {test}\n{trace}", file=sys.stderr)
    print(f"{len(names)} tests, {len(problems)} failures", file=sys.stderr)
    sys.exit(1 if problems else 0)
