"""A node that other machines can reach refuses unsafe settings, and its advice works. Each test has its own network. Needs root."""
import ctypes
import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import lockd
from nodes import BIN, TIMEOUT, Cluster, Node, SecureCluster, eventually

CLONE_NEWNS, CLONE_NEWNET = 0x00020000, 0x40000000
SMALL = "--segment-bytes=1MiB"
TLS = ("--certificate=node.crt", "--key=node.key", "--authority=authority.crt")
FIRST = ("--client-listen=10.0.0.1:7420", "--peer-listen=10.0.0.1:7421")
# The first flag of each row is the one that the refusal names.
BEYOND_LOOPBACK = (
    "--client-listen=10.0.0.1:7420",
    "--peer-listen=10.0.0.1:7421",
    "--api-listen=10.0.0.1:7423",
    "--peer-listen=[fd00::1]:7421",
    "--client-listen=0.0.0.0:7420 --client-advertise=localhost:7420",
    "--peer-listen=[::]:7421 --peer-advertise=localhost:7421",
    "--client-listen=far.test:7420",
    "--client-listen=127.far.test:7420",
    "--client-advertise=10.0.0.1:7420",
    "--peer-advertise=unknown.test:7421",
)
ON_LOOPBACK = (
    "",
    "--tls=required",
    "--client-listen=127.0.0.2:7420 --peer-listen=[::1]:7421 --api-listen=localhost:7423",
    "--client-listen=near.test:7420 --peer-listen=near.test:7421",
    "--client-advertise=localhost:7420 --peer-advertise=[::1]:7421",
    "--http-listen=0.0.0.0:7422",
)
OPEN_PAGES = ("/health", "/health/live", "/metrics", "/", "/page.js")
LOCK_PAGES = ("/locks", "/explain/secret", "/overview", "/data/locks", "/data/lock?name=secret", "/data/sessions")


