"""What only lockctl once has: flags, signals and exit statuses. tests/once has the rules of all interfaces."""
import signal
import time
from collections.abc import Callable

from lockctl_runs import HOLD, SMALL_LOG, STEADY, FreezingRelay, LockctlTest, Run, run_side_by_side
from nodes import SecureCluster, free_address

ONCE = ("once", "job", "--period=p", "--keep=1h", *STEADY)
RELEASE = 33  # an opcode


def is_probe(frame: bytes) -> bool:
    return b"job/done/p" in frame


def is_release(frame: bytes) -> bool:
    return frame[8] == RELEASE


class OnceTest(LockctlTest):
    def test_only_an_uninterrupted_status_0_marks_the_period(self):
        self.start(*ONCE, "-c", "exit 7").exits(7)
        self.start(*ONCE, "--", "no-such-command").exits(127)
        interrupted = self.start(*ONCE, "-c", "trap 'exit 0' TERM; echo up; read line").expect("up\n")
        self.start(*ONCE, "--try", "--", "true").exits(124)
        interrupted.process.terminate()
        interrupted.exits(123).expect("signal to stop")
        self.assertEqual(self.start(*ONCE, "-c", "echo $LOCKD_PERIOD").exits(0).out, "p\n")
        self.assertEqual(self.start(*ONCE, "--", "false").exits(0).err, "")

    def test_status_0_after_a_signal_is_reported_but_only_once_changes_it(self):
        for words, status in ((ONCE, 123), (("lock", "a", "--until-done", "--at-least=1h", *STEADY), 0)):
            job = self.start(*words, "-c", "trap 'echo got' HUP; echo up; until read line; do :; done").expect("up\n")
            job.process.send_signal(signal.SIGHUP)
            job.expect("got").process.communicate(b"\n")
            job.exits(status).expect("may run again")

    def test_a_key_that_would_never_change_is_refused_even_if_quiet(self) -> None:
        for key, mistake in {"24h": "an interval", "@daily": "an interval", "$(date +%F)": "unexpanded"}.items():
            job = self.start("once", "job", "--quiet", "--period", key, "--keep=1h", *STEADY, "-c", "echo ran")
            self.assertEqual(job.exits(2).expect(mistake).out, "")

    def test_a_key_with_the_part_of_a_marker_runs_with_a_warning(self):
        def run(key):
            return self.start("once", "job", "--period", key, "--keep=1h", *STEADY, "-c", "echo ran").exits(0)

        for key in ("a/done/b", "failed/b"):
            self.assertEqual(run(key).expect("another job").out, "ran\n")
        for key in ("0", "20270101", "2027010107h", "2027-01-01", "2027w01", "2027/01/done", "Monday"):
            self.assertNotIn("warning", run(key).err)

    def failure_markers(self):
        return [lock["lock_id"] for lock in self.read("list") if "/failed" in lock["lock_id"]]

    def test_every_kind_of_failure_leaves_a_marker(self):
        self.start("once", "missing", *ONCE[2:], "--", "no-such-command").exits(127)
        self.start("once", "hung", *ONCE[2:], "--max-hold=3s", *HOLD).exits(122)
        revoked = self.start("once", "revoked", *ONCE[2:], *HOLD).expect("up\n")
        self.cluster.ask("unlock", "revoked")
        revoked.exits(122)
        self.assertEqual(self.failure_markers(), ["hung/failed/p", "missing/failed/p", "revoked/failed/p"])

    def test_a_lost_run_leaves_no_marker_despite_hold_options(self):
        job = self.start(*ONCE, "--lock-delay=1h", "--max-hold=1h", "--value=v", *HOLD).expect("up\n")
        self.assertEqual([lock["lock_id"] for lock in self.read("list")], ["job"])
        self.cluster.ask("unlock", "job", "--now")
        job.exits(122)
        self.start(*ONCE, "--", "false").exits(1)

    def end_in_outage(self, *words):
        job = self.start(*words, "--timeout=2s", "--wait=1m", *HOLD).expect("up\n")
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        job.close_input()
        time.sleep(3)
        return job

    def test_the_marker_is_tried_for_as_long_as_the_lock_is_held(self):
        for words in (ONCE, ("lock", "other", "--until-done", "--at-least=1h", *STEADY)):
            job = self.end_in_outage(*words)
            self.cluster.nodes[0].send_signal(signal.SIGCONT)
            self.assertEqual(job.exits(0).err, "")
            self.start(*words, "--try", "-E0", "--", "false").exits(0)

    def test_the_marker_is_tried_for_the_ttl_despite_the_default_grace(self):
        job = self.end_in_outage(*ONCE[:4], "--ttl=2m")
        time.sleep(11)
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        self.assertEqual(job.exits(0).err, "")
        self.start(*ONCE, "--", "false").exits(0)

    def test_a_running_job_is_still_stopped_within_the_grace(self):
        job = self.start(*ONCE[:4], "--ttl=10m", "--timeout=2s", *HOLD).expect("up\n")
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        job.exits(122)

    def start_into_silence(self, at: Callable[[bytes], bool], *flags: str) -> Run:
        relay = FreezingRelay(self, at)
        job = self.start(*ONCE[:4], relay.flag, *flags, "-c", "echo ran; sleep 0.2")
        relay.await_freeze()
        return job

    def assert_runs_after_silence(self, at: Callable[[bytes], bool], seconds: float) -> None:
        job = self.start_into_silence(at)
        time.sleep(seconds)
        self.assertEqual(job.out, "")
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        self.assertEqual(job.exits(0).out, "ran\n")
        self.assertEqual([lock["lock_id"] for lock in self.read("list")], ["job/done/p"])

    def test_the_wait_continues_after_silence_at_the_probe(self) -> None:
        self.assert_runs_after_silence(is_probe, 6.5)

    def test_the_wait_continues_after_silence_at_the_release_of_the_probe(self) -> None:
        self.assert_runs_after_silence(is_release, 6.5)

    def test_the_wait_continues_if_the_session_is_lost_at_the_probe(self) -> None:
        self.assert_runs_after_silence(is_probe, 11)

    def test_silence_at_the_probe_ends_with_the_wait(self) -> None:
        self.assertEqual(self.start_into_silence(is_probe, "--wait=12s", "-E0").exits(123).out, "")

    def test_no_job_starts_after_its_time_for_term_under_max_hold(self) -> None:
        job = self.start_into_silence(is_probe, *STEADY, "--max-hold=20s", "--kill-after=19s")
        time.sleep(1)
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        job.exits(122).expect("before the command was started")
        self.assertEqual(self.failure_markers(), [])

    def test_a_silent_cluster_is_no_conflict(self):
        self.hold("job")
        waiter = self.start(*ONCE, "--wait=10s", "--timeout=5s", "--quiet", "-E0", "--", "true")
        self.await_waiters(1)
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        waiter.exits(123).expect("stopped replying")

    def test_a_marker_that_is_given_up_is_no_success(self):
        job = self.end_in_outage(*ONCE)
        job.process.terminate()
        job.exits(123).expect("may run again")

    def test_a_loss_before_the_marker_gives_122(self):
        self.end_in_outage(*ONCE[:4]).exits(122).expect("may run again")

    def test_the_wait_ends_with_keep(self):
        self.hold("job")
        self.start("once", "job", "--period=p", "--keep=2s", "--timeout=1m", "--", "true").expect("within 2s").exits(124)

    def test_usage_errors_need_no_cluster(self):
        for flags in ("", "--period=p", "--keep=1h", "--every=1h --period=p --keep=1h", "--period=p --keep=745h",
                      *(f"--every=1h {more}" for more in ("other", "--keep=1m", "--shared", "--mode=update",
                                                          "--permits=1 --of=2", "--at-least=1h", "--until-done"))):
            self.start("once", "job", *flags.split(), "--", "true", LOCKD_ENDPOINTS=free_address(self)).exits(2)
        self.start("once", "job", "--every=1h", "-c", " ", LOCKD_ENDPOINTS=free_address(self)).exits(2)

    def test_the_right_to_lock_a_prefix_covers_the_markers(self):
        cluster = SecureCluster(self, 1, SMALL_LOG)
        cluster.set_policy('[[rule]]\nwho = ["shop"]\nmay = ["lock"]\nnames = ["job"]\n')
        self.assertEqual([cluster.ask(*ONCE, "--", "echo", "ran", who="shop") for _ in range(2)], ["ran\n", ""])
        self.assertEqual(cluster.lockctl(*ONCE, "--", "true", who="billing-1").returncode, 4)


run_side_by_side(OnceTest)
