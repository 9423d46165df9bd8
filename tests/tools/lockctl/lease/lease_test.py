"""Tests lockctl acquire, renew and release against real nodes. Each test runs in a thread of its own."""
import base64
import concurrent.futures
import itertools
import json
import os
import re
import signal
import subprocess
import threading
import time
from pathlib import Path

from forwarder import Forwarder, frames
from lockctl_runs import SMALL_LOG, FreezingRelay, LockctlTest, Run, run_side_by_side
from lockd.core.wire import crc32c
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, eventually

HELLO, ATTACH, CLOSE = 1, 17, 19  # opcodes
DOCS = Path(__file__).resolve().parents[4] / "docs"
MANUAL_SCRIPT = re.findall(r"(?s)\n(lease=\$\(mktemp.*?)```", (DOCS / "lockctl.md").read_text())[0]


class Relay(Forwarder):
    """Passes frames to one node and back, but disturbs the first request with `opcode`, or all while `persists`.

    With `is_executed`, the node gets the request, and the connection closes in place of the reply. Otherwise the
    request is dropped.
    """
    persists = False

    def __init__(self, test, opcode, is_executed):
        self.opcode, self.is_executed = opcode, is_executed
        self.has_struck = threading.Event()
        super().__init__(test.cluster.endpoints[:1])
        test.addCleanup(self.close)
        self.flag = f"--endpoints={self.address}"

    def intercept(self, requests, replies):
        return (requests, self.disturb(replies)) if self.is_executed else (self.disturb(requests), replies)

    def strikes(self, frame):
        if frame[8] != self.opcode or (self.has_struck.is_set() and not self.persists):
            return False
        self.has_struck.set()
        return True

    def disturb(self, stream):
        for frame in frames(stream):
            if not self.strikes(frame):
                yield frame
            elif self.is_executed:
                return


class FormingRelay(Relay):
    """Sets the cluster id in the node's first hello to 0, as if the cluster formed just afterwards."""

    def __init__(self, test):
        super().__init__(test, HELLO, is_executed=True)

    def disturb(self, stream):
        for frame in frames(stream):
            if self.strikes(frame):
                rest = frame[8:] + b"\x20\0"  # The last value of field 4 counts.
                length = (8 + len(rest)).to_bytes(4, "little")
                frame = length + crc32c(length + rest).to_bytes(4, "little") + rest
            yield frame


