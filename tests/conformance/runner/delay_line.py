"""A network device that delays packets, for kernels without netem. Unlike a relay, it also delays TCP itself.

A packet to `far(round_trip)` returns from that address after half of the round trip. The device has a process of its
own, because in the runner each packet would wait for the GIL behind many threads.
"""
import contextlib
import fcntl
import heapq
import os
import select
import struct
import subprocess
import sys
import time
import unittest
from pathlib import Path

from .priority import with_nice_value

DEVICE = "delay"
NEAR = "198.18.255.254"
_TUNSETIFF, _IFF_TUN, _IFF_NO_PI = 0x400454CA, 0x1, 0x1000
_TICK = 0.001  # seconds; handling the packets of one tick together saves most of the CPU time


def far(round_trip: float) -> str:
    return "198.18.%d.%d" % divmod(round(round_trip * 1000), 256)


def start(scope: unittest.TestCase) -> None:
    """Creates the device. The caller must have a network namespace of its own."""
    with open("/dev/net/tun", "r+b", buffering=0) as device:
        fcntl.ioctl(device, _TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), _IFF_TUN | _IFF_NO_PI))
        # A real network does not become slower when its hosts are busy.
        command = with_nice_value(-15, [sys.executable, "-B", "-m", __name__, str(device.fileno())])
        scope.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, pass_fds=[device.fileno()], cwd=Path(__file__).parents[1]))
    for name, value in (("all/rp_filter", 0), (f"{DEVICE}/rp_filter", 0), (f"{DEVICE}/accept_local", 1),
                        (f"{DEVICE}/route_localnet", 1)):
        Path("/proc/sys/net/ipv4/conf", name).write_text(str(value))
    subprocess.run(["ip", "address", "add", f"{NEAR}/16", "dev", DEVICE], check=True)
    subprocess.run(["ip", "link", "set", DEVICE, "mtu", "65535", "txqueuelen", "20000", "up"], check=True)


def _reflect(device: int) -> None:
    """Runs until stdin closes."""
    os.set_blocking(device, False)
    packets: list[tuple[float, bytes]] = []  # a heap, by the time of arrival
    while 0 not in select.select([0, device], [], [], max(packets[0][0] - time.monotonic(), 0) if packets else None)[0]:
        with contextlib.suppress(BlockingIOError):
            while packet := os.read(device, 65536):
                if packet[0] >> 4 == 4:  # Swapping the addresses of an IPv4 packet changes no checksum.
                    arrival = time.monotonic() + int.from_bytes(packet[18:20], "big") / 2000 - _TICK / 2
                    heapq.heappush(packets, (arrival, packet[:12] + packet[16:20] + packet[12:16] + packet[20:]))
        while packets and packets[0][0] <= time.monotonic():
            os.write(device, heapq.heappop(packets)[1])
        time.sleep(_TICK)


if __name__ == "__main__":
    _reflect(int(sys.argv[1]))
