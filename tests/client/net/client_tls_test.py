"""Tests how lockctl (the C++ client) and the Python client reload their TLS files, and report TLS mistakes."""
import contextlib
import json
import logging
import os
import socket
import ssl
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import lockd
import pki
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, eventually, free_address

# Longer than every deadline of this test. A lock that is free has been released, and a call that has failed did not
# wait for its timeout.
LONG = 3600
FILES = {"authority": "ca.crt", "certificate": "own.crt", "key": "own.key", "token-file": "token"}


def files_of(certificate):
    return {"own.crt": certificate.chain(), "own.key": certificate.key_pem}


def write_files(folder, files):
    """Writes in place. None removes the file."""
    folder.mkdir(exist_ok=True)
    for name, content in files.items():
        (folder / name).unlink() if content is None else (folder / name).write_bytes(content)


def flags_of(folder):
    return [f"--{flag}={folder / name}" for flag, name in FILES.items() if (folder / name).exists()]


def python_client(endpoints, folder):
    ca, certificate, key, token = (folder / name if (folder / name).exists() else None for name in FILES.values())
    return lockd.Client(endpoints, ttl=LONG, timeout=TIMEOUT, tls=ca and lockd.tls_context(ca, certificate, key),
                        token_file=token)


class Node(SecureCluster):
    """One node. Its own CA is an intermediate, and clients have another CA, so that each can be replaced alone."""

    def __init__(self, test, *flags):
        self.root = pki.Authority("root")
        self.node_ca, self.client_ca = self.root.intermediate("nodes"), pki.Authority("clients")
        super().__init__(test, 1, "--segment-bytes=1MiB", *flags)

    def prepare(self):
        pki.write(self.folder / "authority.crt", self.root.pem + self.client_ca.pem)
        self.node_ca.node().save(self.folder, "node")
        self.client_ca.client("admin").save(self.folder, "admin")

    def restart(self):
        self.stop(0)
        self.prepare()
        self.start(0)
        self.leader()

    def client_files(self):
        return {"ca.crt": self.root.pem, **files_of(self.client_ca.client("billing-1"))}


class Holders:
    """A lockctl and a Python client that share the files in `folder`, and hold one lock each."""

    def __init__(self, test, node, folder):
        self._test, self._node, self.folder = test, node, folder
        self._names = [f"billing/{folder.name}/{who}" for who in ("lockctl", "python")]
        self._stderr = node.folder / f"{folder.name}.stderr"
        with open(self._stderr, "wb") as stderr:
            self._lockctl = test.enterContext(subprocess.Popen(
                [BIN / "lockctl", "lock", self._names[0], f"--endpoints={node.endpoints[0]}", f"--ttl={LONG}s", "--grace=0s",
                 "--timeout=60s", *flags_of(folder), "--", "sh", "-c", "echo held; exec cat"],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr))
        test.addCleanup(self._lockctl.kill)
        self.client = test.enterContext(python_client(node.endpoints, folder))
        self._lock = self.client.lock(self._names[1])
        test.assertEqual(self._lockctl.stdout.readline(), b"held\n", self._stderr.read_text())

    def warnings(self):
        """Returns those of lockctl and those of Python."""
        return (self._stderr.read_text().splitlines(),
                [line for line in list(self._test.logged) if f"/{self.folder.name}/" in line])

    def expect_reattached(self):
        self._lockctl.stdin.close()
        self._lock.set_value("only an attached session can do this")
        self._lock.release()
        self._test.assertEqual(self._lockctl.wait(2 * TIMEOUT), 0, self._stderr.read_text())
        self._test.assertEqual(json.loads(self._node.ask("list", f"billing/{self.folder.name}/", "--json")), [])

    def expect_one_warning(self, text):
        self._test.assertTrue(eventually(lambda: all(self.warnings())), self.warnings())
        for lines in self.warnings():
            self._test.assertEqual(len(lines), 1, lines)
            self._test.assertIn(text, lines[0])


