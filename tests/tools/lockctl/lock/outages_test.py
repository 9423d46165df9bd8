"""With default flags, a job survives a short silence, and the lock of a dead job passes on soon and not too soon."""
import contextlib
import ctypes
import json
import os
import signal
import time

from lockctl_runs import HOLD, SMALL_LOG, STEADY, LockctlTest, Run, run_side_by_side
from nodes import TIMEOUT, Cluster, SecureCluster, eventually

PREVIOUS = ("--", "sh", "-c", "echo previous=$LOCKD_PREVIOUS")
# Only the grace can end this session in time.
LONG_TTL = "--ttl=2m"
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207


class OutagesTest(LockctlTest):
    def freeze_the_cluster_under_jobs(self):
        """Returns the errors of the jobs, and the seconds from the freeze until a new client has had a lock."""
        jobs = []
        for number in range(20):  # The starts are spread over a third of the TTL.
            jobs.append(self.start("lock", f"job{number}", "--wait=1m", *HOLD))
            time.sleep(0.17)
        for job in jobs:
            job.expect("up\n")
        began = time.monotonic()
        for node in self.cluster.nodes.values():
            node.send_signal(signal.SIGSTOP)
        time.sleep(3)
        for node in self.cluster.nodes.values():
            node.send_signal(signal.SIGCONT)
        self.cluster.ask("lock", "probe", "--", "true")
        outage = time.monotonic() - began
        time.sleep(3)
        return [job.err for job in jobs if job.close_input().process.wait(TIMEOUT) != 0], outage

    def test_jobs_survive_three_seconds_of_silence_at_every_phase_of_their_renewals(self):
        self.cluster = Cluster(self, 3, SMALL_LOG)
        for _ in range(5):
            errors, outage = self.freeze_the_cluster_under_jobs()
            if not errors or outage < 3.7:  # Otherwise a slow disk or machine has made the silence longer.
                break
        self.assertEqual(errors, [], f"after an outage of {outage:.1f} s")

    def test_a_wait_reports_a_long_outage_unless_a_script_reads_its_errors(self):
        blocker = self.hold("a", "b")
        commands = ("lock a {} -- true", "elect a --value=v {} -- true", "once a --every=1h --wait=10m {} -- true")
        as_json, quiet = ([self.start(*command.format(" ".join((*STEADY, flag))).split()) for command in commands]
                          for flag in ("--json", "--quiet"))
        lease = self.start("acquire", "b", "--ttl=2m", "--lease-file=lease", "--json")
        talkative = [self.start("lock", "a", *STEADY, *flags, "--", "true") for flags in ((), ("--json", "--verbose"))]
        self.await_waiters(9)
        self.cluster.kill(0)
        for waiter in talkative:
            waiter.expect("still waiting for the cluster")
        time.sleep(2)  # The others would have printed it by now.
        self.assertEqual([waiter.err for waiter in (*as_json, *quiet)], [""] * 6)
        self.assertNotIn("still waiting", lease.err)
        self.cluster.start(0)
        blocker.close_input()
        self.assertIn("token", json.loads(as_json[0].exits(0).err))

    def seconds_until_the_next_holder(self, name, victim):
        began = time.monotonic()
        os.kill(victim, signal.SIGKILL)
        self.start("lock", name, *STEADY, *PREVIOUS).expect("previous=disconnected")
        return time.monotonic() - began

    def start_job(self, name, *flags):
        """Returns the ids of lockctl and of its guard."""
        job = self.start("lock", name, LONG_TTL, *flags, "-c", "setsid sleep 300 & echo $PPID up; exec cat").expect("up\n")
        return job.process.pid, int(job.out.split()[0])

    def test_a_killed_lockctl_passes_its_lock_on_before_the_grace_ends(self):
        for victim in range(2):
            seconds = self.seconds_until_the_next_holder("a", self.start_job("a")[victim])
            self.assertTrue(5 <= seconds < 10, seconds)

    def test_the_report_works_with_tls_a_policy_and_a_token_from_a_pipe(self):
        self.cluster = SecureCluster(self, 1, SMALL_LOG)
        self.cluster.set_policy()
        os.mkfifo(self.cluster.folder / "pipe")
        job = self.start("lock", "billing/a", LONG_TTL, "--authority=authority.crt", "--token-file=pipe", *HOLD)
        (self.cluster.folder / "pipe").write_text(self.cluster.token())
        job.expect("up\n").process.kill()
        self.assertEqual(self.cluster.ask("lock", "billing/a", "--wait=9s", *PREVIOUS, who="billing-1"), "previous=disconnected\n")

    def test_the_report_is_not_a_close(self):
        for name, flag in (("a", "--lock-delay=1m"), ("b", "--at-least=1h")):
            os.kill(self.start_job(name, flag)[0], signal.SIGKILL)
        self.assertTrue(eventually(lambda: self.read("sessions") == []))
        self.assertEqual([self.read("get", name)["status"] for name in "ab"], ["delayed"] * 2)

    def test_a_grace_that_was_given_applies_in_full(self):
        self.assertGreaterEqual(self.seconds_until_the_next_holder("a", self.start_job("a", "--grace=10s")[0]), 10)

    def test_a_revocation_is_confirmed_only_when_the_job_is_dead(self):
        for flags in ((), ("--lock-delay=1m",)):
            job = self.start("lock", "a", *STEADY, *flags, "-c", "echo $PPID up; exec cat").expect("up\n")
            with self.guard_that_cannot_reap(job):
                self.cluster.ask("unlock", "a")
                time.sleep(1)
                self.assertEqual([hold["state"] for hold in self.read("get", "a")["holders"]], ["revoked"])
            job.exits(122).expect("unlocked by an operator")
            self.start("lock", "a", "--try", *PREVIOUS).expect("previous=revoked")

    @contextlib.contextmanager
    def guard_that_cannot_reap(self, job: Run):
        """Holds the guard with ptrace, which lockctl does not notice. To lockctl, the job is then slow to die."""
        guard, libc = int(job.out.split()[0]), ctypes.CDLL(None)
        self.assertEqual(libc.ptrace(PTRACE_SEIZE, guard, None, None), 0)
        try:
            libc.ptrace(PTRACE_INTERRUPT, guard, None, None)
            os.waitpid(guard, 0)
            yield
        finally:
            libc.ptrace(PTRACE_DETACH, guard, None, None)


run_side_by_side(OutagesTest)