def run(*words):
    subprocess.run(words, check=True, env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"})


class OwnNetwork(unittest.TestCase):
    def setUp(self):
        self.assertEqual(ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET), 0, "no namespaces")
        run("mount", "--make-rprivate", "/")
        run("ip", "link", "set", "lo", "up")
        for address in "10.0.0.1/32", "10.0.0.2/32", "fd00::1/128":
            run("ip", "address", "add", address, "dev", "lo", *["nodad"] * (":" in address))
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "hosts").write_text("127.0.0.1 localhost\n127.0.1.1 near.test\n10.0.0.1 far.test 127.far.test\n")
        run("mount", "--no-mtab", "--bind", self.folder / "hosts", "/etc/hosts")
        self.addCleanup(run, "umount", "--no-mtab", "/etc/hosts")
        self.succeed("lockd", "certificates", ".", "--clients=admin",
                     "--hosts=10.0.0.1,10.0.0.2,fd00::1,far.test,127.far.test")

    def attempt(self, program, *words):
        return subprocess.run([BIN / program, *words], cwd=self.folder, capture_output=True, text=True, check=False,
                              timeout=TIMEOUT)

    def succeed(self, program, *words):
        done = self.attempt(program, *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def start(self, *flags):
        """Also expects --check-config to accept the flags."""
        self.succeed("lockd", SMALL, *flags, "--check-config")
        return Node(self, self.folder, BIN / "lockd", SMALL, *flags, log=f"log-{os.urandom(4).hex()}").await_log("clients at")

    def refusal(self, *flags):
        """Returns the message with which both --check-config and a start exit."""
        checked = self.attempt("lockd", SMALL, *flags, "--check-config")
        self.assertEqual((checked.returncode, checked.stdout), (2, ""), checked.stderr)
        started = self.attempt("lockd", SMALL, *flags)
        self.assertEqual(started.returncode, 2, started.stderr)
        message = checked.stderr.splitlines()[-1]
        self.assertIn(message, started.stderr)
        return message

    def follow(self, message, *flags):
        """Starts a new node with the flag that the message offers, and another with its line."""
        line, flag = re.search("add the line `(.*)`, or the flag `(.*)`", message).groups()
        (self.folder / "conf").write_text(line + "\n")
        for advice in shlex.split(flag), ["--config=conf"]:
            self.start(*flags, *advice).stop()
            shutil.rmtree(self.folder / "lockd-data")

    def paste(self, output):
        return self.start(*shlex.split(re.search(r"(?m)^  lockd (.*)$", output)[1]))

    def await_voters(self, count, *flags):
        def roles():
            return [each["role"] for each in json.loads(self.succeed("lockctl", *flags, "member", "list", "--json"))]

        self.assertTrue(eventually(lambda: roles() == ["voter"] * count), roles())


class PlainPortsTest(OwnNetwork):
    def test_a_node_without_certificates_needs_tls_optional(self):
        for row in BEYOND_LOOPBACK:
            with self.subTest(row):
                flags = [*row.split(), "--peers=1=localhost:7421"]
                message = self.refusal(*flags)
                self.assertIn(flags[0].replace("=", " ") + " is not on loopback", message)
                self.assertIn("lockd certificates", message)
                self.follow(message, *flags)

    def test_an_existing_node_is_refused_too_and_keeps_its_locks(self):
        flags = (*FIRST, "--peers=1=10.0.0.1:7421")
        lockctl = ("lockctl", "--timeout=30s", "--endpoints=10.0.0.1")
        node = self.start(*flags, "--tls=optional")
        token = self.succeed(*lockctl, "acquire", "job", "--ttl=1h", "--lease-file=lease").strip()
        self.assertEqual(self.attempt("lockd", *flags, "--check-config").returncode, 2)
        node.stop()
        self.assertIn("without TLS", self.refusal(*flags, "--tls=required"))
        self.start(*flags, "--tls=optional")
        self.assertIn(token, self.succeed(*lockctl, "get", "job"))

    def test_loopback_needs_no_flag(self):
        for row in ON_LOOPBACK:
            with self.subTest(row):
                self.start(*row.split()).stop()
                shutil.rmtree(self.folder / "lockd-data")

    def test_the_commands_that_member_add_and_restore_print(self):
        lockctl = ("--timeout=30s", "--endpoints=10.0.0.1")
        self.start(*FIRST, "--tls=optional", "--peers=1=10.0.0.1:7421").await_log("serving as leader").stop()
        first = self.start(*FIRST, "--tls=optional")
        second = self.paste(self.succeed("lockctl", *lockctl, "member", "add", "10.0.0.2:7421"))
        self.await_voters(2, *lockctl)
        for node in second, first:
            node.stop()
        self.succeed("lockd", "salvage", "lockd-data", "backup", "--accept-lost-grants", *FIRST)
        for number, flags in enumerate((FIRST, ["--peers=1=10.0.0.1:7421"], [*FIRST, "--tls=optional"])):
            node = self.paste(self.succeed("lockd", "restore", "backup", f"--data-dir=restored-{number}", *flags))
            self.succeed("lockctl", *lockctl, "lock", "job", "--", "true")
            node.stop()
        for flags in [], [*FIRST, *TLS]:
            self.assertNotIn("--tls", self.succeed("lockd", "restore", "backup", f"--data-dir=safe-{len(flags)}", *flags))


class EmptyDirectoryTest(OwnNetwork):
    ADMIN = ("--timeout=30s", "--endpoints=10.0.0.1", "--authority=authority.crt", "--certificate=admin.crt", "--key=admin.key")

    def test_it_needs_peers_or_join(self):
        for row in BEYOND_LOOPBACK:
            with self.subTest(row):
                message = self.refusal(*row.split(), *TLS)
                self.assertIn("needs --peers or --join", message)
                self.follow(message, *row.split(), *TLS)

    def test_a_refused_directory_still_serves_any_new_member(self):
        self.refusal(*FIRST, *TLS)
        self.start(*FIRST, *TLS, "--node-id=4", "--cluster-name=other", "--join=10.0.0.2:7421").await_log("waiting to join")

    def test_a_used_directory_needs_neither(self):
        self.start(*TLS).await_log("serving as leader").stop()
        self.start(*FIRST, *TLS).await_log("serving as leader").stop()
        (self.folder / "lockd-data/members").unlink()
        self.assertEqual(self.attempt("lockd", SMALL, *FIRST, *TLS).returncode, 14)

    def test_a_cluster_grows_only_from_a_node_that_cannot_form_a_second_one(self):
        first = self.start(*FIRST, *TLS, "--peers=1=10.0.0.1:7421")
        tls = lockd.tls_context(*(self.folder / name for name in ("authority.crt", "admin.crt", "admin.key")))
        with lockd.Client(["10.0.0.1:7420"], ttl=TIMEOUT, tls=tls) as holder, holder.lock("job") as job:
            refused = self.attempt("lockctl", *self.ADMIN, "member", "add", "10.0.0.2:7421")
            self.assertEqual(refused.returncode, 4, refused.stdout)
            self.assertRegex(refused.stderr, "only itself in --peers.*Remove that setting, restart the node")
            self.await_voters(1, *self.ADMIN)
            first.stop()
            first = self.start(*FIRST, *TLS)
            self.paste(self.succeed("lockctl", *self.ADMIN, "member", "add", "10.0.0.2:7421"))
            self.await_voters(2, *self.ADMIN)
            self.assertIn(str(job.token), self.succeed("lockctl", *self.ADMIN, "get", "job"))
        self.assertNotIn("second cluster", first.stop().log())
        self.start(*FIRST, *TLS, "--peers=1=10.0.0.1:7421").await_log("may form a second cluster").stop()
        shutil.rmtree(self.folder / "lockd-data")
        self.assertIn("has lost its data", self.refusal(*FIRST, *TLS))


class PagesTest(OwnNetwork):
    def move(self, cluster, *flags):
        """Restarts the node with its HTTP port beyond loopback."""
        cluster.stop(0)
        cluster.sites[0] = "10.0.0.1:7422"
        cluster.start(0, *flags)
        cluster.leader()

    def expect(self, cluster, tls, refusal=None, authorization=""):
        for path in OPEN_PAGES:
            self.assertEqual(cluster.get(0, path, tls)[0], 200, path)
        for path in LOCK_PAGES:
            status, body = cluster.get(0, path, tls, authorization)
            self.assertEqual(status, 403 if refusal else 200, path)
            self.assertIn(refusal or "", body)
        self.assertEqual("secret" in cluster.get(0, "/locks", tls, authorization)[1], not refusal)

    def test_with_certificates_the_pages_need_what_the_client_port_needs(self):
        cluster = SecureCluster(self, 1, SMALL, "--client-certificates=required")
        cluster.ask("acquire", "secret", "--ttl=1h", "--lease-file=lease")
        admin, stranger = cluster.tls("admin"), cluster.tls("stranger")
        admin.check_hostname = stranger.check_hostname = False
        self.expect(cluster, None, "use https://")
        self.move(cluster)
        self.expect(cluster, None, "use https://")
        self.expect(cluster, stranger, "needs a client certificate")
        self.expect(cluster, stranger, "needs a client certificate", "Bearer any")
        self.expect(cluster, admin)
        self.move(cluster, "--client-certificates=optional")
        self.expect(cluster, None, "use https://")
        self.expect(cluster, stranger)
        self.move(cluster, "--tls=optional")
        self.expect(cluster, None)

    def test_an_access_token_of_the_policy_replaces_the_certificate(self):
        cluster = SecureCluster(self, 1, SMALL, "--client-certificates=required")
        cluster.set_policy('[[rule]]\nwho = ["anonymous"]\nmay = ["read"]\nnames = [""]\n')
        cluster.ask("acquire", "billing/secret", "--ttl=1h", "--lease-file=lease")
        stranger = cluster.tls("stranger")
        for authorization in "", "Bearer wrong":
            for path in LOCK_PAGES:
                self.assertEqual(cluster.get(0, path, stranger, authorization)[0], 401, path)
        status, body = cluster.get(0, "/locks", stranger, f"Bearer {cluster.token()}")
        self.assertEqual((status, "billing/secret" in body), (200, True))

    def test_without_certificates_they_need_loopback_or_tls_optional(self):
        cluster = Cluster(self, 1, SMALL)
        cluster.ask("acquire", "secret", "--ttl=1h", "--lease-file=lease")
        self.expect(cluster, None)
        self.move(cluster)
        self.expect(cluster, None, "`tls = optional`")
        self.move(cluster, "--tls=optional")
        self.expect(cluster, None)


unittest.main()
