"""Tests node start-up with various interfaces, name servers and volumes, set up in private namespaces. Needs root."""
import contextlib
import ctypes
import os
import re
import socket
import struct
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

import lockd
from nodes import BIN, TIMEOUT, Node

CLONE_NEWNS, CLONE_NEWNET = 0x00020000, 0x40000000
UNIT = Path(__file__).parents[2] / "tools/package/lockd.service"
NAMED = "--client-listen=node.test:7420"


def run(*words: str | Path) -> None:
    subprocess.run(words, check=True, env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"})


def answer_to(query: bytes, is_known: bool) -> bytes:
    """Returns a DNS response that resolves the name to 127.0.0.2 or reports that it does not exist."""
    question = query[12:query.index(b"\0", 12) + 5]
    has_record = is_known and question.endswith(b"\0\1\0\1")  # type A
    record = struct.pack(">HHHIH4B", 0xC00C, 1, 1, 0, 4, 127, 0, 0, 2) if has_record else b""
    return query[:2] + struct.pack(">5H", 0x8180 if is_known else 0x8183, 1, has_record, 0, 0) + question + record


class OwnMachine(unittest.TestCase):
    """Each test gets a new network namespace with only loopback, and private mounts."""

    def setUp(self) -> None:
        self.assertEqual(ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET), 0, "no namespaces")
        run("mount", "--make-rprivate", "/")
        run("ip", "link", "set", "lo", "up")
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def mount(self, *words: str | Path) -> None:
        run("mount", "--no-mtab", *words)
        self.addCleanup(run, "umount", "--no-mtab", words[-1])

    def start(self, *flags: str, as_service: bool = False) -> Node:
        environment = {**os.environ, "NOTIFY_SOCKET": str(self.folder / "notify")} if as_service else None
        return Node(self, self.folder, BIN / "lockd", "--data-dir=data", *flags, env=environment)

    def start_and_stop(self, *flags: str) -> str:
        """Returns the log."""
        return self.start(*flags).await_log("clients at").stop().log()


class ListenNameTest(OwnMachine):
    def setUp(self) -> None:
        super().setUp()
        for file, text in (("resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n"),
                           ("nsswitch.conf", "hosts: dns\n")):
            (self.folder / file).write_text(text)
            self.mount("--bind", self.folder / file, f"/etc/{file}")

    def silent_name_server(self) -> socket.socket:
        server = socket.socket(type=socket.SOCK_DGRAM)
        server.bind(("127.0.0.1", 53))
        return server

    def start_name_server(self, is_known: bool) -> None:
        server = self.silent_name_server()
        self.is_known = is_known

        def serve() -> None:
            while True:
                query, asker = server.recvfrom(512)
                server.sendto(answer_to(query, self.is_known), asker)

        threading.Thread(target=serve, daemon=True).start()

    def test_the_service_comes_up_when_the_name_server_does(self) -> None:
        node = self.start(NAMED).exits(13)
        self.assertIn("node.test:7420: no name server responds", node.log())
        self.assertNotIn(str(node.returncode), UNIT.read_text().split("RestartPreventExitStatus=")[1].splitlines()[0].split())
        self.start_name_server(is_known=True)
        self.assertIn("clients at node.test:7420 (127.0.0.2)", self.start_and_stop(NAMED))

    def test_a_name_that_does_not_exist_is_a_bad_flag(self) -> None:
        self.start_name_server(is_known=False)
        self.start(NAMED).exits(2)

    def test_a_name_that_does_not_exist_yet_is_retried_or_restarted(self) -> None:
        self.start_name_server(is_known=False)
        self.start(NAMED, as_service=True).exits(18)
        node = self.start(NAMED)
        node.await_log("node.test:7420: there is no such host; retrying")
        self.is_known = True
        node.await_log("clients at node.test:7420 (127.0.0.2)")

    def test_a_stop_does_not_wait_for_the_name_server(self) -> None:
        with self.silent_name_server() as server:
            node = self.start(NAMED)
            server.settimeout(TIMEOUT)
            server.recv(512)
            node.stop()
        self.assertIn("while looking up node.test", node.log())


