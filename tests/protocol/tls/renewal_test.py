"""A node's certificate is replaced while it runs. New connections see the new one, and old ones stay."""
import signal
import ssl
import subprocess
import time
import unittest

from nodes import BIN, TIMEOUT, SecureCluster, eventually

LOOK_PAUSE = 10  # seconds between a node's periodic checks of the files


class RenewalTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = SecureCluster(self, 1)
        self.held = self.cluster.client("shop").lock("kept", wait=TIMEOUT)

    def tearDown(self) -> None:
        self.assertTrue(self.held.held)
        self.held.release()

    def renew(self) -> str:
        old = (self.cluster.folder / "node.crt").read_text()
        for file in ("node.crt", "node.key"):
            (self.cluster.folder / file).unlink()
        subprocess.run([BIN / "lockd", "certificates", self.cluster.folder], check=True, capture_output=True)
        new = (self.cluster.folder / "node.crt").read_text()
        self.assertNotEqual(new, old)
        return new

    def is_served(self, certificate: str) -> bool:
        addresses = (address.split(":") for address in (self.cluster.endpoints[0], self.cluster.sites[0]))
        return all(ssl.get_server_certificate((host, int(port))) == certificate for host, port in addresses)

    def test_a_change_is_found_without_a_signal(self) -> None:
        certificate = self.renew()
        self.assertTrue(eventually(lambda: self.is_served(certificate)))

    def test_sighup_does_not_wait_for_the_next_look(self) -> None:
        began = time.monotonic()
        for _ in range(4):
            certificate = self.renew()
            self.cluster.nodes[0].send_signal(signal.SIGHUP)
            self.assertTrue(eventually(lambda: self.is_served(certificate)))
        self.assertLess(time.monotonic() - began, 3 * LOOK_PAUSE)


unittest.main()
