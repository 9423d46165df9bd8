"""Checks that lockctl's tables fit 80 columns, and that it does not present a part of a list as the whole."""
import contextlib
import os
import subprocess
import termios
import unittest

import lockd
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, eventually

NAME = "billing/invoices/2026-12/customer-4711"
LONG_NAME = "billing/" + "very-long/" * 20 + "späte-42"
OWNER = "billing-worker-7d9f8b6c5-x2k4p:31337"


class TablesTest(unittest.TestCase):
    def on_terminal(self, cluster, *words):
        """Returns the output on a terminal with 80 columns, after checking that it fits."""
        master, slave = os.openpty()
        termios.tcsetwinsize(slave, (24, 80))
        output = b""
        with subprocess.Popen([BIN / "lockctl", "--endpoints", ",".join(cluster.endpoints), "--timeout=30s", *words],
                              stdout=slave):
            os.close(slave)
            with contextlib.suppress(OSError):  # The read fails once lockctl has exited.
                while chunk := os.read(master, 65536):
                    output += chunk
        os.close(master)
        text = output.decode().replace("\r", "")
        self.assertLessEqual(max(map(len, text.splitlines())), 80, "\n" + text)
        return text

    def start_lock(self, cluster, name, owner, *flags):
        process = subprocess.Popen([BIN / "lockctl", "--endpoints", cluster.endpoints[0], "lock", name, "--owner", owner,
                                    *flags, "--", "cat"], stdin=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.enterContext(process)
        self.addCleanup(process.kill)

    def outputs(self, cluster, *words):
        """Returns stdout and stderr. A command that follows events is ended after its first line."""
        with subprocess.Popen([BIN / "lockctl", "--endpoints", cluster.endpoints[0], "--timeout=30s", *words], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            first = process.stdout.readline()
            if words[0] in ("watch", "observe"):
                process.terminate()
            return first + process.stdout.read(), process.stderr.read()

    def test_an_empty_reply_has_its_prefix_only_on_stderr(self):
        """Scripts search the output for the prefix."""
        cluster = Cluster(self, 1, "--segment-bytes=1MiB")
        for command, text in (("list", "no lock is held"), ("jobs", "no job has a marker")):
            with self.subTest(command):
                out, err = self.outputs(cluster, command, "deploy/")
                self.assertEqual(out, text + "\n")
                self.assertIn('the prefix "deploy/"', err)
                self.assertEqual(self.outputs(cluster, command, "deploy/", "--json"), ("[]\n", ""))
        self.assertRegex(self.outputs(cluster, "watch", "--prefix=deploy/", "--from=1@1")[0], r"^\d+ no lock is held\n$")

    def test_a_pattern_draws_a_hint_except_with_json(self):
        cluster = Cluster(self, 1, "--segment-bytes=1MiB")
        cluster.ask("lock", "jobs/a", "star/*", "--at-least=1h", "--", "true")
        for command in ("list", "get", "explain", "jobs", "unlock", "watch", "observe"):
            with self.subTest(command):
                self.assertIn("not as a pattern; to find locks, run lockctl list jobs/\n", self.outputs(cluster, command, "jobs/*")[1])
                self.assertNotIn("pattern", self.outputs(cluster, command, "jobs/*", "--json")[1])
        for command in ("list", "get"):
            self.assertEqual(cluster.lockctl(command, "star/*").stderr, "")

    def test_locks_and_sessions(self):
        cluster = Cluster(self, 1, "--segment-bytes=1MiB")
        cluster.ask("lock", NAME, "--owner", OWNER, "--", "true")
        for number in range(2):
            self.start_lock(cluster, NAME, f"{OWNER}{number}", "--shared", "--value", "v" * 100)
        self.assertTrue(eventually(lambda: "holders   2" in cluster.ask("get", NAME)))
        self.start_lock(cluster, NAME, OWNER + "w")
        self.assertTrue(eventually(lambda: cluster.waiters(NAME) == 1))

        listed = self.on_terminal(cluster, "list")
        self.assertIn(NAME, listed)
        self.assertIn("(no room for TOKEN, SESSION, SINCE;", listed)
        explained = self.on_terminal(cluster, "explain", NAME)
        self.assertRegex(explained, r"(?m)^1 +exclusive .*:31337w +token \d+$")
        self.assertIn("LAST ENDS", explained)
        self.assertIn(OWNER + "w", self.on_terminal(cluster, "sessions"))

        self.enterContext(self.enterContext(lockd.Client(cluster.endpoints, ttl=TIMEOUT)).lock(LONG_NAME))
        self.assertRegex(self.on_terminal(cluster, "list"), r"(?m)^billing/very-long/.*….*/späte-42 ")
        piped = cluster.ask("list")
        self.assertIn(LONG_NAME.replace("ä", r"\xc3\xa4"), piped)
        self.assertEqual(piped.split("\n")[0].split(), ["LOCK", "TOKEN", "OWNER", "SESSION", "SINCE", "WAITERS", "STATUS"])
        self.assertEqual(len(piped.splitlines()), 3)

    def test_status_with_problems(self):
        cluster = Cluster(self, 3, "--segment-bytes=1MiB", "--disk-reserve=1024GiB")
        cluster.stop(2)
        cluster.leader()
        status = self.on_terminal(cluster, "status", "--check")
        for text in (*cluster.endpoints, "VERSION", "no answer", "--disk-reserve"):
            self.assertIn(text, status)

    def test_a_partial_or_stale_list_is_marked(self):
        cluster = SecureCluster(self, 1, "--segment-bytes=1MiB")
        cluster.set_policy('[[rule]]\nwho = ["shop"]\nmay = ["read"]\nnames = ["shop/"]\n')
        for command in ("list", "sessions", "explain"):
            self.assertIn("only what the policy lets you read", cluster.lockctl(command, who="shop").stderr, command)
            self.assertEqual(cluster.lockctl(command).stderr, "")
        self.assertNotIn("policy", cluster.lockctl("list", "shop/", who="shop").stderr)
        self.assertIn("may be out of date", cluster.lockctl("list", "--stale").stderr)


unittest.main()
