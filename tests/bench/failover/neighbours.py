#!/usr/bin/python3 -B
"""Measures the pings of a relayed client while others read full pages of lists at the same follower. Run it as root, with
unshare --net.

Each reader keeps a number of lists in flight. The replies to 1,000 exceed --output-bytes-max, and those to 32 do not. If a
list fails, as it does in 0.8.0 when too many replies wait, the reader starts again on a new connection.
"""
import argparse
import collections
import contextlib
import multiprocessing
import os
import re
import socket
import statistics
import struct
import subprocess
import sys
import time
import unittest
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from pathlib import Path

from slowness import require_own_network

ROOT = Path(__file__).parents[3]
READERS, DEPTHS = (1, 20), (1000, 32)
HEADER = struct.Struct("<9xB2xI")  # the flags and the request id of a frame
PING_PAUSE = 0.01


def tc(words: str) -> str:
    return subprocess.run(["tc", *words.split()], check=True, capture_output=True, text=True).stdout


def limit_link(scope: unittest.TestCase, source: str, target: str, mbits: int) -> None:
    """Limits the traffic from one node to another, whichever has dialled. The arguments are their peer addresses."""
    tc("qdisc add dev lo root handle 1: htb")
    scope.addCleanup(tc, "qdisc del dev lo root")
    tc(f"class add dev lo parent 1: classid 1:1 htb rate {mbits}mbit burst 64k cburst 64k quantum 1514")
    tc("qdisc add dev lo parent 1:1 bfifo limit 1500000")  # as Linux's default of 1,000 packets
    for field, address in (("sport", source), ("dport", target)):
        tc(f"filter add dev lo parent 1: protocol ip u32 match ip {field} {address.split(':')[1]} 0xffff flowid 1:1")


def link_bytes() -> int:
    return sum(map(int, re.findall(r"Sent (\d+) bytes", tc("-s class show dev lo"))))


def dial(endpoint: str) -> socket.socket:
    host, port = endpoint.split(":")
    connection = socket.create_connection((host, int(port)), 120)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def read_lists(endpoint: str, depth: int, end: float) -> collections.Counter[str]:
    """Sends `depth` lists at once, and until `end` another for each page. Returns the outcomes of the lists."""
    from forwarder import frames
    from lockd import lock_pb2 as pb
    from lockd.core import wire
    from raw_connection import RawConnection
    request = pb.ListLocksRequest(count_max=1000).SerializeToString()
    lists = [wire.frame(wire.LIST, number, request) for number in range(1, depth + 1)]
    counts: collections.Counter[str] = collections.Counter()
    while time.monotonic() < end:
        with dial(endpoint) as connection, contextlib.suppress(ConnectionError):
            RawConnection(connection)
            counts["sent"] += depth
            connection.sendall(b"".join(lists))
            in_flight, has_failed = depth, False
            for reply in frames(iter(lambda: connection.recv(1 << 18), b"")):
                flags, request_id = HEADER.unpack_from(reply)
                has_failed = has_failed or flags != wire.FLAG_REPLY
                counts.update({"pages": 1, "page_bytes": len(reply)} if flags == wire.FLAG_REPLY else {"errors": 1})
                if time.monotonic() < end and not has_failed:
                    counts["sent"] += 1
                    connection.sendall(lists[request_id - 1])
                elif (in_flight := in_flight - 1) == 0:
                    break
    return counts


def run_readers(endpoint: str, readers: int, depth: int, end: float) -> collections.Counter[str]:
    with ThreadPoolExecutor(readers) as pool:
        return sum(pool.map(lambda _: read_lists(endpoint, depth, end), range(readers)), collections.Counter())


def measure(scope: unittest.TestCase, arguments: argparse.Namespace, readers: int, depth: int) -> None:
    import lockd
    import nodes
    from lockd import lock_pb2 as pb
    from lockd.core import wire
    from raw_connection import RawConnection
    cluster = nodes.Cluster(scope, 3, "--segment-bytes=4MiB")
    owner = scope.enterContext(lockd.Client(cluster.endpoints, ttl=nodes.TIMEOUT))
    for number in range(256):  # They fill a page.
        scope.enterContext(owner.lock(f"{number:0200}"))
    leader = cluster.leader()
    follower, term = (leader + 1) % 3, cluster.metric(leader, "term")
    if arguments.mbits:
        limit_link(scope, cluster.peers[leader], cluster.peers[follower], arguments.mbits)
    neighbour, nonce = RawConnection(scope.enterContext(dial(cluster.endpoints[follower]))), os.urandom(16)
    session = neighbour.call(wire.OPEN, pb.OpenSessionRequest(nonce=nonce, ttl_ms=600_000, owner_id=b"neighbour"))
    ping = pb.PingRequest(session_id=session.session_id, epoch=session.epoch)
    times, failures = [], 0
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:  # Threads would delay the pings.
        pool.submit(int).result()
        began = time.monotonic()
        reading = pool.submit(run_readers, cluster.endpoints[follower], readers, depth, began + arguments.seconds)
        while not reading.done():
            sent = time.monotonic()
            reply = neighbour.call(wire.PING, ping)
            times.append(1000 * (time.monotonic() - sent))
            if isinstance(reply, pb.Error):
                failures += 1
                reply = neighbour.call(wire.ATTACH, pb.AttachSessionRequest(session_id=ping.session_id, nonce=nonce))
                ping.epoch = getattr(reply, "epoch", 0)
            time.sleep(PING_PAUSE)
        seconds, counts = time.monotonic() - began, reading.result()
    link = f"{link_bytes() * 8e-6 / seconds:.0f}" if arguments.mbits else "-"
    print(f"{readers:7} {depth:9} {statistics.median(times):9.1f} {max(times):8.1f} {failures:6} {link:>11} "
          f"{counts['page_bytes'] * 8e-6 / seconds:12.0f} {counts['sent']:7} {counts['pages']:6} {counts['errors']:7} "
          f"{counts['sent'] - counts['pages'] - counts['errors']:10} {cluster.metric(leader, 'term') - term:9.0f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=Path, help="the folder with lockd and lockctl")
    parser.add_argument("--mbits", type=int, default=100, help="from the leader to the follower; 0 is no limit (default: 100)")
    parser.add_argument("--seconds", type=float, default=5, help="for which the readers send new lists (default: 5)")
    arguments = parser.parse_args()
    if arguments.mbits < 0 or not arguments.seconds > 0:
        parser.error("--mbits must not be negative, and --seconds must be positive")
    require_own_network()
    subprocess.run(["ip", "link", "set", "lo", "mtu", "1500"], check=True)
    os.environ["LOCKD_BIN"] = str(arguments.bin.resolve())
    sys.path += [str(ROOT / "client/python"), str(ROOT / "tests/support/python")]
    print("readers in flight median ms worst ms failed link Mbit/s pages Mbit/s   lists  pages  errors unanswered elections")
    for depth in DEPTHS:
        for readers in READERS:
            scope = unittest.TestCase()
            try:
                measure(scope, arguments, readers, depth)
            finally:
                scope.doCleanups()


if __name__ == "__main__":
    main()
