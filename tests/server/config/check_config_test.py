"""--check-config fails where a start would fail, changes nothing, and works beside the running node."""
import os
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import pki
from nodes import BIN, TIMEOUT, SecureCluster, free_address

# Root ignores file permissions unless it drops these capabilities.
AS_USER = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []


def lockd(folder, *words):
    by_name = {word.split("=")[0]: word for word in words}
    return subprocess.run([*AS_USER, BIN / "lockd", *by_name.values()], cwd=folder, capture_output=True, text=True,
                          check=False, timeout=TIMEOUT)


def files_in(folder):
    return {path: (path.stat().st_mtime_ns, path.stat().st_size) for path in [folder, *folder.rglob("*")]}


class NewNodeTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ca = pki.Authority()
        pki.write(self.folder / "authority.crt", self.ca.pem)
        self.ca.node().save(self.folder, "node")
        self.clients = free_address(self)
        self.flags = ["--certificate=node.crt", "--key=node.key", "--authority=authority.crt", "--data-dir=data",
                      f"--client-listen={self.clients}", f"--peer-listen={free_address(self)}", "--start-retry=0s",
                      f"--http-listen={free_address(self)}", "--audit=audit", "--segment-bytes=1MiB"]

    def check(self, *flags):
        before = files_in(self.folder)
        checked = lockd(self.folder, *self.flags, *flags, "--check-config")
        self.assertEqual(files_in(self.folder), before)
        return checked

    def test_a_variable_that_overrides_the_file_is_named(self):
        (self.folder / "conf").write_text("data-dir = data\nnode-id = 1\nlog-level = error\n")
        with mock.patch.dict(os.environ, LOCKD_DATA_DIR="other", LOCKD_NODE_ID="1"):
            for task in (["--check-config"], ["restore", "missing"]):
                errors = lockd(self.folder, *self.flags[4:], "--config=conf", *task).stderr
                self.assertIn("conf:1: data-dir = data is overridden by the variable LOCKD_DATA_DIR=other", errors)
                self.assertNotIn("node-id", errors)
            self.assertNotIn("overridden", self.check("--config=conf").stderr)

    def test_an_error_names_the_variable_that_causes_it(self):
        with mock.patch.dict(os.environ, LOCKD_AUTHORITY="authority.crt"):
            checked = lockd(self.folder, *self.flags[3:], "--check-config")
        self.assertEqual(checked.returncode, 2)
        self.assertIn("--authority is set by the variable LOCKD_AUTHORITY", checked.stderr)
        self.ca.client("admin").save(self.folder, "admin")
        with mock.patch.dict(os.environ, LOCKD_CERTIFICATE="admin.crt", LOCKD_KEY="admin.key"):
            for task in ([], ["--check-config"]):
                self.assertIn("variable LOCKD_CERTIFICATE", lockd(self.folder, *self.flags[2:], *task).stderr)

    def test_a_good_configuration_passes(self):
        port = self.clients.split(":")[1]
        for flags in ([], ["--audit=-"], ["--audit=data/audit", "--data-dir=./data/"], [f"--http-listen=127.0.0.2:{port}"]):
            checked = self.check(*flags)
            self.assertEqual(checked.returncode, 0, checked.stderr)
            self.assertRegex(checked.stdout, r"(?m)^key = node.key +# --key$")

    def test_the_check_and_the_start_fail_for_the_same_reason(self):
        self.ca.node(age=20, seconds=-10).save(self.folder, "expired")
        self.ca.client("admin").save(self.folder, "admin")
        (self.folder / "read-only").mkdir(0o500)
        (self.folder / "secret.key").touch(0)
        (self.folder / "policy.toml").write_text("[[rule]]\nwho = 1\n")
        (self.folder / "open").mkdir()
        (self.folder / "open").chmod(0o777)
        taken = free_address(self)
        self.enterContext(socket.create_server(("127.0.0.1", int(taken.split(":")[1]))))
        port = self.clients.split(":")[1]
        for flags, cause, status in (
                ("--certificate=none.crt", "none.crt: No such file", 2),
                ("--key=admin.key", "does not belong to", 2),
                ("--key=secret.key", "Permission denied", 2),
                ("--certificate=expired.crt --key=expired.key", "expired.crt", 2),
                ("--certificate=admin.crt --key=admin.key", "admin.crt", 2),
                ("--audit=read-only/audit", "read-only/audit cannot be written: Permission denied", 2),
                ("--audit=none/audit", "none/audit cannot be written: No such file", 2),
                ("--audit=open", "open cannot be written: Is a directory", 2),
                ("--policy-override=none.toml", "none.toml", 2),
                ("--policy-override=policy.toml", "policy.toml", 2),
                (f"--peer-listen={self.clients}", "use the same port", 2),
                (f"--http-listen=0.0.0.0:{port}", "use the same port", 2),
                (f"--api-listen=0.0.0.0:{port}", "use the same port", 2),
                (f"--api-listen={taken}", f"port in use: {taken}", 13),
                (f"--http-listen={taken}", f"port in use: {taken}", 13),
                ("--data-dir=none/data", "none/data cannot be created", 12),
                ("--data-dir=read-only/data", "read-only/data cannot be created", 12),
                ("--data-dir=read-only", "read-only cannot be written", 12),
                ("--data-dir=node.crt", "is not a directory", 12),
                ("--data-dir=open", "--allow-open-data-dir", 12),
                (f"--data-dir=none --rejoin --node-id=2 --join={taken}", "nothing to move aside", 2)):
            with self.subTest(flags):
                checked, started = self.check(*flags.split()), lockd(self.folder, *self.flags, *flags.split())
                self.assertEqual((checked.returncode, checked.stdout, started.returncode), (2, "", status), checked.stderr)
                self.assertIn(cause, checked.stderr)
                self.assertIn(cause, started.stderr)

    def test_an_open_directory_can_be_allowed_in_a_file(self):
        (self.folder / "data").mkdir()
        (self.folder / "data").chmod(0o777)
        for value, status, text in (("true", 0, ""), ("false", 2, "chmod o-w"), ("maybe", 2, "lockd.conf:1")):
            (self.folder / "lockd.conf").write_text(f"allow-open-data-dir = {value}\n")
            checked = self.check("--config=lockd.conf")
            self.assertEqual(checked.returncode, status, checked.stderr)
            self.assertIn(text, checked.stderr)


