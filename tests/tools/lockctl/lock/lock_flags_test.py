"""The flags, messages and views of lockctl lock and elect. Tests that depend on timeouts are in lock_timing_test.py."""
import configparser
import contextlib
import json
import re
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

import lockd
from lockctl_runs import HOLD, STEADY, LockctlTest, run_side_by_side
from nodes import BIN, eventually, free_address

ONCE = ("--at-least=23h", "--until-done", *STEADY)
EXAMPLES = Path(__file__).parents[4] / "tools/package/examples"


class LockFlagsTest(LockctlTest):
    def test_the_flags_of_flock_decide_what_happens_at_a_busy_lock(self) -> None:
        self.hold("-s", "a")
        for line, status in (("lock -n a", 124), ("lock -nx a", 124), ("lock -ns a", 9), ("lock -nsx a", 124),
                             ("lock -nxs a", 9), ("lock -sxs --nonblock a", 9), ("lock -nE0 a", 0), ("lock -w 1000 -n a", 124),
                             ("lock -w .007 -E 255 a", 255), ("lock -w0 a", 124), ("lock a --wait 0 --grace 0", 124),
                             ("lock a --wait 1e-2 --conflict-exit-code=7", 7), ("lock -w 10ms a", 124), ("lock -w .0001 b", 9),
                             ("lock -n b/1 b/2", 9), ("elect -n -E 1 a", 1), ("elect -w 0.5 b", 9)):
            with self.subTest(line):
                self.start(*line.split(), "-c", "exit 9").exits(status)

    def test_a_doubtful_name_is_locked_with_a_warning(self) -> None:
        for line, name in (("job env nobody", "env"), ("job /bin/sh", "/bin/sh"), ("job --try 2h", "2h"), ("-n 3 job", "3")):
            with self.subTest(line):
                run = self.start("lock", *line.split(), "--", "printenv", "LOCKD_LOCKS").exits(0)
                self.assertIn(name, run.out.split())
                self.assertIn(f'warning: "{name}" is taken as a lock name', run.err)
        self.start("acquire", "b", "--try", "1h", "--lease-file=lease").exits(0).expect('warning: "1h"')
        for line in ("env", "-n 3", "17 42", "job /etc /etc/passwd", "job --also exclusive:env"):
            with self.subTest(line):
                self.assertEqual(self.start("lock", *line.split(), "--", "true").exits(0).err, "")

    def test_spaces_around_endpoints_are_ignored(self) -> None:
        endpoints = f"{free_address(self)} , {self.cluster.endpoints[0]} "
        self.start("lock", "a", "--endpoints", endpoints, "--", "true").exits(0)
        self.start("lock", "a", "--", "true", LOCKD_ENDPOINTS=endpoints).exits(0)

    def test_c_runs_a_line_with_the_shell_of_the_user(self) -> None:
        line = "[ 1 ] && echo $0 | cat"
        self.assertEqual(self.start("lock", "a", "-c", line).exits(0).out, "/bin/sh\n")
        self.assertEqual(self.start("lock", "--command", line, "a", SHELL="/bin/bash").exits(0).out, "/bin/bash\n")
        self.start("lock", "a", "-c", "").exits(0)

    def test_usage_errors_name_the_remedy(self) -> None:
        for line, text in (("a -E 256 -c true", "0..255"), ("a -E -1 -c true", "0..255"), ("a -w -1 -c true", "out of range"),
                           ("a -w 1e30 -c true", "out of range"), ("a -w nan -c true", "not a duration"),
                           ("a -c", "needs a value"), ("a -c true -- true", "only one"), ("a -c echo hello", "in quotes"),
                           ("a sh -c true", "lockctl lock a -- sh -c true"), ("-n a b true", "lockctl lock -n a b -- true"),
                           ("a -x --mode shared -c true", "--exclusive cannot be combined"), ("a -q --verbose -c true", "--quiet"),
                           ("a --until-done -c true", "needs --at-least"),
                           ("a -s --at-least 1h --until-done -c true", "exclusive")):
            with self.subTest(line):
                self.assertIn(text, self.start("lock", *line.split()).exits(2).err)

    def test_the_http_port_of_a_node_ends_a_wait_at_once(self) -> None:
        job = self.start("lock", "a", "--wait=1h", f"--endpoints={self.cluster.sites[0]}", "--", "true")
        self.assertIn("this is not the client port", job.exits(123).err)

    def test_quiet_hides_a_busy_lock_but_no_error(self) -> None:
        self.hold("a")
        self.assertIn("a is held by", self.start("lock", "a", "--try", "-E0", "--", "false").exits(0).err)
        for flag in ("--try", "--wait=10ms"):
            self.assertEqual(self.start("lock", "a", flag, "--quiet", "-E0", "--", "false").exits(0).err, "")
        self.assertIn("cannot run", self.start("lock", "b", "-qE0", "--", "no-such-command").exits(127).err)
        down = self.start("lock", "a", "-nqE0", "--timeout=100ms", "-c", "true", LOCKD_ENDPOINTS=free_address(self))
        self.assertIn("cannot lock a", down.exits(123).err)

    def test_a_script_with_windows_line_endings_gets_a_hint(self) -> None:
        script = self.cluster.folder / "crlf.sh"
        script.write_bytes(b"#!/bin/sh\r\ntrue\r\n")
        script.chmod(0o755)
        self.assertIn("Windows line endings", self.start("lock", "a", "--", str(script)).exits(127).err)

    def test_until_done_repeats_a_job_until_it_succeeds(self) -> None:
        job = ("lock", "job", "--try", *ONCE)
        self.start(*job, "--", "false").exits(1)
        self.start(*job, "--", "no-such-command").exits(127)
        interrupted = self.start(*job, "-c", "trap 'exit 0' TERM; echo up; read line").expect("up\n")
        self.start(*job, "--", "true").exits(124)
        interrupted.process.terminate()
        interrupted.exits(0)
        self.start(*job, "--", "true").exits(0)
        self.assertIn("job is delayed until", self.start(*job, "--", "true").exits(124).err)
        [mark] = self.read("get", "job")["holders"]
        self.assertAlmostEqual(mark["expiration_time"] - mark["timestamp"], 23 * 3_600_000, delta=60_000)
        self.hold("running")
        self.assertEqual([line.split()[-1] for line in self.cluster.ask("list").splitlines()], ["STATUS", "delayed", "held"])

    def delay(self, *words):
        self.cluster.ask("lock", *words, "--", "true")

    def refusal(self, *words):
        return self.start("lock", *words, "--try", "--", "true").exits(124).err

    def test_a_refusal_names_the_hold_that_decides_how_long_the_wait_is(self) -> None:
        for owner, time in (("short", "1h"), ("long", "3h"), ("medium", "2h")):
            self.delay("mix", "--shared", f"--owner={owner}", f"--at-least={time}")
        self.assertRegex(self.refusal("mix"), "mix is delayed until .* by its last holder, long\n")
        self.hold("mix", "--shared", "--owner=alive")
        self.assertRegex(self.refusal("mix"), r"mix is held by alive since \S+\n")
        pool = ("pool", "--permits=1", "--of=2")
        for owner in ("first", "second"):
            self.delay(*pool, f"--owner={owner}", "--at-least=1h")
        self.assertIn("by its last holder, first\n", self.refusal(*pool))

    def test_a_refusal_is_true_of_holds_that_the_node_does_not_list(self) -> None:
        pool = ("pool", "--permits=1", "--of=101")
        for _ in range(101):
            self.delay(*pool, "--at-least=1h")
        self.assertIn("pool is blocked by 101 holds\n", self.refusal("pool"))
        waiter = self.start("lock", *pool, "--verbose", "--", "true").expect("waiting for pool, ")
        waiter.process.terminate()
        self.assertIn("waiting for pool, blocked by 101 holds", waiter.exits(143).err)

    def test_until_done_waits_without_blocking_the_mark(self) -> None:
        first = self.start("lock", "x", "y", *ONCE, "-c", "echo up; read line").expect("up\n")
        second = self.start("lock", "x", "y", *ONCE, "--verbose", "-c", "echo up; cat").expect("waiting for x")
        first.close_input().exits(1)
        second.expect("up\n")
        third = self.start("lock", "x", *ONCE, "--verbose", "-c", "echo ran").expect("waiting for x")
        second.close_input().exits(0)
        self.assertEqual([lock["status"] for lock in self.read("list")], ["delayed", "delayed"])
        third.process.terminate()
        self.assertEqual(third.exits(143).out, "")
        self.start("lock", "y", *ONCE, "-w.2", "--", "true").exits(124)

    def test_until_done_reports_a_job_that_it_cannot_mark(self) -> None:
        job = self.hold("job", "--at-least=1h", "--until-done")
        other = self.start("lock", "job", *STEADY, "--", "true")
        self.await_waiters(1)
        self.assertIn("may run again", job.close_input().exits(123).err)
        other.exits(0)

    def test_a_waiter_that_gets_two_signals_leaves_the_queue(self) -> None:
        self.hold("a")
        waiter = self.start("lock", "a", *STEADY, "--", "true")
        self.await_waiters(1)
        # While the waiter is stopped, the signals pile up, so that it reads them together.
        for number in (signal.SIGSTOP, signal.SIGTERM, signal.SIGUSR2, signal.SIGCONT):
            waiter.process.send_signal(number)
        self.assertIn(waiter.process.wait(), (128 + signal.SIGTERM, 128 + signal.SIGUSR2))
        self.await_waiters(0)

    def assert_nested_wait_is_reported(self, outer: str, between: str, inner: str) -> None:
        nested = self.start("lock", "a", *STEADY, *outer.split(), "-c", f"echo up; read line; lockctl lock {inner} -- true")
        nested.expect("up\n")
        other = self.start("lock", "a", *STEADY, *between.split(), "--", "true")
        self.await_waiters(1)
        nested.close_input().expect("an enclosing lockctl")
        nested.process.terminate()
        other.exits(0)

    def test_a_nested_reader_behind_a_writer_is_warned(self) -> None:
        self.assert_nested_wait_is_reported("--shared", "", "a --shared")

    def test_a_nested_permit_behind_a_larger_request_is_warned(self) -> None:
        self.assert_nested_wait_is_reported("--permits=1 --of=2", "--permits=2 --of=2", "a --permits=1 --of=2")

    def test_a_wait_for_a_lock_two_levels_up_is_warned(self) -> None:
        self.assert_nested_wait_is_reported("--permits=1 --of=1", "", "b -- lockctl lock a --permits=1 --of=1")

    def test_a_nested_try_names_the_enclosing_lockctl_before_other_holders(self) -> None:
        self.hold("a")
        for outer, inner, text in (("b", "b", "b is held by an enclosing lockctl"),
                                   ("b", "a b", "b is held by an enclosing lockctl"),
                                   ("b --shared", "a b --shared", "a is held by")):
            self.start("lock", *outer.split(), *STEADY, "-c", f"lockctl lock {inner} --try -- true").exits(124).expect(text)

    def test_a_quiet_nested_try_prints_nothing(self) -> None:
        for flags in ("", "--ttl=1m"):  # Only a try with a short TTL travels with the open.
            run = self.start("lock", "b", *STEADY, "-c", f"lockctl lock b {flags} --try --quiet -- true")
            self.assertEqual(run.exits(124).err, "")

    def test_json_draws_no_hint_and_quiet_only_that_of_an_unintended_lock(self) -> None:
        for flag in ("--json", "--quiet"):
            for words in (("lock", "a", "-n", "5", *STEADY, flag, "--", "true"),
                          ("once", "b", "--period=done/1", "--keep=1h", *STEADY, flag, "--", "true"),
                          ("acquire", "c", "-n", "6", "--shared", "--ttl=1m", f"--lease-file=lease{flag}", flag)):
                with self.subTest(words):
                    self.assertEqual("warning" in self.start(*words).exits(0).err, flag == "--quiet" and "-n" in words)

    def test_a_nested_wait_that_can_end_is_not_warned(self) -> None:
        permit = ("a", "--permits=1", "--of=2")
        other = self.hold(*permit)
        nested = self.start("lock", *permit, *STEADY, "--", "lockctl", "lock", *permit, *STEADY, "--verbose", "--", "true")
        nested.expect("waiting for a")
        other.close_input()
        self.assertNotIn("an enclosing lockctl", nested.exits(0).err)

    def test_the_original_text_can_be_read_back(self) -> None:
        name, owner, value = "größe", "Zoë", '{"k":"ä\\n"}\n'
        holder = self.start("lock", name, *STEADY, "--owner", owner, "--value", value, "--json",
                            "-c", 'printf "%s %s\\n" "$LOCKD_LOCK" "$LOCKD_LOCK_TEXT"; cat').expect("\n")
        holder.expect("gr\\xc3\\xb6\\xc3\\x9fe größe\n")
        self.assertEqual(json.loads(holder.err)["lock_id_text"], name)
        lock = self.read("get", name)
        event = json.loads(self.start("watch", name, "--json").expect("\n").out)
        for record in (lock, self.read("list")[0], event):
            self.assertEqual((record["lock_id_text"], record["owner_id_text"]), (name, owner))
            self.assertEqual(record["owner_id"], "Zo\\xc3\\xab")
        self.assertEqual((lock["holders"][0]["value_text"], event["value_text"]), (value, value))
        self.assertEqual(self.read("sessions")[0]["owner_id_text"], owner)
        self.assertIsNone(self.read("get", "\\xff")["lock_id_text"])
        self.start("lock", "a\\x00b", "-c", 'test -z "$LOCKD_LOCK_TEXT"', LOCKD_LOCK_TEXT="outer").exits(0)

    def test_get_shows_the_permits_in_use(self) -> None:
        for permits, of in ((1, 4), (1, 4), (2, 5)):
            self.hold("pool", f"--permits={permits}", f"--of={of}")
        self.assertEqual(self.read("get", "pool")["permits_in_use"], 4)
        self.assertEqual([holder["of"] for holder in self.read("get", "pool")["holders"]], [4, 4, 5])
        for view in ("get", "explain"):
            self.assertRegex(self.cluster.ask(view, "pool"), "1 of 4 permits.*\n.*1 of 4 permits.*\n.*2 of 5 permits")
        self.assertIn("held (oldest: 1 of 4 permits)\n", self.cluster.ask("list"))
        self.assertEqual(self.read("list")[0]["holders"][0]["of"], 4)
        self.assertIn("permits   4 in use\n", self.cluster.ask("get", "pool"))
        self.assertIsNone(self.read("list")[0]["permits_in_use"], "a list has only the oldest hold")

    def test_lockd_knows_every_variable_of_lockctl(self) -> None:
        documented = set(re.findall(r"LOCKD_[A-Z_]+", self.start("manual").exits(0).out))
        exported = set(re.findall(r"^LOCKD_[A-Z_]+", self.start("lock", "a", "--", "env", "-u", "LOCKD_BIN").exits(0).out, re.M))
        self.assertLessEqual(exported, documented)
        check = subprocess.run([BIN / "lockd", "--check-config"], env=dict.fromkeys([*documented, "LOCKD_TYPO"], "1"),
                               cwd=self.cluster.folder, capture_output=True, text=True, check=False)
        self.assertEqual(re.findall(r"ignoring the unknown variable (\w+)", check.stdout + check.stderr), ["LOCKD_TYPO"])

    def test_a_flag_that_another_one_limits_is_noted_at_the_start(self) -> None:
        for flags, note in (("--ttl=60s", "add --grace 1m"), ("--grace=60s", "add --ttl 1m"),
                            ("--max-hold=1m --kill-after=1m", "TERM only just before the end"),
                            ("", None), ("--ttl=60s --grace=5s", None), ("--ttl=5s", None), ("--grace=0s", None)):
            with self.subTest(flags):
                run = self.start("lock", "a", "--verbose", *flags.split(), "--", "true")
                run.process.wait()
                if note is None:
                    self.assertNotIn("note:", run.err)
                else:
                    self.assertIn(note, run.err)
        self.assertNotIn("note:", self.start("lock", "b", "--ttl=60s", "--", "true").exits(0).err)

    def test_watch_starts_with_every_hold(self) -> None:
        self.cluster.ask("lock", "pool", "--permits=1", "--of=3", "--at-least=1h", "--", "true")
        for value in ("first", "second"):
            self.hold("pool", "--permits=1", "--of=3", f"--value={value}")
        for target in ("pool", "--prefix=po"):
            with self.subTest(target):
                lines = self.start("watch", target, "--json").expect('"value_text":"second"').out.splitlines()
                self.assertEqual([(each["event"], each["value"], each["starts_over"]) for each in map(json.loads, lines)],
                                 [("state", "first", True), ("state", "second", False)])

    def test_watch_shows_a_state_without_holds(self) -> None:
        self.cluster.ask("lock", "deploy", "--at-least=8h", "--", "true")
        for target, text, status in (("deploy", "deploy: delayed", "delayed"), ("other", "other: free", "free"),
                                     ("--prefix=empty/", "no lock is held", "free")):
            with self.subTest(target):
                self.start("watch", target).expect(f" {text}\n")
                state = json.loads(self.start("watch", target, "--json").expect("\n").out)
                self.assertEqual([state[key] for key in ("event", "token", "status", "starts_over", "ends_entry")],
                                 ["state", None, status, True, True])

    def test_a_list_has_the_values_however_large_they_are(self) -> None:
        with lockd.Client(self.cluster.endpoints) as client, contextlib.ExitStack() as holds:
            values = {f"{number:03}".ljust(1024, "n"): f"{number:03}".ljust(4096, "v") for number in range(40)}
            for name, value in values.items():
                holds.enter_context(client.lock(name, value=value.encode()))
            listed = json.loads(self.cluster.ask("list", "--json"))
            self.assertEqual({lock["lock_id"]: lock["holders"][0]["value"] for lock in listed}, values)
            self.assertEqual({lock.name: lock.holders[0].value.decode() for lock in client.list("0")}, values)

    def test_watch_marks_a_restart_of_the_stream(self) -> None:
        self.hold("a")
        self.hold("b")
        watch = self.start("watch", "--json").expect('"lock_id":"a"').expect('"lock_id":"b"')
        self.cluster.ask("lock", "c", "--", "true")
        events = [json.loads(line) for line in watch.expect('"released"').out.splitlines()]
        self.assertEqual([event["starts_over"] for event in events], [True, False, False, False])
        # After a restart, a node has only the events that followed its snapshot.
        self.cluster.ask("snapshot", "take")
        self.cluster.stop(0)
        self.cluster.start(0)
        self.cluster.leader()
        resumed = self.start("watch", "c", "--from=1", "--json").expect("\n")
        self.assertTrue(json.loads(resumed.out)["starts_over"])
        self.start("watch", "c", "--from=1").expect("the current state follows")

    def test_elect_again_waits_for_the_old_group_before_the_next_term(self) -> None:
        script = 'if [ -e pid ]; then kill -0 $(cat pid) || echo alone; exit 9; fi; (trap "" TERM; exec sleep 300) & ' \
                 "echo $! >pid; echo up; wait"
        leader = self.start("elect", "a", "--again", *STEADY, "--", "sh", "-c", script).expect("up\n")
        self.cluster.ask("unlock", "a")
        self.assertIn("unlocked by an operator", leader.exits(9).expect("alone").err)

    def test_the_sample_units_are_valid_and_stop_cleanly(self) -> None:
        for file in (EXAMPLES / "lockctl-lock.service", EXAMPLES / "lockctl-elect.service"):
            text = file.read_text().replace("\\\n", " ").replace("ExecStart=lockctl", f"ExecStart={BIN}/lockctl")
            unit = configparser.ConfigParser(interpolation=None)
            unit.read_string(text)
            self.assertEqual(unit["Service"]["KillMode"], "mixed")
            with self.subTest(file.name):
                if not shutil.which("systemd-analyze"):
                    self.skipTest("systemd-analyze is missing")
                copy = self.cluster.folder / file.name
                copy.write_text(text)
                verified = subprocess.run(["systemd-analyze", "verify", copy], capture_output=True, text=True, check=False)
                self.assertEqual(verified.returncode, 0, verified.stderr)
                self.assertNotIn(file.name, verified.stderr)
            words = shlex.split(unit["Service"]["ExecStart"])
            if words[0] == "/bin/sh":  # tests/once/year_test.py checks the key that the shell computes.
                words = shlex.split(words[2].replace("$$(date +%%F)", "2030-01-15"))[1:]
            (self.cluster.folder / "jobs.env").write_text(f"LOCKD_ENDPOINTS={self.cluster.endpoints[0]}")
            words[words.index("/etc/lockd/jobs.env")] = "jobs.env"
            service = self.start(*words[1:words.index("--")], *STEADY, *HOLD).expect("up\n")
            service.process.terminate()
            service.exits(143)
            self.assertTrue(eventually(lambda: all("/failed/" in lock["lock_id"] for lock in self.read("list"))))


run_side_by_side(LockFlagsTest)
