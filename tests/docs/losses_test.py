"""Makes lockctl lose locks, and looks its messages up in "A client lost its lock" of docs/operations/troubleshooting.md."""
import os
import re
import signal
import subprocess
import unittest
from pathlib import Path

import pages
from nodes import BIN, TIMEOUT, Cluster, eventually

ROOT = Path(__file__).resolve().parents[2]
SECTION = (ROOT / "docs/operations/troubleshooting.md").read_text().split("## A client lost its lock\n")[1].split("\n## ")[0]
# The phrases in the first column of the table, by the bold words that name their cause.
PHRASES = {cause: re.findall("`([^`]+)`", messages) for messages, cause in re.findall(r"(?m)^\| (.*?) \| \*\*(.*?)[.,]?\*\*", SECTION)}
PATIENT = "--ttl=1m", "--grace=1m"
LOST = 122


class LossTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = Cluster(self, 1, "--segment-bytes=1MiB")

    def start(self, name: str, *flags: str) -> subprocess.Popen[str]:
        job = self.enterContext(subprocess.Popen(
            [BIN / "lockctl", "lock", name, "--owner=host-a", *flags, "--", "sh", "-c", "echo $LOCKD_SESSION; exec sleep 3600"],
            env=os.environ | {"LOCKD_ENDPOINTS": self.cluster.endpoints[0]}, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.addCleanup(job.kill)
        assert job.stdout is not None
        self.session = job.stdout.readline().strip()
        return job

    def expect(self, job: subprocess.Popen[str], cause: str) -> str:
        errors = job.communicate(timeout=TIMEOUT)[1]
        self.assertEqual(job.returncode, LOST, errors)
        self.assertTrue(any(phrase in errors for phrase in PHRASES[cause]), errors)
        return errors

    def await_free(self, name: str) -> None:
        self.assertTrue(eventually(lambda: re.search("(?m)^status +free", self.cluster.ask("get", name))))

    def test_the_example_of_a_maximum_hold_time(self) -> None:
        message, report = re.findall(r"(?ms)^```text\n(.*?)^```$", SECTION)
        errors = self.expect(self.start("export", "--max-hold=5s", *PATIENT), "The maximum hold time has passed")
        self.assertTrue(pages.matches(message.splitlines(), errors.splitlines()), errors)
        self.await_free("export")
        real = self.cluster.ask("explain", "export")
        shown = [pages.masked(re.sub(r" \d{1,14}$", "", line)) for line in report.splitlines()]  # without the log index
        self.assertEqual(shown, [pages.masked(re.sub(r" \d{1,14}$", "", line)) for line in real.splitlines()])

    def test_an_outage(self) -> None:
        stopped, frozen = self.start("a"), self.start("b", "--pause=1s")
        self.cluster.kill(0)
        self.expect(stopped, "An outage")
        self.expect(frozen, "A frozen job could not continue")

    def test_a_suspended_client(self) -> None:
        job = self.start("a", "--ttl=5s")
        job.send_signal(signal.SIGSTOP)
        self.await_free("a")
        job.send_signal(signal.SIGCONT)
        self.expect(job, "The client did not run")

    def test_an_operator(self) -> None:
        unlocked, ended = self.start("a", *PATIENT), self.start("b", *PATIENT)
        self.cluster.ask("unlock", "a")
        self.cluster.ask("session", "end", self.session)
        self.expect(unlocked, "An operator took the lock away")
        self.expect(ended, "The session has ended")
        for line in "an operator unlocks", "an operator ends session":
            self.assertIn(f"`{line}`", SECTION)
            self.assertTrue(eventually(lambda: line in self.cluster.log(0)))

    def test_a_lease_that_is_renewed_too_late(self) -> None:
        self.cluster.ask("acquire", "a", "--ttl=5s", "--lease-file=lease")
        self.await_free("a")
        renewal = self.cluster.lockctl("renew", "--lease-file=lease")
        self.assertEqual(renewal.returncode, LOST)
        self.assertIn(PHRASES["A lease has ended"][0], renewal.stderr)


class PhraseTest(unittest.TestCase):
    def test_every_phrase_is_in_a_client(self) -> None:
        folders = ("tools/lockctl", "client/driver", "client/session", "client/python/lockd", "client/go", "client/java/src/main")
        sources = "".join(path.read_text() for folder in folders for path in (ROOT / folder).rglob("*")
                          if path.suffix in (".cc", ".h", ".py", ".go", ".java") and not path.stem.endswith("_test"))
        sources += (ROOT / "server/api/exchange.cc").read_text()
        self.assertEqual([phrase for phrases in PHRASES.values() for phrase in phrases if phrase not in sources], [])
        self.assertEqual(len(PHRASES), SECTION.count("\n| `"))


if __name__ == "__main__":
    unittest.main()
