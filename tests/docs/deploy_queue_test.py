"""Runs deploy.sh and the freeze commands of docs/recipes.md with several deployments at once."""
import contextlib
import os
import signal
import subprocess
import unittest
from pathlib import Path

import pages
from nodes import BIN, TIMEOUT, Cluster, eventually

[RECIPE] = [example for example in pages.read_examples(Path(__file__).resolve().parents[2] / "docs/recipes.md", True)
            if "deploy.sh" in example.files]
FREEZE, DRAIN, THAW = [step.command for step in RECIPE.steps if "deploy.sh" not in step.command]
SKIPPED = 124
Process = subprocess.Popen[str]


class DeployQueueTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = Cluster(self, 1, "--segment-bytes=1MiB")
        (self.cluster.folder / "deploy.sh").write_text(RECIPE.files["deploy.sh"])
        self.environment = os.environ | {"LOCKD_ENDPOINTS": self.cluster.endpoints[0],
                                         "PATH": f"{BIN.resolve()}:{os.environ['PATH']}"}

    def start(self, *command: str) -> Process:
        process = self.enterContext(subprocess.Popen(
            command, cwd=self.cluster.folder, env=self.environment, text=True, start_new_session=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE))

        def kill() -> None:
            if process.poll() is None:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)

        self.addCleanup(kill)
        return process

    def deploy(self, *command: str) -> Process:
        return self.start("sh", "deploy.sh", *command)

    def running(self) -> Process:
        """Returns a deployment that has begun, and that continues until `check` closes its input."""
        process = self.deploy("sh", "-c", "echo begun; cat; echo finished")
        assert process.stdout is not None
        self.assertEqual(process.stdout.readline(), "begun\n")
        return process

    def queued(self, process: Process, place: int) -> Process:
        self.assertTrue(eventually(lambda: self.cluster.waiters("deploy/run") == place))
        return process

    def check(self, process: Process, status: int, output: str = "", error: str = "") -> None:
        real_output, real_error = process.communicate(timeout=TIMEOUT)
        self.assertEqual((process.returncode, real_output), (status, output), real_error)
        self.assertIn(error, real_error)

    def test_a_freeze_stops_a_queued_deployment_but_not_a_running_one(self) -> None:
        running = self.running()
        queued = self.queued(self.deploy("echo", "queued"), 1)
        token = self.start("sh", "-c", f"{FREEZE} && echo $freeze").communicate(timeout=TIMEOUT)[0].strip()
        drain = self.queued(self.start("sh", "-c", DRAIN), 2)
        self.check(running, 0, "finished\n")
        self.check(queued, SKIPPED, error="schema change")
        self.check(drain, 0, "no deployment is running\n")
        self.check(self.start("sh", "-c", f"freeze={token}; {THAW}"), 0)
        self.check(self.deploy("echo", "thawed"), 0, "thawed\n")

    def test_the_newest_run_replaces_waiting_ones_but_not_a_running_one(self) -> None:
        running = self.running()
        *older, newest = [self.queued(self.deploy("echo", f"run {place}"), place) for place in (1, 2, 3)]
        self.check(running, 0, "finished\n")
        for process in older:
            self.check(process, SKIPPED, error="replaced by a newer run")
        self.check(newest, 0, "run 3\n")

    def test_an_older_run_does_not_deploy_after_a_newer_one_has_overtaken_it(self) -> None:
        # This lockctl holds the older run back before it joins the queue.
        slow = self.cluster.folder / "slow/lockctl"
        slow.parent.mkdir()
        slow.write_text(f'#!/bin/sh\nif [ "$2" = deploy/run ]; then echo held back; cat; fi\nexec {BIN.resolve()}/lockctl "$@"\n')
        slow.chmod(0o755)
        older = self.start("env", f"PATH={slow.parent}:{self.environment['PATH']}", "sh", "deploy.sh", "echo", "older")
        assert older.stdout is not None
        self.assertEqual(older.stdout.readline(), "held back\n")
        self.check(self.deploy("echo", "newer"), 0, "newer\n")
        self.check(older, SKIPPED, error="replaced by a newer run")

    def test_one_of_many_simultaneous_runs_deploys(self) -> None:
        running = self.running()
        runs = [self.deploy("echo", "deployed") for _ in range(8)]
        self.assertTrue(eventually(lambda: sum(run.poll() is None for run in runs) == self.cluster.waiters("deploy/run")))
        self.check(running, 0, "finished\n")
        results = [(run.communicate(timeout=TIMEOUT)[0], run.returncode) for run in runs]
        self.assertEqual([result for result in results if result[0] or result[1] == 0], [("deployed\n", 0)], results)

    def test_the_command_keeps_its_arguments_its_lock_and_its_status(self) -> None:
        self.check(self.deploy("sh", "-c", 'echo "$LOCKD_LOCK, $1"; exit 7', "sh", "two  words"), 7, "deploy/run, two  words\n")


if __name__ == "__main__":
    unittest.main()
