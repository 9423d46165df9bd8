"""Slows down the links, disks and processes of any server. Needs root, ip, strace and /dev/net/tun."""
import collections
import contextlib
import fcntl
import os
import select
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000


def require_own_network() -> None:
    """Exits unless this process has an empty network namespace, and enables its loopback interface."""
    addresses = subprocess.run(["ip", "-oneline", "address"], check=True, capture_output=True).stdout
    if addresses:
        sys.exit("this program changes the network; run it with: unshare --net")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


@contextlib.contextmanager
def repeating(step: Callable[[], None]) -> Iterator[None]:
    """Calls `step` again and again in another thread."""
    done = threading.Event()

    def run() -> None:
        while not done.is_set():
            step()

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


class SlowLinks(contextlib.ExitStack):
    """Packets to FAR arrive at NEAR after half of `round_trip` seconds. Unlike a relay, this also delays TCP itself."""

    NEAR, FAR = "192.0.2.1", "192.0.2.2"

    def __init__(self) -> None:
        super().__init__()
        self.round_trip = 0.0
        self._packets: collections.deque[tuple[float, bytes]] = collections.deque()
        self._device = os.open("/dev/net/tun", os.O_RDWR)
        self.callback(os.close, self._device)
        fcntl.ioctl(self._device, TUNSETIFF, struct.pack("16sH22x", b"slow", IFF_TUN | IFF_NO_PI))
        subprocess.run(["ip", "address", "add", self.NEAR, "peer", self.FAR, "dev", "slow"], check=True)
        subprocess.run(["ip", "link", "set", "slow", "up"], check=True)
        self.enter_context(repeating(self._reflect))

    def _reflect(self) -> None:
        wait = self._packets[0][0] - time.monotonic() if self._packets else 0.1
        if select.select([self._device], [], [], max(wait, 0))[0]:
            packet = os.read(self._device, 65536)
            source, destination = packet[12:16], packet[16:20]
            if destination == socket.inet_aton(self.FAR):  # Swapping the addresses changes no checksum.
                self._packets.append((time.monotonic() + self.round_trip / 2, packet[:12] + destination + source + packet[20:]))
        while self._packets and self._packets[0][0] <= time.monotonic():
            os.write(self._device, self._packets.popleft()[1])


@contextlib.contextmanager
def slow_syncs(process: subprocess.Popen[bytes], seconds: float) -> Iterator[None]:
    """Delays each fsync and fdatasync of the process."""
    command = ["strace", "--follow-forks", "--output=/dev/null", "--trace=fsync,fdatasync",
               f"--inject=fsync,fdatasync:delay_enter={round(seconds * 1e6)}", f"--attach={process.pid}"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as tracer:
        try:
            message = tracer.stderr.readline() if tracer.stderr else ""
            if "attached" not in message:
                raise RuntimeError(f"cannot delay the syncs: {message}")
            yield
        finally:
            tracer.kill()


def starved(process: subprocess.Popen[bytes]) -> contextlib.AbstractContextManager[None]:
    """Lets the process run for 10 ms in every 100."""
    def period() -> None:
        process.send_signal(signal.SIGSTOP)
        time.sleep(0.09)
        process.send_signal(signal.SIGCONT)
        time.sleep(0.01)

    return repeating(period)