class RunningNodeTest(unittest.TestCase):
    def test_the_node_is_not_disturbed_and_mistakes_are_still_found(self):
        cluster = SecureCluster(self, 1, "--segment-bytes=1MiB")
        flags = [*cluster.nodes[0].args[1:], "--check-config"]
        checked = lockd(cluster.folder, *flags)
        self.assertEqual(checked.returncode, 0, checked.stderr)
        self.assertIn("a node is running in 0", checked.stderr)
        self.assertEqual((cluster.folder / "0/lock").read_text(), f"process {cluster.nodes[0].pid}")
        for flag, cause in (("--key=admin.key", "does not belong to"), ("--cluster-name=other", "belongs to node 1"),
                            ("--data-dir=other", "port in use"), (f"--http-listen={cluster.peers[0]}", "the same port")):
            checked = lockd(cluster.folder, *flags, flag)
            self.assertEqual(checked.returncode, 2, flag)
            self.assertIn(cause, checked.stderr)
        cluster.ask("lock", "a", "--", "true")
        cluster.stop(0)
        before = files_in(cluster.folder)
        self.assertEqual(lockd(cluster.folder, *flags).returncode, 0)
        self.assertEqual(files_in(cluster.folder), before)
        next((cluster.folder / "0/wal").iterdir()).chmod(0)
        self.assertIn("Permission denied", lockd(cluster.folder, *flags).stderr)


unittest.main()
