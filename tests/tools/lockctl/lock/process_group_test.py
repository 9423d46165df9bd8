"""After a terminating signal, lockctl keeps the lock until all descendants of the command have ended."""
import contextlib
import ctypes
import itertools
import json
import os
import signal
import subprocess
import sys
import time
import unittest
from pathlib import Path

from nodes import BIN, TIMEOUT, Cluster, eventually

PR_SET_CHILD_SUBREAPER = 36
CTRL_C = b"\x03"
# A tool that needs time to clean up. After a signal, it runs until the test creates the file "finish".
TOOL = """
import os, pathlib, signal, time
for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM):
    signal.signal(number, lambda *_: pathlib.Path("cleaning").touch())
pathlib.Path("pid.tmp").write_text(str(os.getpid()))
os.rename("pid.tmp", "pid")
while not os.path.exists("finish"):
    time.sleep(0.02)
pathlib.Path("done").touch()
"""
# Exits at SIGRTMAX, with the number of other signals that it has received.
COUNTER = """
import os, pathlib, signal, sys
numbers = {signal.SIGTERM, signal.SIGRTMIN, signal.SIGRTMAX}
signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
pathlib.Path("pid.tmp").write_text(str(os.getpid()))
os.rename("pid.tmp", "pid")
sys.exit(len(list(iter(lambda: signal.sigwait(numbers), signal.SIGRTMAX))))
"""
RUN_TOOL = f"{sys.executable} -S tool.py"
JOB = f"{RUN_TOOL} & wait"
IDLE = "while :; do sleep 0.02; done"
# The ways in which a tool leaves the command's process group. The last one also loses its parent and environment.
DAEMON = f"env -i setsid --fork {RUN_TOOL}; sleep 300"
ESCAPES = (f"timeout 300 {RUN_TOOL}; true", f"exec bash -c 'set -m; {JOB}'", DAEMON)


