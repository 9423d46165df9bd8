"""Tests what the next holder is told after a job was cut off, and that lockctl does not wait for its own lost session."""
import signal

from forwarder import Forwarder
from lockctl_runs import HOLD, STEADY, LockctlTest, Run, run_side_by_side
from nodes import eventually

# The grace ends the session for lockctl. A node that was killed sees no connection close, and keeps it for the TTL.
SOON_LOST = ("--ttl=10m", "--grace=8s")
# The child prints, because it would miss a TERM that came before it had reset the shell's trap.
JOB = ("-c", "trap 'echo stopped; exit 0' TERM; (echo previous=$LOCKD_PREVIOUS; exec sleep 600) & wait")


class CutOffTest(LockctlTest):
    def previous(self) -> str:
        """Takes the lock, which must be free, and returns how the last hold has ended."""
        return self.cluster.ask("lock", "a", *STEADY, "--try", "--", "printenv", "LOCKD_PREVIOUS").strip()

    def crash(self, number: signal.Signals, *flags: str) -> Run:
        return self.start("lock", "a", *STEADY, *flags, "-c", f"ulimit -c 0; kill -{number:d} $$").exits(128 + number)

    def test_death_by_a_signal_is_unknown_and_has_no_lock_delay(self) -> None:
        for number in signal.SIGSEGV, signal.SIGKILL, signal.SIGTERM:
            self.crash(number, "--lock-delay=1m")
            self.assertEqual([self.previous(), self.previous()], ["unknown", "released"])

    def test_a_shell_does_not_hide_a_signal(self) -> None:
        line = "cd . && sh -c 'kill -9 $$'; exit"
        for command in ("-c", line), ("--", line), ("--", "sh", "-c", line):
            self.start("lock", "a", *STEADY, *command).exits(137)
            self.assertEqual(self.previous(), "unknown")

    def test_a_command_that_exits_has_released(self) -> None:
        for status in 1, 128, 255:
            self.start("lock", "a", *STEADY, "-c", f"exit {status}").exits(status)
            self.assertEqual(self.previous(), "released")
        for status in 0, 143:
            job = self.start("lock", "a", *STEADY, "-c", JOB[1].replace("exit 0", f"exit {status}")).expect("previous=released")
            job.process.terminate()
            job.exits(status)
            self.assertEqual(self.previous(), "released")

    def test_leftover_processes_are_not_killed_in_silence(self) -> None:
        line = "trap 'exit 0' TERM; (trap '' TERM; sleep 1; echo ready; sleep 600) & wait"
        job = self.start("lock", "a", *STEADY, "--kill-after=3s", "-c", line).expect("ready")
        job.process.terminate()
        self.assertIn("sent KILL to the processes", job.exits(0).err)
        self.assertEqual(self.previous(), "unknown")

    def test_a_killed_clean_up_leaves_a_record(self) -> None:
        holder = self.hold("a")
        self.cluster.ask("unlock", "a")
        holder.exits(122)
        self.assertEqual(self.read("get", "a")["previous"], "revoked")
        self.crash(signal.SIGKILL)
        self.assertEqual(self.previous(), "unknown")

    def test_a_waiter_that_gives_up_with_a_grant_on_its_way_keeps_the_record(self) -> None:
        holder, network = self.hold("a"), self.enterContext(Forwarder(self.cluster.endpoints))
        waiter = self.start("lock", "a", *STEADY, f"--endpoints={network.address}", "--timeout=1m", "--verbose", *HOLD)
        waiter.expect("held by")
        network.cut(drops=True)
        self.cluster.ask("unlock", "a")
        holder.exits(122)
        waiter.process.terminate()
        network.reconnect(self.cluster.endpoints)
        network.restore()
        waiter.exits(128 + signal.SIGTERM)
        self.assertEqual(self.previous(), "revoked")

    def test_a_job_that_is_stopped_in_an_outage_is_unknown(self) -> None:
        job = self.start("lock", "a", "--ttl=10m", "--grace=20s", "--timeout=1m", *JOB).expect("previous=")
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        job.expect("stopped")
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        job.exits(122)
        self.assertEqual(self.previous(), "unknown")

    def test_a_leader_is_elected_again_after_a_long_outage(self) -> None:
        leader = self.start("elect", "a", "--again", *SOON_LOST, *JOB).expect("previous=released")
        self.cluster.kill(0)
        leader.expect("trying again")
        self.cluster.start(0)
        self.assertTrue(eventually(lambda: leader.out.count("previous=") == 2))
        self.assertRegex(leader.out, "previous=(unknown|expired)")

    def test_a_session_whose_job_was_frozen_is_left_to_expire(self) -> None:
        leader = self.start("elect", "a", "--again", *SOON_LOST, "--pause=1s", "--verbose", *JOB).expect("previous=released")
        self.cluster.kill(0)
        leader.expect("trying again")
        self.cluster.start(0)
        leader.expect("held by")
        self.assertEqual(self.cluster.waiters("a"), 1)

    def end_session_of(self, owner: str) -> str:
        [session] = [each["session_id"] for each in self.read("sessions") if each["owner_id"] == owner]
        self.cluster.ask("session", "end", session)
        return str(session)

    def test_a_waiter_whose_session_an_operator_ends_does_not_run(self) -> None:
        self.hold("b")
        for words in (("lock", "a", "b", "-E", "0", "--wait=10m", "--", "echo", "ran"), ("lock", "b", "--", "echo", "ran"),
                      ("once", "b", "--period=1", "--keep=1h", "--wait=10m", "--", "echo", "ran"), ("acquire", "b", "--lease-file=lease")):
            owner = "-".join(words[:2])
            waiter = self.start(*words[:2], f"--owner={owner}", "--ttl=20s", *words[2:])
            self.assertTrue(eventually(lambda: self.cluster.waiters("b") == 1))
            session = self.end_session_of(owner)
            self.assertIn("an operator ended the session", waiter.exits(123).err)
            self.assertEqual(waiter.out, "")
            self.cluster.lockctl("session", "end", session, "--now")

    def test_a_candidate_whose_session_an_operator_ends_campaigns_again(self) -> None:
        holder, candidate = self.hold("a"), self.start("elect", "a", "--ttl=20s", "--owner=candidate", "--", "true")
        self.await_waiters(1)
        self.end_session_of("candidate")
        candidate.expect("waiting again")
        holder.close_input()
        candidate.exits(0)

    def test_a_waiter_does_not_queue_behind_its_lost_session(self) -> None:
        holder, waiter = self.hold("a"), self.start("lock", "a", *SOON_LOST, "--at-least=23h", "--", "true")
        self.await_waiters(1)
        self.cluster.kill(0)
        waiter.expect("lost the place in the queue")
        self.cluster.start(0)
        self.cluster.leader()
        holder.close_input()
        waiter.exits(0)


if __name__ == "__main__":
    run_side_by_side(CutOffTest)