class LateAddressTest(OwnMachine):
    FLAGS = ("--client-listen", "--peer-listen", "--http-listen")
    ALONE = ("--tls=optional", "--peers=1=localhost:7421")

    def test_the_node_starts_once_the_address_is_assigned(self) -> None:
        for number, flag in enumerate(self.FLAGS, start=1):
            node = self.start(f"{flag}=10.0.0.{number}:7425", *self.ALONE)
            node.await_log(f"10.0.0.{number}:7425: no network interface has this address; retrying")
            run("ip", "address", "add", f"10.0.0.{number}/32", "dev", "lo")
            node.await_log(f" at 10.0.0.{number}:7425")
            node.stop()

    def test_a_service_manager_is_asked_for_a_restart(self) -> None:
        ipv6 = ["--http-listen=[fd00::1]:7425", "--http-listen=[fe80::1%eth9]:7425"]
        for flag in [f"{name}=10.0.0.1:7425" for name in self.FLAGS] + ipv6:
            node = self.start(flag, *self.ALONE, as_service=True).exits(18)
            self.assertIn("no network interface has this address", node.log())


class MountPointTest(OwnMachine):
    def test_rejoin_cannot_move_it_and_gives_advice_that_works(self) -> None:
        data = self.folder / "data"
        data.mkdir()
        self.mount("-t", "tmpfs", "-o", "mode=0700", "volume", data)
        self.start_and_stop("--segment-bytes=1MiB")
        files = sorted(data.iterdir())
        new_member = ("--segment-bytes=1MiB", "--node-id=2", "--join=127.0.0.1:7431")
        node = self.start(*new_member, "--rejoin").exits(12)
        self.assertIn("into a subdirectory if it is a mount point), and start without --rejoin", node.log())
        self.assertEqual(sorted(data.iterdir()), files)

        (data / "old").mkdir()
        for file in files:
            os.rename(file, data / "old" / file.name)
        self.assertIn("node 2 of cluster", self.start_and_stop(*new_member))


class SmallVolumeTest(OwnMachine):
    def setUp(self) -> None:
        super().setUp()
        (self.folder / "data").mkdir()

    def mount_volume(self, size: str) -> None:
        self.mount("-t", "tmpfs", "-o", f"mode=0700,size={size}", "volume", self.folder / "data")

    def test_the_defaults_need_more_than_800_mib(self) -> None:
        for size, warns in ("800m", True), ("2g", False):
            self.mount_volume(size)
            self.assertEqual("use a larger volume" in self.start("--check-config").exits(0).log(), warns)

    def test_the_advice_revives_a_node_whose_log_has_filled_the_volume(self) -> None:
        def fill() -> bool:
            """Writes more than the volume holds. Returns false if the node refuses that."""
            with lockd.Client(["127.0.0.1"]) as client:
                for _ in range(250):
                    if "disk space is low" in node.log():
                        return False
                    with contextlib.suppress(lockd.LockdError):
                        client.lock([f"{i:0200}" for i in range(128)], wait=1).release()
            return True

        self.mount_volume("12800k")  # 800 MiB and the defaults, divided by 64
        node = self.start("--snapshot-log-bytes=4MiB", "--segment-bytes=1MiB", "--disk-reserve=4MiB").await_log("serving")
        advice = re.search("use a larger volume, or lower settings such as (.*)", node.log())[1].split()
        self.assertFalse(fill())
        self.assertIn("a lower --snapshot-log-bytes, --segment-bytes and --disk-reserve", node.stop().log())
        node = self.start(*advice).await_log("serving")
        self.assertTrue(fill())
        self.assertNotIn("use a larger volume", node.log())


unittest.main()