class LeaseTest(LockctlTest):
    def setUp(self):
        """Each test calls `use` for the cluster that it needs."""

    def use(self, cluster=None):
        self.cluster = cluster or Cluster(self, 1, SMALL_LOG)
        self.file = self.cluster.folder / "lease"
        return self.cluster

    def give_unconfirmed_leases_their_whole_ttl(self):
        """The cluster then refuses the short TTL that lockctl asks for until it has written the file."""
        self.cluster.ask("settings", "set", "session_ttl_ms_min=20000")

    def ends(self, status, *words, file="lease", who="admin", says=""):
        done = self.cluster.lockctl(*words, f"--lease-file={file}", who=who)
        self.assertEqual(done.returncode, status, f"{words}: {done.stderr}")
        self.assertIn(says, done.stderr)
        self.assertNotIn("lockd1.", done.stdout + done.stderr)
        if status != 0:
            self.assertEqual(done.stdout, "")
        return done

    def acquire(self, *words, **options):
        """Returns the token."""
        return self.ends(0, "acquire", "--ttl=10m", *words, **options).stdout.strip()

    def waiter(self, *words, file="lease"):
        """Queues for the lock a behind a lease in the file `first`."""
        self.acquire("a", file="first")
        waiter = self.start("acquire", "a", "--ttl=10m", f"--lease-file={file}", *words)
        self.await_waiters(1)
        return waiter

    def shell(self, line, **options):
        environment = {**os.environ, "LOCKD_ENDPOINTS": ",".join(self.cluster.endpoints),
                       "PATH": f"{BIN}:{os.environ['PATH']}"}
        return self.enterContext(subprocess.Popen(["bash", "-ec", line], cwd=self.cluster.folder, env=environment, **options))

    def copy(self, content=None, name="copy"):
        (self.cluster.folder / name).write_bytes(self.file.read_bytes() if content is None else content)
        (self.cluster.folder / name).chmod(0o600)

    def await_status(self, name, status):
        self.assertTrue(eventually(lambda: time.sleep(0.2) or self.read("get", name)["status"] == status))

    def assert_nothing_left(self):
        self.assertEqual((self.read("list"), self.read("sessions"), list(self.cluster.folder.glob("*lease*"))), ([], [], []))

    def check_life_cycle(self):
        token = self.acquire("a", "--owner=job-7", "--value=v")
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)
        lock = self.read("get", "a")
        self.assertEqual((lock["token"], lock["owner_id"], lock["holders"][0]["value"]), (token, "job-7", "v"))
        self.assertEqual(self.read("sessions")[0]["grace_ms"], 0)
        self.assertGreater(self.read("sessions")[0]["remaining_ms"], 300_000)
        self.ends(124, "acquire", "a", "--try", "--ttl=10m", file="lease2", says="held by job-7")
        self.ends(2, "acquire", "b", "--ttl=10m", says=f"still has a live lease on a (token {token})")
        self.copy()
        renewed = self.ends(0, "renew", file="copy")
        self.assertEqual((renewed.stdout, renewed.stderr), ("", ""))
        self.assertGreater(self.read("get", "a")["expiration_time"], lock["expiration_time"])
        self.ends(0, "release")
        self.assert_nothing_left()
        for command in ("renew", "release"):
            self.ends(122, command, says="does not exist")
        self.ends(122, "renew", file="copy", says=f"lost a (token {token})")
        self.assertGreater(int(self.acquire("a", file="copy")), int(token))
        self.cluster.ask("unlock", "a")
        self.ends(122, "release", file="copy", says="unlocked by an operator")
        self.assert_nothing_left()

    def test_a_lease_lasts_from_acquire_to_release(self):
        self.use()
        self.check_life_cycle()

    def test_leases_work_with_a_high_minimum_ttl(self):
        self.use()
        self.give_unconfirmed_leases_their_whole_ttl()
        self.check_life_cycle()

    def test_json_describes_a_lease_on_several_names(self):
        self.use()
        lease = json.loads(self.acquire("b", "ä", "--shared", "--also=exclusive:a", "--json"))
        self.assertEqual([self.read("get", name)["mode"] for name in "abä"], ["exclusive", "shared", "shared"])
        lock = self.read("get", "a")
        renewed, released = (json.loads(self.ends(0, command, "--json").stdout) for command in ("renew", "release"))
        for shown in (lease, renewed, released):
            self.assertIn(shown.pop("valid_ms"), [0] if shown is released else range(1, 600_001))
            self.assertEqual(shown, {"lock_id": "a", "lock_id_text": "a", "lock_ids": ["a", "b", r"\xc3\xa4"],
                                     "token": lock["token"], "session_id": lock["session_id"], "fence_floor": lock["token"],
                                     "previous": "released", "ttl_ms": 600_000})

    def test_an_expired_lease_stays_lost_and_does_not_block_the_next_job(self):
        self.use()
        self.acquire("a", "--ttl=5s")
        # The attempts must not keep the old lease alive.
        again = ("acquire", "a", "--ttl=10m", "--lease-file=lease", "--json")
        self.copy()
        attempts = []
        self.assertTrue(eventually(lambda: time.sleep(0.5) or attempts.append(self.cluster.lockctl(*again))
                                   or attempts[-1].returncode != 2))
        self.assertEqual(json.loads(attempts[-1].stdout)["previous"], "expired")
        for command in ("renew", "release"):
            self.ends(122, command, file="copy", says="has expired")
        self.assertEqual(len(self.read("sessions")), 1)
        self.ends(0, "release")

    def test_a_revoked_lease_is_lost_and_only_release_confirms_it(self):
        self.use()
        self.acquire("a")
        self.cluster.ask("unlock", "a")
        self.ends(122, "renew", says="unlocked by an operator")
        self.assertEqual(self.read("get", "a")["holders"][0]["state"], "revoked")
        self.ends(122, "release")
        self.assert_nothing_left()
        self.acquire("a")
        self.cluster.ask("unlock", "a", "--now")
        self.ends(122, "renew", says="unlocked by an operator")
        self.cluster.ask("session", "end", json.loads(self.acquire("a", "--json"))["session_id"])
        self.ends(122, "renew", says="revoked")

    def test_a_revoked_lease_is_not_replaced_while_it_blocks_the_lock(self):
        self.use()
        again = ("acquire", "a", "--ttl=10m", "--wait=3s")
        self.acquire("a")
        self.cluster.ask("unlock", "a")
        self.ends(2, *again, says="stop its work, and then run lockctl release")
        self.ends(122, "release")
        session = json.loads(self.ends(0, *again, "--json").stdout)["session_id"]
        text = self.file.read_text()
        self.cluster.ask("session", "end", session)
        self.ends(2, *again, says=f"lockctl session end {session} --now")
        self.assertEqual(self.file.read_text(), text)
        self.cluster.ask("session", "end", session, "--now")
        self.ends(0, *again)

    def wait_into_an_outage(self):
        cluster = self.cluster
        leader = cluster.leader()
        followers = [cluster.nodes[(leader + step) % 3] for step in (1, 2)]
        waiter = self.waiter("--wait=10s", "--timeout=5s")
        for node in followers:
            node.kill()
        return waiter

    def test_a_wait_that_ends_during_an_outage_does_not_report_busy(self):
        self.use(Cluster(self, 3, SMALL_LOG))
        self.wait_into_an_outage().exits(123)

    def test_an_unconfirmed_withdrawal_is_reported_if_the_request_has_its_whole_ttl(self):
        self.use(Cluster(self, 3, SMALL_LOG))
        self.give_unconfirmed_leases_their_whole_ttl()
        self.wait_into_an_outage().exits(123).expect("may still be granted")

    def test_max_hold_ends_a_lease_that_is_renewed(self):
        self.use()
        self.assertLessEqual(json.loads(self.acquire("a", "--max-hold=6s", "--lock-delay=10m", "--json"))["valid_ms"], 6_000)
        self.await_status("a", "delayed")
        self.ends(122, "renew", says="maximum hold time")
        self.ends(122, "release", says="maximum hold time")
        self.assertEqual((self.read("get", "a")["status"], self.read("sessions")), ("delayed", []))

    def test_at_least_applies_after_a_release(self):
        self.use()
        self.acquire("a", "--at-least=1h")
        self.ends(0, "release")
        self.assertEqual(self.read("get", "a")["status"], "delayed")

    def test_a_wait_does_not_shorten_the_lease(self):
        self.use()
        waiter = self.waiter("--json")
        time.sleep(1)
        self.ends(2, "acquire", "b", says="another lockctl acquire is using lease")
        before_grant = time.monotonic()
        self.ends(0, "release", file="first")
        valid_ms = json.loads(waiter.exits(0).out)["valid_ms"]
        # The TTL counts from a moment after the grant.
        self.assertGreaterEqual(valid_ms, 600_000 - 1_001 * (time.monotonic() - before_grant))
        # The grant is acknowledged, so it no longer counts towards the quota of waiters.
        self.assertRegex(json.dumps(self.read("whoami")), r'"waiters".{0,20}"used": 0')

    def test_a_signal_during_the_wait_leaves_nothing(self):
        self.use()
        waiter = self.waiter()
        waiter.process.terminate()
        self.assertEqual(waiter.exits(143).out, "")
        self.ends(0, "release", file="first")
        self.assert_nothing_left()

    def grant_to_stopped_waiter(self, *words):
        waiter = self.waiter(*words)
        waiter.process.send_signal(signal.SIGSTOP)
        self.ends(0, "release", file="first")
        self.assertEqual(self.read("get", "a")["status"], "held")
        return waiter

    def test_a_signal_just_after_the_grant_leaves_nothing(self):
        self.use()
        waiter = self.grant_to_stopped_waiter("--at-least=1h")
        waiter.process.send_signal(signal.SIGHUP)
        waiter.process.send_signal(signal.SIGCONT)
        self.assertEqual(waiter.exits(129).out, "")
        self.assert_nothing_left()

    def test_a_signal_after_the_file_is_written_leaves_nothing(self):
        self.use()
        relay = Relay(self, ATTACH, is_executed=False)
        relay.persists = True
        run = self.start("acquire", "a", "--ttl=10m", "--at-least=1h", "--lease-file=lease", "--timeout=1m", relay.flag)
        self.assertTrue(relay.has_struck.wait(TIMEOUT))
        run.process.terminate()
        relay.persists = False
        self.assertEqual(run.exits(143).out, "")
        self.assert_nothing_left()

    def test_kill_between_grant_and_file_leaves_only_an_unconfirmed_hold(self):
        self.use()
        waiter = self.grant_to_stopped_waiter()
        waiter.process.kill()
        waiter.exits(-signal.SIGKILL)
        self.assertEqual([(file.name, file.stat().st_mode & 0o777) for file in self.cluster.folder.glob("*lease*")],
                         [(".lease.tmp", 0o600)])
        self.assertEqual(json.loads(self.acquire("a", "--json"))["previous"], "expired")
        self.ends(0, "release")
        self.assert_nothing_left()

    def test_a_token_that_cannot_be_printed_leaves_nothing(self):
        self.use()
        line = "exec lockctl acquire a --lease-file=lease --ttl=10m --timeout=1m --at-least=1h"
        self.acquire("a", file="first")
        piped = self.shell(line, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.await_waiters(1)
        piped.stdout.close()
        self.ends(0, "release", file="first")
        self.assertEqual(piped.wait(TIMEOUT), 4)
        self.assertIn(b"could not be written", piped.stderr.read())
        for redirection in (">&-", ">/dev/full"):
            self.assertEqual(self.shell(f"{line} {redirection} 2>&-").wait(TIMEOUT), 4)
            self.assert_nothing_left()

    def test_a_file_that_appears_during_the_wait_is_kept(self):
        self.use()
        waiter = self.waiter()
        self.file.write_text("notes")
        self.ends(0, "release", file="first")
        waiter.exits(123).expect("cannot write the lease file")
        self.assertEqual((self.file.read_text(), self.read("list")), ("notes", []))

    def test_an_unusable_path_is_refused_before_the_lock_is_requested(self):
        folder = self.use().folder
        (folder / "notes").write_text("precious")
        (folder / "zeros").write_bytes(bytes(4096))
        (folder / "erased").write_bytes(b"\xff" * 4096)
        (folder / "link").symlink_to("target")
        os.mkfifo(folder / "pipe")
        index = self.read("get", "a")["applied_index"]
        for file, says in (("notes", "not a lease file"), ("zeros", "not a lease file"), ("erased", "not a lease file"),
                           ("link", "symbolic link"), (".", "directory"), ("pipe", "pipe"),
                           ("no/lease", "No such file"), ("notes/lease", "Not a directory"), ("x" * 300, "too long"),
                           ("", "lease-file"), ("-", "path of a file"), ("lockd-lease:lockd1.abc", "not its content")):
            self.ends(2, "acquire", "a", "--try", file=file, says=says)
        full = self.shell("ulimit -f 0; lockctl acquire a --lease-file=lease", stderr=subprocess.PIPE)
        self.assertEqual(full.wait(TIMEOUT), 2)
        self.assertIn(b"cannot write the lease file", full.stderr.read())
        for command in ("renew", "release"):
            self.assertNotIn("precious", self.ends(2, command, file="notes", says="not a lease file").stderr)
            self.ends(2, command, file=".", says="Is a directory")
        self.assertEqual(((folder / "notes").read_text(), (folder / "target").exists(), list(folder.glob(".*"))),
                         ("precious", False, []))
        self.assertEqual(self.read("get", "a")["applied_index"], index)

    def test_copies_work_after_an_artifact_upload_unless_they_are_damaged(self):
        folder = self.use().folder
        self.acquire("a")
        text = self.file.read_text()
        for content in (text.replace("\n", "\r\n").encode(), text.strip().encode(), text.encode("utf-16")):
            self.copy(content)
            self.ends(0, "renew", file="copy")
        (folder / "copy").chmod(0o444)
        (folder / "link").symlink_to("copy")
        self.ends(0, "renew", file="link", says="chmod 600")
        self.assertEqual(self.shell("lockctl renew --lease-file <(cat lease)").wait(TIMEOUT), 0)
        for name, content, says in (("empty", b"", "is empty"), ("cut", text[:-9].encode(), "truncated")):
            self.copy(content, name)
            self.ends(2, "renew", file=name, says=says)
            (folder / name).chmod(0o666)
            self.acquire(name, file=name)
            self.assertEqual((folder / name).stat().st_mode & 0o777, 0o600)
        self.ends(0, "release", file="link")
        self.assertTrue((folder / "link").exists())  # Both the link and its target stay.
        self.assertEqual(self.read("get", "a")["status"], "free")

    def test_a_lease_is_neither_lost_nor_replaced_at_another_cluster_or_during_an_outage(self):
        other = Cluster(self, 1, SMALL_LOG)
        self.use()
        self.acquire("a")
        commands = (["renew"], ["release"], ["acquire", "a"])
        for words in commands:
            self.ends(123, *words, f"--endpoints={other.endpoints[0]}", says="the lease belongs to cluster")
        self.cluster.stop(0)
        for words in commands:
            self.ends(123, *words, "--timeout=200ms", says="no leader was reached")
        self.cluster.start(0)
        self.ends(0, "release")

    def test_each_command_outlasts_a_silence_that_its_lease_survives(self) -> None:
        self.use()
        self.give_unconfirmed_leases_their_whole_ttl()
        self.acquire("a", file="a")
        self.acquire("b", file="b")
        relay = FreezingRelay(self, lambda frame: frame[8] == ATTACH)
        runs = [self.start("acquire", "c", "--ttl=10m", "--wait=1m", "--lease-file=c", relay.flag)]
        relay.await_freeze()
        runs += [self.start("renew", "--lease-file=a"), self.start("release", "--lease-file=b")]
        time.sleep(7)
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        self.assertEqual([run.process.wait(TIMEOUT) for run in runs], [0, 0, 0], [run.err for run in runs])

    def test_a_renewal_fails_early_enough_to_stop_the_work(self) -> None:
        """It tries for a tenth of the TTL, but at least for 5 s. A release tries for the whole TTL."""
        self.use()
        cases = {"5s": ("renew", "18s"), "7s": ("renew", "70s"), "12s": ("release", "12s")}
        for limit, (command, ttl) in cases.items():
            self.acquire(command + ttl, f"--ttl={ttl}", file=limit)
        self.cluster.stop(0)
        runs = {limit: self.start(command, f"--lease-file={limit}") for limit, (command, _) in cases.items()}
        for limit, run in runs.items():
            run.exits(123).expect(f"within {limit}")

    def test_a_cluster_may_form_after_the_hello(self):
        other = Cluster(self, 1, SMALL_LOG)
        self.use()
        self.acquire("a", FormingRelay(self).flag)
        self.ends(123, "renew", f"--endpoints={other.endpoints[0]}", says="the lease belongs to cluster")
        self.ends(0, "release", FormingRelay(self).flag)
        self.assert_nothing_left()

    def test_a_lease_file_of_0_3_0_may_have_the_cluster_id_0(self):
        self.use()
        self.acquire("a")
        prefix, dot, text = self.file.read_bytes().strip().rpartition(b".")
        ticket = base64.urlsafe_b64decode(text + b"==")[4:] + b"\x08\0"  # The last value of field 1 counts.
        text = base64.urlsafe_b64encode(crc32c(ticket).to_bytes(4, "little") + ticket).rstrip(b"=")
        self.file.write_bytes(prefix + dot + text)
        self.ends(0, "renew")
        self.ends(0, "release")
        self.assert_nothing_left()

    def test_concurrent_renewals_and_a_failover(self):
        cluster = self.use(Cluster(self, 3, SMALL_LOG))
        token = self.acquire("a")
        leader = cluster.leader()
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            renewals = [pool.submit(self.ends, 0, "renew", "--json") for _ in range(12)]
            renewals[0].result()
            cluster.nodes[leader].kill()
            self.assertEqual({json.loads(renewal.result().stdout)["token"] for renewal in renewals}, {token})
            self.copy()
            renewals = [pool.submit(cluster.lockctl, "renew", "--lease-file=copy") for _ in range(8)]
            self.ends(0, "release")
            self.assertLessEqual({renewal.result().returncode for renewal in renewals}, {0, 122})
        self.assert_nothing_left()

    def test_a_release_succeeds_if_its_request_or_reply_is_lost(self):
        self.use()
        for is_executed in (False, True):
            self.acquire("a")
            relay = Relay(self, CLOSE, is_executed)
            self.ends(0, "release", relay.flag)
            self.assertTrue(relay.has_struck.is_set())
            self.assert_nothing_left()

    def test_a_lease_belongs_to_its_principal_and_needs_only_the_right_to_lock(self):
        cluster = self.use(SecureCluster(self, 1, SMALL_LOG))
        cluster.set_policy('[[rule]]\nwho = ["shop"]\nmay = ["lock"]\nnames = ["shop/"]\n')
        self.ends(4, "acquire", "shop/a", who="billing-cron")
        for who, name in (("billing-cron", "billing/a"), ("shop", "shop/a")):
            self.acquire(name, who=who)
            self.ends(2, "acquire", name, who=who, says="live lease")
            self.ends(2, "acquire", "billing/b", who="billing-1", says="live lease")
            for command in ("renew", "release"):
                self.ends(4, command, who="billing-1")
            self.ends(0, "renew", who=who)
            self.copy()
            self.ends(0, "release", who=who)
            self.acquire(name, who=who, file="copy")
            self.ends(0, "release", who=who, file="copy")

    def test_flags_that_do_not_fit_a_lease_are_explained(self):
        cluster = self.use()
        self.ends(2, "acquire", "a", "--grace=5s", says="a lease has no connection")
        self.ends(2, "acquire", "a", "--", "true", says="use lockctl lock")
        self.ends(2, "acquire", "a", "--at-least=1h", "--until-done", says="--until-done")
        self.ends(2, "acquire", "a", "--ttl=2h", says="session_ttl_ms_max")
        self.assert_nothing_left()
        cluster.ask("settings", "set", "session_ttl_ms_max=7200000")
        self.acquire("a", "--ttl=2h")
        self.ends(75, "acquire", "a", "-w", "0.1", "-E", "75", file="lease2")
        Run(self, cluster, "acquire", "b", "--lease-file=lease2").exits(0).expect("the lease ends in 10s")

    def test_a_refused_job_of_the_manual_neither_works_nor_frees_the_lock(self):
        self.use()
        job = "set +e; export TMPDIR=.; " + MANUAL_SCRIPT
        first = self.shell("make() { cat; }; " + job, stdin=subprocess.PIPE)
        self.await_status("deploy/eu", "held")
        self.assertEqual(self.shell("make() { exit 9; }; " + job.replace("--wait 30m", "--try --quiet")).wait(TIMEOUT), 124)
        self.assertEqual(self.read("get", "deploy/eu")["status"], "held")
        first.stdin.close()
        self.assertEqual(first.wait(TIMEOUT), 0)
        self.assert_nothing_left()

    def start_script(self, shell: str, script: str) -> "subprocess.Popen[str]":
        """Runs a script from a file. Returns once it has started `make`, which runs until the input is closed."""
        folder = self.cluster.folder
        (folder / "script").write_text(script)
        (folder / "make").write_text('#!/bin/sh\necho "$1"\nexec cat\n')
        (folder / "make").chmod(0o755)
        process = self.shell(f'PATH=$PWD:$PATH TMPDIR=. exec env --default-signal {shell} script',
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.addCleanup(process.stdin.close)
        self.assertIn(process.stdout.readline(), ("migrate\n", "deploy\n"))
        return process

    def test_a_signal_makes_the_script_of_the_manual_release_after_its_step(self) -> None:
        self.use()
        for shell, number in itertools.product(("bash", "sh"), (signal.SIGTERM, signal.SIGHUP, signal.SIGINT)):
            case = f"{shell}, {number.name}"
            script = self.start_script(shell, MANUAL_SCRIPT)
            script.send_signal(number)
            self.ends(124, "acquire", "deploy/eu", "--wait=1s", file="next")
            self.assertIsNone(script.poll(), case)
            self.assertEqual((script.communicate(timeout=TIMEOUT)[0], script.returncode), ("", 1), case)  # no further step
            self.assert_nothing_left()

    def test_a_cancelled_step_of_the_ci_recipe_does_not_outlive_its_shell(self) -> None:
        self.use()
        steps = re.findall(r"run: (.*make .*)", (DOCS / "recipes.md").read_text())
        self.assertEqual(len(steps), 2)
        (self.cluster.folder / "token").write_text("1")
        for step in steps:
            script = self.start_script("bash -e", f"RUNNER_TEMP=.\n{step}\n")
            script.terminate()
            script.wait(TIMEOUT)
            with self.assertRaises(BrokenPipeError):
                os.write(script.stdin.fileno(), b"to a step that still runs")


if __name__ == "__main__":
    run_side_by_side(LeaseTest)
