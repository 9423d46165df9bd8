"""A node starts before its TLS files are usable. own_machine_test.py covers listen addresses and names."""
import contextlib
import http.client
import os
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

from nodes import BIN, TIMEOUT, Node, eventually, free_address

UNIT = Path(__file__).parents[2] / "tools/package/lockd.service"
# Lets `openssl ca` issue a certificate with a chosen period of validity.
CA_CONFIG = """
[ca]
default_ca = test
[test]
database = index
serial = serial
new_certs_dir = .
default_md = sha256
policy = anything
copy_extensions = copy
unique_subject = no
[anything]
commonName = optional
"""


class LateCertificateTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run([BIN / "lockd", "certificates", self.folder], check=True, capture_output=True)
        self.command = [str(BIN / "lockd"), "--data-dir=data", "--segment-bytes=1MiB", "--certificate=node.crt",
                        "--key=node.key", "--authority=authority.crt", f"--client-listen={free_address(self)}",
                        f"--peer-listen={free_address(self)}"]

    def start(self, environment: dict[str, str] | None = None, **options: int) -> Node:
        return Node(self, self.folder, *self.command, env=environment or {}, **options)

    def certificate_valid(self, start: str, end: str) -> bytes:
        for file, text in (("ca.conf", CA_CONFIG), ("index", ""), ("serial", "01\n")):
            (self.folder / file).write_text(text)
        for words in ("x509 -x509toreq -in node.crt -key node.key -copy_extensions copy -out request "
                      "-ext subjectAltName,extendedKeyUsage",
                      "ca -batch -notext -config ca.conf -cert authority.crt -keyfile authority.key -in request "
                      f"-startdate {start}0101000000Z -enddate {end}0101000000Z -out dated.crt"):
            subprocess.run(["openssl", *words.split()], cwd=self.folder, check=True, capture_output=True)
        return (self.folder / "dated.crt").read_bytes()

    def faults(self) -> list[tuple[str, bytes | None, str]]:
        """Returns a file, its content (None if it is missing), and the cause that the log must name."""
        return [("node.crt", None, "node.crt: No such file"),
                ("node.key", None, "LOCKD_KEY), which must be a path: No such file"),
                ("authority.crt", None, "authority.crt: No such file"),
                ("node.crt", b"", "node.crt: contains no certificate"),
                ("node.key", (self.folder / "authority.key").read_bytes(), "does not belong to"),
                ("node.crt", self.certificate_valid("2200", "2201"), "not yet valid"),
                ("node.crt", self.certificate_valid("2000", "2001"), "has expired")]

    def damage(self, file: str, content: bytes | None) -> None:
        os.rename(self.folder / file, self.folder / "good")
        if content is not None:
            (self.folder / file).write_bytes(content)

    def repair(self, file: str) -> None:
        os.rename(self.folder / "good", self.folder / file)

    def test_the_node_starts_once_the_file_is_usable(self) -> None:
        for file, content, cause in self.faults():
            self.damage(file, content)
            node = self.start()
            node.await_log("retrying")
            self.assertIn(cause, node.log())
            self.repair(file)
            node.await_log("clients at")
            node.stop()

    def test_a_service_manager_gets_a_status_that_the_unit_restarts(self) -> None:
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(str(self.folder / "notify"))
        for file, content, cause in self.faults():
            self.damage(file, content)
            node = self.start({"NOTIFY_SOCKET": manager.getsockname()}).exits(18)
            self.assertIn(cause, node.log())
            self.repair(file)
        self.assertNotIn("18", UNIT.read_text().split("RestartPreventExitStatus=")[1].splitlines()[0].split())
        self.command.append("--heartbeat=1ms")
        self.start({"NOTIFY_SOCKET": manager.getsockname()}).exits(2)

    def test_a_typo_at_a_terminal_fails_without_retrying(self) -> None:
        screen, terminal = os.openpty()
        self.addCleanup(os.close, screen)
        self.addCleanup(os.close, terminal)
        self.damage("node.crt", None)
        self.start(stderr=terminal).exits(2)
        shown = os.read(screen, 4096).decode()
        self.assertIn("node.crt: No such file", shown)
        self.assertNotIn("retrying", shown)

    def test_a_typo_in_a_script_is_logged_once_and_ends_with_status_2(self) -> None:
        self.damage("node.crt", None)
        node = self.start().exits(2)
        self.assertEqual(node.log().count("retrying"), 1, node.log())
        self.assertIn("node.crt: No such file", node.log().splitlines()[-1])

    def test_a_waiting_node_is_alive_but_not_healthy(self) -> None:
        site = free_address(self)
        self.command += [f"--http-listen={site}", "--start-retry=1h"]

        def get(path: str) -> tuple[int, str]:
            with contextlib.closing(http.client.HTTPConnection(site, timeout=TIMEOUT)) as connection:
                connection.request("GET", path)
                response = connection.getresponse()
                return response.status, response.read().decode()

        self.damage("node.crt", None)
        node = self.start()
        node.await_log("retrying for up to 1h")
        self.assertEqual([get(path)[0] for path in ("/health/live", "/health", "/metrics")], [200, 503, 503])
        self.assertRegex(get("/health")[1], '"loading".*waiting for its TLS files')
        self.repair("node.crt")
        node.await_log("clients at")
        self.assertTrue(eventually(lambda: get("/health")[0] == 200))

    def test_sigterm_ends_the_retries(self) -> None:
        self.damage("node.crt", None)
        node = self.start()
        node.await_log("retrying")
        node.stop()


unittest.main()