def state_of(pid: int) -> str:
    """Returns the state letter from /proc, such as T for stopped. A process that is gone counts as a zombie (Z)."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return "Z"


def kill_if_running(pid: int) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)


class ProcessGroupTest(unittest.TestCase):
    def setUp(self) -> None:
        # This process adopts orphans and never reaps them, like a container whose first process is no init.
        self.assertEqual(ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0), 0)
        self.cluster = Cluster(self, 1)
        self.folder = self.cluster.folder
        (self.folder / "tool.py").write_text(TOOL)

    def start(self, script: str, *flags: str, verb: str = "lock", at_terminal: bool = False) -> subprocess.Popen[bytes]:
        """Runs the script under lock "a", and waits until it has started the tool."""
        for file in ("pid", "cleaning", "finish", "done"):
            (self.folder / file).unlink(missing_ok=True)
        command = [str(BIN / "lockctl"), verb, "a", "--endpoints", self.cluster.endpoints[0],
                   *(flags or ("--ttl=120s", "--grace=0s")), "--", "sh", "-c", script]
        stdin = subprocess.DEVNULL
        if at_terminal:
            self.keyboard, stdin = os.openpty()
            self.addCleanup(os.close, self.keyboard)
            self.addCleanup(os.close, stdin)
        with open(self.folder / "errors", "wb") as errors:
            holder = subprocess.Popen(["env", "--default-signal", "setsid", *(["--ctty"] if at_terminal else []), *command],
                                      cwd=self.folder, stdin=stdin, stdout=subprocess.DEVNULL, stderr=errors)
        self.addCleanup(holder.wait)
        self.addCleanup(holder.kill)
        self.await_file("pid")
        self.tool = int((self.folder / "pid").read_text())
        self.addCleanup(kill_if_running, self.tool)
        return holder

    def await_file(self, name: str) -> None:
        self.assertTrue(eventually((self.folder / name).exists), f"no file {name}: {self.errors()}")

    def errors(self) -> str:
        return (self.folder / "errors").read_text()

    def status(self) -> str:
        return str(json.loads(self.cluster.ask("get", "a", "--json"))["status"])

    def assert_waits_for_the_tool(self, holder: subprocess.Popen[bytes], exit_status: int) -> None:
        eventually(lambda: "keeping a until" in self.errors() or holder.poll() is not None)
        self.assertIsNone(holder.poll(), "lockctl has ended before the tool")
        self.assertIn(f"kill -KILL -{os.getpgid(self.tool)})", self.errors())
        self.assertEqual(self.status(), "held")
        (self.folder / "finish").touch()
        self.assertEqual(holder.wait(TIMEOUT), exit_status, self.errors())
        self.assertTrue((self.folder / "done").exists())
        self.assertEqual(self.status(), "free")

    def test_a_forwarded_signal_keeps_the_lock_until_the_group_is_empty(self) -> None:
        for verb, number, script, exit_status in (("lock", signal.SIGTERM, JOB, 143),
                                                  ("elect", signal.SIGINT, f"trap 'exit 0' INT; {JOB}", 0),
                                                  ("lock", signal.SIGHUP, f"trap 'exit 9' HUP; {JOB}", 9)):
            with self.subTest(number):
                holder = self.start(script, verb=verb)
                holder.send_signal(number)
                self.await_file("cleaning")
                self.assert_waits_for_the_tool(holder, exit_status)

    def test_a_signal_that_kills_only_the_script_keeps_the_lock(self) -> None:
        holder = self.start(JOB)
        holder.send_signal(signal.SIGUSR1)
        self.assert_waits_for_the_tool(holder, 128 + signal.SIGUSR1)

    def test_ctrl_c_keeps_the_lock_even_if_the_script_catches_it(self) -> None:
        for script, exit_status in ((JOB, -signal.SIGINT), (f"trap 'exit 1' INT; {JOB}", 1)):
            with self.subTest(script):
                holder = self.start(script, at_terminal=True)
                os.write(self.keyboard, CTRL_C)
                self.await_file("cleaning")
                self.assert_waits_for_the_tool(holder, exit_status)

    def test_a_stopped_tool_is_continued_so_that_it_can_clean_up(self) -> None:
        holder = self.start(JOB, at_terminal=True)
        os.kill(self.tool, signal.SIGSTOP)
        self.assertTrue(eventually(lambda: state_of(self.tool) == "T"))
        os.write(self.keyboard, CTRL_C)
        self.await_file("cleaning")
        self.assert_waits_for_the_tool(holder, -signal.SIGINT)

    def test_kill_after_applies_to_the_group(self) -> None:
        for number in (signal.SIGTERM, signal.SIGHUP):
            with self.subTest(number):
                holder = self.start(JOB, "--ttl=120s", "--grace=0s", "--kill-after=300ms")
                holder.send_signal(number)
                self.assertEqual(holder.wait(TIMEOUT), 128 + number)
                self.assertEqual(state_of(self.tool), "Z")

    def test_the_group_dies_if_lockctl_is_killed_while_it_waits(self) -> None:
        holder = self.start(JOB)
        holder.terminate()
        eventually(lambda: "keeping a until" in self.errors() or holder.poll() is not None)
        holder.kill()
        self.assertTrue(eventually(lambda: state_of(self.tool) == "Z"))

    def test_term_reaches_and_awaits_other_groups(self) -> None:
        for script in ESCAPES:
            with self.subTest(script):
                holder = self.start(script)
                holder.terminate()
                self.assert_waits_for_the_tool(holder, 143)
                self.assertTrue((self.folder / "cleaning").exists())

    def start_a_server_and_signal_it(self, number: signal.Signals) -> subprocess.Popen[bytes]:
        """The server has a helper in another session. After the signal, it runs until the test creates the file "exit"."""
        for file in ("stopping", "exit"):
            (self.folder / file).unlink(missing_ok=True)
        holder = self.start(f"trap ': >stopping' TERM INT; setsid --fork {RUN_TOOL}; until [ -e exit ]; do sleep 0.02; done; true")
        holder.send_signal(number)
        self.await_file("stopping")
        self.assertEqual(self.status(), "held")  # This also gives a signalled helper time to react.
        self.assertFalse((self.folder / "cleaning").exists())
        return holder

    def test_a_forwarded_signal_spares_other_sessions_until_the_command_has_exited(self) -> None:
        for number in signal.SIGTERM, signal.SIGINT:
            with self.subTest(number):
                holder = self.start_a_server_and_signal_it(number)
                (self.folder / "exit").touch()
                self.await_file("cleaning")
                (self.folder / "finish").touch()
                self.assertEqual(holder.wait(TIMEOUT), 0)
                self.assertTrue((self.folder / "done").exists())

    def test_a_loss_after_a_forwarded_signal_stops_other_sessions(self) -> None:
        holder = self.start_a_server_and_signal_it(signal.SIGTERM)
        self.cluster.ask("unlock", "a")
        self.assertEqual((holder.wait(TIMEOUT), state_of(self.tool)), (122, "Z"))

    def test_ctrl_c_reaches_other_groups_again_and_again(self) -> None:
        holder = self.start(DAEMON.replace("sleep", "exec sleep"), at_terminal=True)
        os.write(self.keyboard, CTRL_C)
        self.await_file("cleaning")
        eventually(lambda: "keeping a until" in self.errors())
        (self.folder / "cleaning").unlink()
        os.write(self.keyboard, CTRL_C)
        self.await_file("cleaning")
        self.assert_waits_for_the_tool(holder, -signal.SIGINT)

    def test_a_loss_kills_other_groups(self) -> None:
        for script in ESCAPES:
            with self.subTest(script):
                holder = self.start(script)
                self.cluster.ask("unlock", "a")
                self.assertEqual(holder.wait(TIMEOUT), 122)
                self.assertEqual(state_of(self.tool), "Z")

    def test_other_groups_die_if_lockctl_or_its_guard_is_killed(self) -> None:
        for script, kills_guard, at_terminal in itertools.product(ESCAPES, (False, True), (False, True)):
            with self.subTest(script, kills_guard=kills_guard, at_terminal=at_terminal):
                holder = self.start(f"echo $PPID >guard; {script}", "--shared", "--ttl=120s", "--grace=0s",
                                    at_terminal=at_terminal)
                os.kill(int((self.folder / "guard").read_text()) if kills_guard else -holder.pid, signal.SIGKILL)
                self.assertIn(holder.wait(TIMEOUT), (-signal.SIGKILL, 137))
                self.assertTrue(eventually(lambda: state_of(self.tool) == "Z"))

    def test_continuing_lockctl_also_continues_its_guard(self) -> None:
        holder = self.start(f"echo $PPID >guard; kill -STOP $PPID; {JOB}")
        guard = int((self.folder / "guard").read_text())
        self.assertTrue(eventually(lambda: state_of(guard) == "T"))
        self.assertTrue(eventually(lambda: holder.send_signal(signal.SIGCONT) or state_of(guard) != "T"))
        (self.folder / "finish").touch()
        self.assertEqual(holder.wait(TIMEOUT), 0, self.errors())

    def test_a_child_that_lockctl_has_inherited_is_not_part_of_the_job(self) -> None:
        for number in ("TERM", "KILL"):
            with self.subTest(number):
                script = f"sleep 300 >&- & echo $!; exec \"$@\" -- sh -c 'kill -{number} $PPID; exec sleep 300'"
                done = subprocess.run(["sh", "-c", script, "sh", BIN / "lockctl", "lock", number, "--endpoints",
                                       self.cluster.endpoints[0]], stdout=subprocess.PIPE, timeout=TIMEOUT)
                os.kill(int(done.stdout), signal.SIGUSR1)
                self.assertEqual(os.waitpid(int(done.stdout), 0)[1], signal.SIGUSR1)

    def test_the_job_of_a_nested_lockctl_gets_term_only_from_that_lockctl(self) -> None:
        # The inner lockctl ignores TERM, and so forwards none.
        holder = self.start(f"env --ignore-signal=TERM {BIN}/lockctl lock b --ttl=120s --grace=0s "
                            f"--endpoints {self.cluster.endpoints[0]} -- {JOB}")
        holder.terminate()
        self.assertTrue(eventually(lambda: "keeping a until" in self.errors()))
        self.cluster.ask("unlock", "a")
        self.assertEqual(holder.wait(TIMEOUT), 122)
        self.assertEqual(state_of(self.tool), "Z")
        self.assertFalse((self.folder / "cleaning").exists())

    def test_a_normal_exit_releases_at_once_and_spares_a_daemon(self) -> None:
        for at_terminal in (False, True):
            with self.subTest(at_terminal=at_terminal):
                holder = self.start(f"{RUN_TOOL} & until [ -e pid ]; do sleep 0.02; done", at_terminal=at_terminal)
                self.assertEqual(holder.wait(TIMEOUT), 0)
                self.assertEqual((self.status(), self.errors()), ("free", ""))
                (self.folder / "finish").touch()
                self.await_file("done")

    def test_a_signal_to_both_lockctl_and_its_guard_arrives_once(self) -> None:
        (self.folder / "tool.py").write_text(COUNTER)
        # The kernel never merges real-time signals, so they show every duplicate.
        for number, targets, count in ((signal.SIGTERM, "lockctl guard", 1), (signal.SIGRTMIN, "guard lockctl", 1),
                                       (signal.SIGRTMIN, "lockctl lockctl", 2), (signal.SIGRTMIN, "guard guard", 2)):
            with self.subTest(targets):
                holder = self.start(f"echo $PPID >guard; exec {RUN_TOOL}")
                pids = {"lockctl": holder.pid, "guard": int((self.folder / "guard").read_text())}
                for target in targets.split():
                    os.kill(pids[target], number)
                os.kill(pids["guard"], signal.SIGRTMAX)
                self.assertEqual(holder.wait(TIMEOUT), count)

    def test_every_stop_reaches_other_groups(self) -> None:
        for number, exit_status, tool in ((signal.SIGHUP, 0, "setsid --fork"), (signal.SIGHUP, 0, "timeout 300"),
                                          (signal.SIGPIPE, 141, "timeout 300")):
            with self.subTest(number, tool=tool):
                holder = self.start(f"trap 'exit 0' HUP; {tool} {RUN_TOOL} & {IDLE}")
                holder.send_signal(number)
                self.await_file("cleaning")
                self.assert_waits_for_the_tool(holder, exit_status)
                self.assertRegex(self.errors(), rf"sent TERM to .*\b{self.tool} \(python")

    def break_pipe_beside_a_daemon(self, *flags: str) -> tuple[subprocess.Popen[bytes], int]:
        """Returns lockctl while it waits for the tool, and the id of the daemon."""
        holder = self.start(f"id=$(setsid --fork sh -c 'echo $$; exec sleep 300 >&-'); echo $id >daemon; {JOB}", *flags)
        daemon = int((self.folder / "daemon").read_text())
        self.addCleanup(kill_if_running, daemon)
        holder.send_signal(signal.SIGPIPE)
        self.assertTrue(eventually(lambda: (self.folder / "cleaning").exists() or holder.poll() is not None))
        return holder, daemon

    def test_a_broken_pipe_spares_only_a_daemon(self) -> None:
        holder, daemon = self.break_pipe_beside_a_daemon()
        self.assert_waits_for_the_tool(holder, 141)
        self.assertIn(state_of(daemon), "RSD")

    def test_kill_after_spares_a_daemon_after_a_broken_pipe(self) -> None:
        holder, daemon = self.break_pipe_beside_a_daemon("--ttl=120s", "--grace=0s", "--kill-after=200ms")
        self.assertEqual((holder.wait(TIMEOUT), state_of(self.tool)), (141, "Z"))
        self.assertIn(state_of(daemon), "RSD")

    def test_a_loss_after_a_broken_pipe_stops_a_daemon(self) -> None:
        holder, daemon = self.break_pipe_beside_a_daemon()
        self.cluster.ask("unlock", "a")
        self.assertEqual((holder.wait(TIMEOUT), state_of(daemon)), (122, "Z"))

    def test_a_process_that_ignores_the_signal_gets_term(self) -> None:
        for prefix, at_terminal in itertools.product(("", "setsid"), (False, True)):
            with self.subTest(prefix, at_terminal=at_terminal):
                # A script's background jobs ignore INT. The KILL would come before the TERM for handlers.
                holder = self.start(f"{prefix} sh -c \"trap ': >done; exit' TERM; echo \\$\\$ >id; mv id pid; {IDLE}\" & wait",
                                    "--ttl=120s", "--grace=0s", "--kill-after=9s", at_terminal=at_terminal)
                if at_terminal:
                    os.write(self.keyboard, CTRL_C)
                else:
                    holder.send_signal(signal.SIGINT)
                self.assertIn(holder.wait(TIMEOUT), (130, -signal.SIGINT))
                self.assertTrue((self.folder / "done").exists())
                self.assertEqual(self.status(), "free")

    def test_a_process_that_handles_the_signal_has_time_to_clean_up_before_term(self) -> None:
        (self.folder / "tool.py").write_text(TOOL.replace(", signal.SIGTERM", ""))
        holder = self.start(JOB)
        began = time.monotonic()
        holder.send_signal(signal.SIGINT)
        self.assertEqual(holder.wait(TIMEOUT), 130)
        self.assertGreaterEqual(time.monotonic() - began, 10)
        self.assertEqual(state_of(self.tool), "Z")

    def test_a_fatal_hup_stops_a_daemon(self) -> None:
        holder = self.start(f"setsid --fork {RUN_TOOL}; {IDLE}")
        holder.send_signal(signal.SIGHUP)
        self.await_file("cleaning")
        self.assert_waits_for_the_tool(holder, 129)

    def test_ctrl_c_after_a_reload_stops_a_daemon(self) -> None:
        holder = self.start(f"trap ': >reloaded' HUP; trap 'exit 0' INT; setsid --fork {RUN_TOOL}; {IDLE}", at_terminal=True)
        holder.send_signal(signal.SIGHUP)
        self.await_file("reloaded")
        os.write(self.keyboard, CTRL_C)
        self.await_file("cleaning")
        self.assert_waits_for_the_tool(holder, 0)

    def test_the_group_may_clean_up_while_the_lock_is_in_danger(self) -> None:
        holder = self.start(JOB, "--max-hold=8s", "--kill-after=4s", "--ttl=120s", "--grace=0s")
        self.await_file("cleaning")
        self.assertTrue(eventually(lambda: state_of(self.tool) == "Z" or state_of(os.getpgid(self.tool)) == "Z"))
        (self.folder / "finish").touch()
        self.assertEqual(holder.wait(TIMEOUT), 122)
        self.assertTrue((self.folder / "done").exists())

    def test_the_group_is_killed_if_the_lock_is_lost_during_the_wait(self) -> None:
        holder = self.start(JOB)
        holder.terminate()
        eventually(lambda: "keeping a until" in self.errors() or holder.poll() is not None)
        self.cluster.lockctl("unlock", "a")
        self.assertEqual(holder.wait(TIMEOUT), 122)
        self.assertEqual(state_of(self.tool), "Z")


unittest.main()