class ReloadTest(unittest.TestCase):
    def setUp(self):
        self.node = Node(self)
        self.logged = []
        handler = logging.Handler()
        handler.emit = lambda record: self.logged.append(record.getMessage())
        logging.getLogger("lockd").addHandler(handler)
        self.addCleanup(logging.getLogger("lockd").removeHandler, handler)

    def holders(self, name, files=None):
        write_files(self.node.folder / name, files or self.node.client_files())
        return Holders(self, self.node, self.node.folder / name)

    def token_files(self):
        return {"ca.crt": self.node.root.pem, "token": self.node.token().encode()}

    def test_new_files_are_used_however_they_are_replaced(self):
        node = self.node
        node.set_policy()
        in_place, renamed, token = self.holders("in-place"), self.holders("renamed"), self.holders("token", self.token_files())
        volume = node.folder / "volume"  # as Kubernetes mounts a secret
        volume.mkdir()
        write_files(volume / "..1", node.client_files())
        (volume / "..data").symlink_to("..1")
        for name in node.client_files():
            (volume / name).symlink_to(f"..data/{name}")
        swapped = Holders(self, node, volume)
        write_files(node.folder / "relative", node.client_files())
        with contextlib.chdir(node.folder):
            relative = Holders(self, node, Path("relative"))

        (node.folder / "billing-cron.token").unlink()
        node.set_policy()
        node.root = node.node_ca = node.client_ca = pki.Authority("next")
        for folder in ("in-place", "relative"):
            write_files(node.folder / folder, node.client_files())
        for name, content in node.client_files().items():
            pki.write(renamed.folder / name, content)
        write_files(volume / "..2", node.client_files())
        (volume / "..next").symlink_to("..2")
        os.replace(volume / "..next", volume / "..data")
        write_files(token.folder, self.token_files())
        node.restart()
        for holders in (in_place, renamed, swapped, relative, token):
            with self.subTest(holders.folder.name):
                holders.expect_reattached()
                self.assertEqual(holders.warnings(), ([], []))

    def test_a_wrong_new_file_is_reported_once_and_costs_no_lock(self):
        node = self.node
        node.set_policy()
        good, other_ca = node.client_ca.client("billing-1"), pki.Authority("other")
        unloadable, refused = "so the previous one stays in use", "falls back to the previous one"
        cases = {
            "missing": ({"own.crt": None}, unloadable),
            "half-written": (files_of(good) | {"own.crt": good.pem[:300]}, unloadable),
            "key-mismatch": ({"own.crt": good.pem}, unloadable),
            "empty-ca-file": ({"ca.crt": b""}, unloadable),
            "expired": (files_of(node.client_ca.client("billing-1", age=60, seconds=-30)), "expired"),
            "not-yet-valid": (files_of(node.client_ca.client("billing-1", age=-LONG)), "the previous one"),
            "untrusted": (files_of(other_ca.client("billing-1")), "does not trust the CA"),
            "other-principal": (files_of(node.client_ca.client("billing-2")), "of another principal"),
            "other-ca-file": ({"ca.crt": other_ca.pem}, refused),
            "short-token": ({"token": b"short"}, unloadable),
            "unknown-token": ({"token": b"not in the policy" * 2}, "unknown token"),
        }
        holders = {name: self.holders(name, self.token_files() if "token" in name else None) for name in cases}
        for name, (files, _) in cases.items():
            write_files(holders[name].folder, files)
        node.restart()
        for name, (_, warning) in cases.items():
            with self.subTest(name):
                holders[name].expect_reattached()
                holders[name].expect_one_warning(warning)

    def test_a_refused_certificate_is_tried_again(self):
        holders, next_ca = self.holders("early"), pki.Authority("next")
        write_files(holders.folder, files_of(next_ca.client("billing-1")))
        self.node.restart()
        holders.expect_one_warning("does not trust the CA")
        self.node.client_ca = next_ca
        self.node.restart()
        holders.expect_reattached()

    def test_a_wrong_file_does_not_block_the_renewal_of_another(self):
        node = self.node
        wrong_ca, wrong_key = self.holders("wrong-ca"), self.holders("wrong-key")
        old_root, node.root = node.root, pki.Authority("next")
        node.node_ca = node.root
        write_files(wrong_key.folder, {"ca.crt": node.root.pem, "own.key": b"garbage"})
        write_files(wrong_ca.folder, {"ca.crt": old_root.pem + node.root.pem})
        node.restart()
        wrong_key.expect_reattached()
        wrong_ca.expect_reattached()

        wrong_ca = self.holders("wrong-ca-again")
        node.client_ca = pki.Authority("next clients")
        write_files(wrong_ca.folder, node.client_files() | {"ca.crt": old_root.pem})
        node.restart()
        wrong_ca.expect_reattached()

    def test_reads_fall_back_from_an_unknown_token(self):
        node, folder = self.node, self.node.folder / "reader"
        node.set_policy()
        write_files(folder, self.token_files())
        client = self.enterContext(python_client(node.endpoints, folder))
        watch = self.enterContext(subprocess.Popen(
            [BIN / "lockctl", "watch", "billing/a", f"--endpoints={node.endpoints[0]}", *flags_of(folder)],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True))
        self.addCleanup(watch.kill)
        lock = node.client("admin").lock("billing/a")
        self.assertIn("billing/a", watch.stdout.readline())
        write_files(folder, {"token": b"not in the policy" * 2})
        node.restart()
        self.assertEqual(client.get("billing/a").status, "held")
        self.assertRaises(lockd.Denied, client.get, "shop/a")
        lock.set_value("after-the-restart")
        self.assertTrue(any("after-the-restart" in line for line in watch.stdout))
        lock.release()


