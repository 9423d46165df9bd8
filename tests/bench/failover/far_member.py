#!/usr/bin/python3 -B
"""Measures how a new, distant member catches up with a busy leader. Run it as root, with unshare --net."""
import argparse
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path

from slowness import SlowLinks, require_own_network

LEADER, MEMBER = 1, 2
PEER_PORT, CLIENT_PORT, HEALTH_PORT = 7010, 7020, 7030  # plus the node's number
LIMIT = 180.0  # seconds for each step
MIB = 1024 * 1024


def metric(node: int, name: str) -> float:
    """Returns 0 if the node does not respond yet."""
    with contextlib.suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{HEALTH_PORT + node}/metrics", timeout=5) as page:
        for line in page.read().decode().splitlines():
            if line.startswith((f"lockd_{name} ", f"lockd_{name}{{")):
                return float(line.split()[-1])
    return 0


def wait_for(what: str, condition: Callable[[], object]) -> float:
    """Returns the time at which the condition became true."""
    end = time.monotonic() + LIMIT
    while not condition():
        if time.monotonic() > end:
            sys.exit(f"gave up after {LIMIT:.0f} s of waiting for {what}")
        time.sleep(0.05)
    return time.monotonic()


def start(stack: contextlib.ExitStack, *command: str | Path, stderr: int | None = None) -> None:
    stack.callback(stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=stderr)).kill)


def node_flags(node: int, folder: Path) -> list[str]:
    return [f"--node-id={node}", f"--data-dir={folder}/{node}", f"--client-listen=127.0.0.1:{CLIENT_PORT + node}",
            f"--http-listen=127.0.0.1:{HEALTH_PORT + node}", f"--peer-listen={SlowLinks.NEAR}:{PEER_PORT + node}",
            f"--peer-advertise={SlowLinks.FAR}:{PEER_PORT + node}", "--tls=optional", "--snapshot-log-bytes=8MiB", "--log-level=error"]


def measure(arguments: argparse.Namespace, stack: contextlib.ExitStack) -> None:
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    links = stack.enter_context(SlowLinks())
    links.round_trip = arguments.round_trip_ms / 1000
    subprocess.run(["ip", "link", "set", "slow", "txqueuelen", "10000"], check=True)  # The delay must lose no packets.
    os.environ["LOCKD_ENDPOINTS"] = f"127.0.0.1:{CLIENT_PORT + LEADER}"
    leader = [arguments.leader or arguments.bin / "lockd", *node_flags(LEADER, folder)]
    with contextlib.ExitStack() as first_run:  # A node that lists only itself accepts no new member.
        start(first_run, *leader, f"--peers={LEADER}={SlowLinks.FAR}:{PEER_PORT + LEADER}")
        wait_for("the new cluster", lambda: metric(LEADER, "is_leader"))
    start(stack, *leader)
    wait_for("the leader", lambda: metric(LEADER, "is_leader"))
    start(stack, arguments.bin / "lockbench", f"--held={arguments.locks}", f"--rate={arguments.rate}", "--seconds=900",
          stderr=subprocess.DEVNULL)
    wait_for("the locks", lambda: metric(LEADER, "locks") >= arguments.locks)
    taken = metric(LEADER, "snapshots_taken_total") + 2
    wait_for("two snapshots", lambda: metric(LEADER, "snapshots_taken_total") >= taken)

    def lockctl(*words: str) -> str:
        return subprocess.run([arguments.bin / "lockctl", *words], check=True, capture_output=True, text=True).stdout

    lockctl("member", "add", f"--peer={SlowLinks.FAR}:{PEER_PORT + MEMBER}")
    start(stack, arguments.member or arguments.bin / "lockd", *node_flags(MEMBER, folder), f"--join={SlowLinks.FAR}:{PEER_PORT + LEADER}")
    snapshots = folder / str(MEMBER) / "snapshots"
    began = wait_for("the first chunk", lambda: any(snapshots.glob("draft-*")))
    taken = metric(LEADER, "snapshots_taken_total")
    seconds = wait_for("the whole snapshot", lambda: any(snapshots.glob("snap-*"))) - began
    size = min(snapshots.glob("snap-*")).stat().st_size / MIB
    print(f"{size:.0f} MiB received and verified in {seconds:.1f} s: {size / seconds:.1f} MiB/s", flush=True)
    promoted = wait_for("the member to become a voter", lambda: all(
        member["role"] == "voter" for member in json.loads(lockctl("member", "list", "--json"))))
    print(f"a voter after {promoted - began:.1f} s; it received {metric(MEMBER, 'snapshots_received_total'):.0f} snapshots "
          f"while the leader took {metric(LEADER, 'snapshots_taken_total') - taken:.0f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bin", type=Path, help="the folder with lockd, lockctl and lockbench")
    parser.add_argument("--leader", type=Path, help="another lockd for the leader")
    parser.add_argument("--member", type=Path, help="the same for the new member")
    parser.add_argument("--round-trip-ms", type=int, choices=range(1001), default=150, metavar="N", help="default: 150")
    parser.add_argument("--locks", type=int, default=900_000, help="held throughout (default: 900000)")
    parser.add_argument("--rate", type=int, default=20_000, help="cycles per second (default: 20000)")
    arguments = parser.parse_args()
    if arguments.locks < 1 or arguments.rate < 1:
        parser.error("--locks and --rate must be positive")
    for program in (arguments.leader, arguments.member, *(arguments.bin / name for name in ("lockd", "lockctl", "lockbench"))):
        if program and not program.is_file():
            parser.error(f"{program} does not exist")
    require_own_network()
    with contextlib.ExitStack() as stack:
        measure(arguments, stack)


if __name__ == "__main__":
    main()
