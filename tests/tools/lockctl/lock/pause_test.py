"""--pause: an outage freezes the job, which runs again only if its hold is confirmed."""
import os
import select
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from forwarder import Forwarder
from lockctl_runs import SMALL_LOG, STEADY, LockctlTest, Run, run_side_by_side
from nodes import BIN, TIMEOUT, Cluster, eventually, free_address

# Each writer appends lines to the file "log" until the file "finish" exists, and forks for each line.
WRITER = """echo $$ >>pids
trap 'echo signal >>log' TERM INT HUP
until [ -e finish ]; do sh -c 'echo old >>log'; sleep 0.01; done
"""
JOB = "sh writer & setsid sh writer & timeout 600 sh writer & until [ $(wc -l <pids) = 3 ]; do sleep 0.02; done; echo up; wait"
IDLE_JOB = "setsid sleep 600 & echo $$ $! >pids; echo up; wait"


def state_of(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return "Z"


def is_frozen(output: str) -> bool:
    """Reads lockctl's last message. A stall of the machine is an outage too, so a test cannot know how many came before."""
    return output.rfind("froze the command") > output.rfind("the command continues")


class PauseTest(LockctlTest):
    def setUp(self):
        self.address = free_address(self)
        self.cluster = Cluster(self, 1, SMALL_LOG, f"--client-advertise={self.address}")
        self.link = self.enterContext(Forwarder(self.cluster.endpoints, address=self.address))

    def start_job(self, *words, script=JOB):
        (self.cluster.folder / "writer").write_text(WRITER)
        for name in ("pids", "log"):
            (self.cluster.folder / name).touch()
        return self.start(*(words or ("lock", "a", "--pause=10m")), "--wait=1m", "-c", script,
                          **({"LOCKD_ENDPOINTS": self.address} if len(self.cluster.nodes) == 1 else {})).expect("up\n")

    def writers(self):
        return [int(pid) for pid in (self.cluster.folder / "pids").read_text().split()]

    def log(self):
        return (self.cluster.folder / "log").read_text()

    def await_freeze(self, job):
        """Returns the log of the frozen job."""
        def stays_frozen() -> bool:
            if not is_frozen(before := job.err):
                return False
            time.sleep(1)
            return job.err == before  # A reply from before the outage can still thaw the job.

        self.assertTrue(eventually(stays_frozen), job.err)
        # A writer that waits for a child of vfork cannot stop.
        self.assertLessEqual({state_of(pid) for pid in self.writers()}, {"T", "D"})
        return self.log()

    def await_thaw(self, job: Run) -> Run:
        self.assertTrue(eventually(lambda: job.process.poll() is not None or not is_frozen(job.err)), job.err)
        self.assertFalse(is_frozen(job.err), job.err)
        return job

    def freeze_by_outage(self, job):
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        return self.await_freeze(job)

    def assert_killed_without_running(self, job, log, why):
        job.exits(122).expect(why)
        self.assertEqual({state_of(pid) for pid in self.writers()}, {"Z"})
        self.assertEqual(self.log(), log)

    def finish(self, job):
        self.await_thaw(job)
        (self.cluster.folder / "finish").touch()
        job.exits(0)

    def ride_through(self, begin, end):
        self.cluster = Cluster(self, 3, SMALL_LOG)
        job = self.start_job("once", "a", "--period=p", "--keep=1h", "--pause=5m")
        waiter = self.start("once", "a", "--period=p", "--keep=1h", "--", "false")
        began = time.monotonic()
        for node in range(3):
            begin(node)
        log = self.await_freeze(job)
        time.sleep(max(0, began + 60 - time.monotonic()))
        self.assertEqual(self.log(), log)
        for node in range(3):
            end(node)
        self.finish(job)
        waiter.exits(0)
        self.assertNotIn("signal", self.log())

    def suspend_until_the_next_holder(self, job, why):
        os.killpg(job.process.pid, signal.SIGSTOP)
        self.start("lock", "a", "-c", "echo next=$LOCKD_PREVIOUS >>log").exits(0)
        self.assertEqual({state_of(pid) for pid in self.writers()}, {"Z"})
        self.assertRegex(self.log(), r"next=(expired|max_hold)\n$")
        os.killpg(job.process.pid, signal.SIGCONT)
        job.exits(122).expect(why)

    def test_the_guard_kills_the_job_of_a_suspended_lockctl(self):
        self.suspend_until_the_next_holder(self.start_job("lock", "a", script=IDLE_JOB), "lockctl itself was paused")

    def test_the_guard_keeps_the_maximum_hold(self):
        job = self.start_job("lock", "a", "--ttl=2m", "--grace=2m", "--max-hold=20s", script=IDLE_JOB)
        self.suspend_until_the_next_holder(job, "--max-hold")

    def test_the_guard_has_a_deadline_again_after_a_thaw(self):
        job = self.start_job(script=IDLE_JOB)
        self.cluster.kill(0)
        self.await_freeze(job)
        self.cluster.start(0)
        self.suspend_until_the_next_holder(self.await_thaw(job), "lockctl itself was paused")

    def test_the_guards_kill_is_a_loss_even_if_the_session_survives(self):
        job = self.start_job("lock", "a", "--ttl=20s", "--grace=20s", "--pause=10m", script=IDLE_JOB)
        os.killpg(job.process.pid, signal.SIGSTOP)
        self.assertTrue(eventually(lambda: {state_of(pid) for pid in self.writers()} == {"Z"}))
        os.killpg(job.process.pid, signal.SIGCONT)
        self.assertNotIn("froze", job.exits(122).expect("lockctl itself was paused").err)

    def test_a_forking_job_completes_after_all_nodes_were_down_for_a_minute(self):
        self.ride_through(lambda node: self.cluster.nodes[node].kill(), lambda node: self.cluster.start(node))

    def test_a_forking_job_completes_after_all_nodes_were_frozen_for_a_minute(self):
        self.ride_through(lambda node: self.cluster.nodes[node].send_signal(signal.SIGSTOP),
                          lambda node: self.cluster.nodes[node].send_signal(signal.SIGCONT))

    def test_a_job_that_alone_is_cut_off_never_writes_after_the_next_grant(self):
        job = self.start_job()
        self.link.cut(drops=True)
        self.start("lock", "a", *STEADY, "-c", "echo new >>log").exits(0)
        job.process.send_signal(signal.SIGCONT)
        time.sleep(0.5)
        log = self.log()
        self.assertTrue(log.endswith("old\nnew\n"))
        self.link.restore()
        self.assert_killed_without_running(job, log, "the session has ended")

    def test_a_hold_that_was_revoked_meanwhile_does_not_continue(self):
        job = self.start_job("elect", "a", "--pause=10m", "--ttl=2m", "--grace=24s")
        self.link.cut(drops=True)
        log = self.await_freeze(job)
        self.cluster.ask("unlock", "a", "--now")
        self.link.restore()
        self.assert_killed_without_running(job, log, "unlocked by an operator")

    def test_processes_that_fork_and_exit_in_new_sessions_do_not_escape(self):
        (self.cluster.folder / "chain").write_text("echo old >>log; [ -e finish ] || [ $1 = 20000 ] || setsid sh chain $(($1 + 1)) &")
        self.addCleanup((self.cluster.folder / "finish").touch)
        job = self.start_job(script="sh chain 0; sh chain 0; echo up; exec cat")
        self.freeze_by_outage(job)
        time.sleep(2)  # until the time for KILL
        log = self.log()
        time.sleep(1)
        self.assertEqual(len(self.log()), len(log))

    def test_each_outage_freezes_the_job_again(self) -> None:
        job = self.start_job()
        for _ in range(2):
            self.freeze_by_outage(job)
            self.cluster.nodes[0].send_signal(signal.SIGCONT)
            self.await_thaw(job)
        self.finish(job)

    def test_the_pause_ends(self):
        job = self.start_job("lock", "a", "--pause=8s")
        self.assert_killed_without_running(job, self.freeze_by_outage(job), "--pause 8s")

    def test_max_hold_ends_a_frozen_job(self):
        job = self.start_job("lock", "a", "--pause=10m", "--max-hold=25s")
        self.assert_killed_without_running(job, self.freeze_by_outage(job), "--max-hold 25s")

    def test_term_kills_a_frozen_job(self):
        job = self.start_job()
        log = self.freeze_by_outage(job)
        job.process.terminate()
        self.assert_killed_without_running(job, log, "TERM")

    def test_a_frozen_job_dies_with_lockctl(self):
        job = self.start_job()
        log = self.freeze_by_outage(job)
        job.process.kill()
        self.assertTrue(eventually(lambda: {state_of(pid) for pid in self.writers()} == {"Z"}))
        self.assertEqual(self.log(), log)

    def test_a_frozen_job_dies_with_the_guard(self):
        # The kernel continues the group of `timeout` if the shell above it dies first.
        job = self.start_job(script="for i in 1 2 3 4; do setsid sh -c 'timeout 600 sh writer; true' & done; "
                                    "until [ $(wc -l <pids) = 4 ]; do sleep 0.02; done; echo $PPID up; wait")
        log = self.freeze_by_outage(job)
        os.kill(int(job.out.split()[0]), signal.SIGKILL)
        job.exits(-signal.SIGKILL)
        self.assertTrue(eventually(lambda: {state_of(pid) for pid in self.writers()} == {"Z"}))
        self.assertEqual(self.log()[len(log):], "")

    def test_a_shell_with_job_control_does_not_see_its_step_as_suspended(self):
        (self.cluster.folder / "step").write_text("echo $$ >>pids; until [ -e finish ]; do sleep 0.5; done")
        # The scheduler lets the step react to a signal sooner than its shell.
        job = self.start_job(script="for i in 1 2 3 4; do chrt -b 0 bash -c 'set -m; chrt -o 0 sh step; echo $?' & done; "
                                    "until [ $(wc -l <pids) = 4 ]; do sleep 0.02; done; echo up; wait")
        self.freeze_by_outage(job)
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        self.finish(job)
        self.assertEqual(job.out.split(), ["up"] + ["0"] * 4)

    def test_a_job_under_script_is_stopped(self):
        job = self.start_job(script="SHELL=/bin/sh script -qec 'stty -onlcr; echo up; exec sleep 600' /dev/null")
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        job.exits(122).expect("(script) relays a terminal")

    def start_with_unread_errors(self, *wrapper):
        """Returns the id of a command that has filled the pipe which it shares with lockctl, as in `lockctl ... 2>&1 | less`."""
        reader, writer = os.pipe()
        self.addCleanup(os.close, reader)
        self.addCleanup(os.close, writer)
        holder = self.enterContext(subprocess.Popen(
            [BIN / "lockctl", "lock", "a", "--pause=10m", "--wait=1m", f"--endpoints={self.address}", "--", *wrapper,
             "sh", "-c", "echo $$ >pids; exec yes"], cwd=self.cluster.folder, stdout=writer, stderr=writer, start_new_session=True))
        self.addCleanup(holder.kill)
        self.assertTrue(eventually(lambda: not select.select([], [writer], [], 0)[1]))
        return self.writers()[0]

    def test_an_unread_message_does_not_delay_the_thaw(self):
        command = self.start_with_unread_errors()
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        self.assertTrue(eventually(lambda: state_of(command) == "T"))
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        self.assertTrue(eventually(lambda: state_of(command) == "S"))

    def test_an_unread_message_does_not_delay_the_stop(self):
        command = self.start_with_unread_errors(BIN / "lockctl", "lock", "b", *STEADY, "--wait=1m", f"--endpoints={self.address}", "--")
        self.link.cut(drops=True)
        self.start("lock", "a", *STEADY, "--", "true").exits(0)
        self.assertEqual(state_of(command), "Z")

    def test_a_job_that_another_process_continues_is_killed(self):
        # A writer can reach its next vfork before lockctl looks. lockctl then stops the child, which halts the writer again.
        job = self.start_job(script=IDLE_JOB)
        self.freeze_by_outage(job)
        os.kill(next(pid for pid in self.writers() if state_of(pid) == "T"), signal.SIGCONT)
        job.exits(122).expect("continued process")
        self.assertEqual({state_of(pid) for pid in self.writers()}, {"Z"})

    def test_other_signals_wait_for_the_thaw_and_a_stopped_process_stays_stopped(self):
        job = self.start_job(script="trap 'echo reloaded' HUP; setsid sleep 600 & echo $!; sleep 0.5; kill -STOP $!; "
                                    "echo up; exec 2>&-; until [ -e finish ]; do sleep 0.02; done")
        sleeper = int(job.out.split()[0])
        self.freeze_by_outage(job)
        for number in (signal.SIGCONT, signal.SIGHUP):
            job.process.send_signal(number)
        time.sleep(0.5)
        self.assertNotIn("reloaded", job.out)
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        job.expect("reloaded")
        self.assertEqual(state_of(sleeper), "T")
        self.finish(job)

    def test_a_job_that_cannot_be_frozen_is_stopped(self):
        job = self.start_job(script="lockctl lock b --ttl=2m --grace=2m --wait=1m -- sh -c 'trap \"echo stopped; exit\" TERM; echo up; "
                                    "while :; do sleep 0.02; done'")
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        job.exits(122).expect("cannot freeze the command").expect("stopped\n")

    def test_a_terminal_returns_to_a_thawed_job_and_ctrl_c_kills_a_frozen_one(self):
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        output = self.cluster.folder / "output"
        with open(output, "wb") as file:
            holder = self.enterContext(subprocess.Popen(
                ["env", "--default-signal", "setsid", "--ctty", BIN / "lockctl", "lock", "a", "--pause=10m", "--wait=1m",
                 f"--endpoints={self.address}", "-c", "trap '' TTIN; echo up; exec cat"], stdin=terminal, stdout=file, stderr=file))
        self.addCleanup(holder.kill)

        def expect(is_so: Callable[[str], bool]) -> None:
            self.assertTrue(eventually(lambda: is_so(output.read_text())), output.read_text())

        expect(lambda text: "up\n" in text)
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        expect(is_frozen)
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        expect(lambda text: not is_frozen(text))
        os.write(keyboard, b"typed\n")
        expect(lambda text: "typed" in text)
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        expect(is_frozen)
        os.write(keyboard, b"\x03")
        self.assertEqual(holder.wait(TIMEOUT), 122)


run_side_by_side(PauseTest)
