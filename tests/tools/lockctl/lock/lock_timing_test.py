"""lockctl lock and elect while time runs out: outages, late clusters, lost sessions and --max-hold."""
import os
import signal
import threading
import time

from forwarder import Forwarder
from lockctl_runs import SMALL_LOG, STEADY, LockctlTest, run_side_by_side
from nodes import Cluster, eventually

# The next holder's command, which prints how the last hold has ended.
PREVIOUS = ("--", "sh", "-c", "echo previous=$LOCKD_PREVIOUS")
SHORT = ("--ttl=4s", "--grace=0s")


class LockTimingTest(LockctlTest):
    def test_an_outage_names_the_flag_that_stopped_the_command(self) -> None:
        command = ("--", "sh", "-c", "echo up; exec sleep 300")
        by_grace = self.start("lock", "a", "--ttl=60s", *command).expect("up\n")
        by_ttl = self.start("elect", "b", "--ttl=8s", "--grace=0s", *command).expect("up\n")
        advised = self.hold("c", "--ttl=1m", "--grace=1m")
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        by_grace.expect("half of --grace 10s; --grace 1m would")
        by_ttl.expect("half of --ttl 8s; --ttl 32s would")
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        by_grace.exits(122)
        by_ttl.exits(122)
        advised.close_input().exits(0)

    def test_a_waiter_whose_grant_is_late_does_not_report_itself_as_the_holder(self) -> None:
        is_late = threading.Event()

        class LateGrant(Forwarder):
            def intercept(self, requests, replies):
                def delayed():
                    for data in replies:
                        time.sleep(4 if is_late.is_set() else 0)
                        is_late.clear()
                        yield data

                return requests, delayed() if self.accepted == 1 else replies  # Reads have their own connection.

        link, holder = self.enterContext(LateGrant(self.cluster.endpoints)), self.hold("a")
        waiter = self.start("lock", "a", "--verbose", "--owner=myself", f"--endpoints={link.address}", *STEADY, "--", "true")
        waiter.expect("waiting for a")
        is_late.set()
        holder.close_input().exits(0)
        self.assertNotIn("myself", waiter.exits(0).err)

    def test_wait_and_again_cover_a_cluster_that_starts_late(self) -> None:
        self.cluster.stop(0)
        began = time.monotonic()
        patient = [self.start(*words.split(), *STEADY, "--", "true")
                   for words in ("lock a --wait=5m", "elect b --again", "elect c --wait=5m")]
        cancelled = self.start("lock", "d", "--wait=5m", "--", "true")
        impatient = [self.start(*words.split(), "--", "true")
                     for words in ("lock e", "lock f --try", "lock g --wait=5m --timeout=1s", "--timeout=1s elect h --again")]
        self.start("lock", "i", "--wait=6s", "-E0", "--", "true").exits(123).expect("cannot lock i")
        self.assertGreaterEqual(time.monotonic() - began, 6)
        for run in impatient:
            run.exits(123)
        cancelled.expect("trying again").process.terminate()
        cancelled.exits(143)
        for run in patient:
            run.expect("trying again")
        self.cluster.start(0)
        for run in patient:
            run.exits(0)

    def test_a_waiter_outlives_its_session(self) -> None:
        holder = self.hold("a")
        waiters = [self.start(*words.split(), *SHORT, "--", "echo", "ran")
                   for words in ("lock a", "elect a --wait=5m", "lock a --wait=5m --timeout=1s")]
        self.await_waiters(3)
        self.cluster.stop(0)
        for waiter in waiters:
            waiter.expect("waiting again")
        waiters[2].expect("trying again")
        self.cluster.start(0)
        holder.close_input().exits(0)
        for waiter in waiters:
            waiter.expect("ran")

    def test_a_waiter_stays_with_its_cluster(self) -> None:
        other = Cluster(self, 1, SMALL_LOG)
        other.stop(0)
        self.hold("a")
        waiter = self.start("lock", "a", *SHORT, "--timeout=1s", "--", "echo", "ran")
        candidate = self.start("elect", "a", "--again", *SHORT, "--", "echo", "elected")
        self.await_waiters(2)
        self.cluster.stop(0)
        other.start(0, f"--client-listen={self.cluster.endpoints[0]}")
        candidate.expect("elected")
        self.assertEqual(waiter.expect("belongs to cluster").out, "")

    def test_a_waiter_without_a_session_stops_at_its_own_limit(self) -> None:
        self.hold("a")
        began = time.monotonic()
        waiter = self.start("lock", "a", "--ttl=2s", "--wait=8s", "--timeout=10m", "--", "true")
        self.await_waiters(1)
        self.cluster.stop(0)
        waiter.exits(123)
        self.assertGreaterEqual(time.monotonic() - began, 8)

    def test_a_grant_after_a_pause_does_not_stop_the_command(self) -> None:
        holder = self.hold("a")
        waiter = self.start("lock", "a", "--ttl=2m", "--grace=16s", "--", "sleep", "0.2")
        self.await_waiters(1)
        waiter.process.send_signal(signal.SIGSTOP)
        holder.close_input().exits(0)
        time.sleep(8.1)  # More than half of the grace, after which a running command gets TERM.
        waiter.process.send_signal(signal.SIGCONT)
        waiter.exits(0)

    def test_a_pause_that_leaves_time_to_renew_does_not_stop_the_command(self) -> None:
        holder = self.hold("a", "--grace=24s")
        holder.process.send_signal(signal.SIGSTOP)
        time.sleep(12.1)  # TERM is due after 12 s, and KILL after 18 s.
        holder.process.send_signal(signal.SIGCONT)
        time.sleep(1)
        holder.close_input().exits(0)

    def test_a_pause_that_loses_the_lock_is_named_as_the_cause(self) -> None:
        holder = self.start("lock", "a", *SHORT, "--", "sh", "-c", "kill -STOP $PPID; echo $PPID up; exec cat").expect("up\n")
        self.start("lock", "a", *STEADY, *PREVIOUS).expect("previous=expired")
        os.kill(int(holder.out.split()[0]), signal.SIGCONT)
        holder.exits(122).expect("lockctl itself was paused")

    def test_a_short_ttl_is_renewed_often_enough_to_leave_time_for_a_failover(self) -> None:
        self.start("elect", "a", "--again", "--ttl=3s", "--grace=0s", "--", "cat")
        ends = set()

        def has_close_renewals() -> bool:
            ends.add(int(self.read("get", "a")["expiration_time"] or 0))
            return any(100 < later - earlier < 700 for later in ends for earlier in ends)

        self.assertTrue(eventually(has_close_renewals))

    def test_max_hold_leaves_time_to_clean_up(self) -> None:
        script = "trap 'sleep 1; echo cleaned; exit 0' TERM; (echo up; exec sleep 300) & wait"
        holder = self.start("lock", "a", "--ttl=2m", "--grace=10s", "--max-hold=8s", "--kill-after=5s", "--", "sh", "-c", script)
        holder.expect("up\n")
        self.start("lock", "a", *STEADY, *PREVIOUS).expect("previous=max_hold")
        holder.exits(122).expect("cleaned").expect("--max-hold 8s")
        self.assertTrue(eventually(lambda: self.read("sessions") == []))

    def test_a_kill_after_that_does_not_fit_does_not_shorten_the_hold(self) -> None:
        self.start("lock", "a", *STEADY, "--max-hold=14s", "--kill-after=20s", "--", "sleep", "8").exits(0)

    def test_max_hold_kills_a_command_that_ignores_term(self) -> None:
        script = "trap '' TERM; echo up; exec sleep 300"
        holder = self.start("lock", "a", *STEADY, "--max-hold=3s", "--", "sh", "-c", script).expect("up\n")
        self.start("lock", "a", *STEADY, *PREVIOUS).expect("previous=max_hold")
        holder.exits(122).expect("--max-hold 3s")

    def test_the_next_term_of_a_leader_sees_max_hold(self) -> None:
        script = "echo previous=$LOCKD_PREVIOUS; [ $LOCKD_PREVIOUS = max_hold ] || exec sleep 300"
        leader = self.start("elect", "a", "--again", *STEADY, "--max-hold=4s", "--kill-after=1s", "--", "sh", "-c", script)
        leader.expect("previous=max_hold")

    def test_a_signal_ends_the_wait_for_max_hold_without_a_release(self) -> None:
        holder = self.start("lock", "a", *STEADY, "--max-hold=10m", "--kill-after=599s", "--", "sleep", "300")
        holder.expect("for the cluster to end the hold").process.terminate()
        holder.exits(122)
        self.assertEqual(self.read("get", "a")["status"], "held")

    def test_until_done_repeats_a_job_whose_host_has_died(self) -> None:
        once = ("job", "--at-least=23h", "--until-done")
        self.hold(*once, "--grace=6s").process.kill()
        self.start("lock", *once, *STEADY, "--wait=50s", "--", "true").exits(0)
        self.assertEqual(self.read("get", "job")["status"], "delayed")


run_side_by_side(LockTimingTest)