class FirstContactTest(unittest.TestCase):
    def setUp(self):
        self.node = Node(self, "--client-certificates=required")
        self.folders = (self.node.folder / f"client{number}" for number in range(100))

    def folder_with(self, files):
        folder = next(self.folders)
        write_files(folder, files)
        return folder

    def lockctl(self, endpoints, folder, *words):
        return subprocess.run([BIN / "lockctl", f"--endpoints={','.join(endpoints)}", f"--timeout={LONG}s", *flags_of(folder),
                               *words], capture_output=True, text=True, check=False, timeout=TIMEOUT)

    def expect_served(self, endpoints, folder):
        done = self.lockctl(endpoints, folder, "lock", "a", "--", "true")
        self.assertEqual(done.returncode, 0, done.stderr)
        with python_client(endpoints, folder) as client:
            client.lock("a").release()

    def test_a_mistake_at_every_endpoint_fails_at_once_with_its_cause(self):
        node, good, other_ca = self.node, self.node.client_files(), pki.Authority("other")
        plain = Cluster(self, 1, "--segment-bytes=1MiB").endpoints
        both = [node.endpoints[0], node.endpoints[0].replace("127.0.0.1", "localhost")]
        cases = [
            (both, good | {"ca.crt": other_ca.pem}, "untrusted CA|certificate verify failed"),
            (both, good | files_of(other_ca.client("billing-1")), "does not trust the CA"),
            (both, {"ca.crt": node.root.pem}, "only clients with a certificate"),
            (both, {}, "speaks only TLS"),
            (plain, good, "does not use TLS"),
        ]
        for endpoints, files, cause in cases:
            with self.subTest(cause):
                self.expect_failure(endpoints, self.folder_with(files), cause)
        with python_client(both, self.folder_with(good | files_of(node.client_ca.client("a", age=60, seconds=-30)))) as client:
            self.assertRaisesRegex(lockd.Unavailable, "cannot connect.*expired", client.lock, "a")
        node.stop(0)
        node.node_ca.node(hosts=["elsewhere"]).save(node.folder, "node")
        node.start(0)
        self.assertTrue(eventually(lambda: "clients at" in node.log(0).rpartition("stopp")[2]))
        self.expect_failure(both, self.folder_with(good), "is not for|mismatch")

    def expect_failure(self, endpoints, folder, cause):
        pattern = f"cannot connect with these settings: .*({cause})"
        for words, status in ((["get", "a"], 3), (["lock", "a", "--", "true"], 123),
                              (["lock", "a", "--wait=1h", "--", "true"], 123), (["elect", "a", "--value=v", "--", "true"], 123)):
            done = self.lockctl(endpoints, folder, *words)
            self.assertEqual(done.returncode, status, done.stderr)
            self.assertRegex(done.stderr, pattern)
            # Programs in C and C++ get the same message, and have no such flags.
            self.assertNotRegex(done.stderr, "--(authority|certificate|key)")
        with python_client(endpoints, folder) as client:
            self.assertRaisesRegex(lockd.Unavailable, pattern, client.lock, "a")
            self.assertRaisesRegex(lockd.Unavailable, pattern, client.get, "a")

    def test_one_bad_endpoint_does_not_fail_a_call(self):
        self.expect_served([self.node.peers[0], self.node.endpoints[0]], self.folder_with(self.node.client_files()))

    def test_an_intermediate_is_a_trust_anchor(self):
        files = self.node.client_files()
        self.expect_served(self.node.endpoints, self.folder_with(files | {"ca.crt": self.node.node_ca.pem}))
        sister = self.folder_with(files | {"ca.crt": self.node.root.intermediate("sister").pem})
        self.expect_failure(self.node.endpoints, sister, "untrusted CA|certificate verify failed")

    def test_the_server_name_is_sent_for_host_names_only(self):
        names, folder = [], self.folder_with(self.node.client_files())
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.node.folder / "node.crt", self.node.folder / "node.key")
        context.sni_callback = lambda connection, name, _: names.append(name) or ssl.ALERT_DESCRIPTION_UNRECOGNIZED_NAME
        for host, expected in (("localhost", "localhost"), ("127.0.0.1", None)):
            port = int(free_address(self).split(":")[1])
            endpoints = [f"{host}:{port}"]
            with socket.create_server(("127.0.0.1", port)) as server, ThreadPoolExecutor() as threads, \
                    python_client(endpoints, folder) as client:
                server.settimeout(TIMEOUT)
                for call in (lambda: self.lockctl(endpoints, folder, "get", "a"), lambda: client.get("a")):
                    names.clear()
                    threads.submit(call)
                    with server.accept()[0] as connection:
                        self.assertRaises(ssl.SSLError, context.wrap_socket, connection, server_side=True)
                    self.assertEqual(names, [expected])


unittest.main()
