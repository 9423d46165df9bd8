#!/usr/bin/python3
"""The adapter of the Python client's pool. README.md describes its lines."""
import sys
from pathlib import Path
from random import Random

sys.path.append(str(Path(__file__).resolve().parents[3] / "client/python"))

from lockd import lock_pb2 as pb
from lockd.core import wire
from lockd.core.address_book import DialFailure
from lockd.core.connection_pool import ConnectionPool
from lockd.core.operations import NEVER, Config, Outputs
from lockd.endpoints import parse_endpoints
from lockd.errors import LockdError, OtherCluster


def hint(node="", address=""):
    return pb.LeaderHint(node_id=int(node), client_address=address.strip("-").encode()) if node else None


def step(pool, outputs, now):
    """Returns the link that the pool has found, if any."""
    found = None
    try:
        found = pool.step(now) if now >= pool.due_at else None
    except LockdError as error:
        if isinstance(error, OtherCluster) and pool.may_follow():
            pool.forget_cluster(now)
            print("follow")
        else:
            pool.give_up(now)
            print("fail", error)
    lines = [f"dial {link} {endpoint}" for link, endpoint in outputs.dial] + [f"poll {link}" for link, _ in outputs.send]
    lines += [f"close {link}" for link in outputs.close] + [f"warn {text}" for text in outputs.warnings]
    outputs.dial, outputs.send, outputs.close, outputs.warnings = [], [], [], []
    lines += [f"use {found.id}"] if found else []
    print(*lines, "due never" if pool.due_at == NEVER else f"due {int(pool.due_at * 1e6) + 1}", sep="\n", flush=True)
    return found


def main():
    for line in sys.stdin:
        time, command, *words = line.split()
        now = int(time) / 1e6
        match command:
            case "new":
                outputs, used = Outputs(), None
                config = Config(parse_endpoints(words[0]), int(words[1]) / 1000, 10, b"", grace=int(words[2]) / 1000)
                pool = ConnectionPool(config, Random(int(words[3])), outputs)
            case "step":
                used = step(pool, outputs, now) or used
            case "errors":
                print("errors", pool.describe_errors(), flush=True)
            case "wanted":
                print("wanted", pool.spares_wanted(), flush=True)
            case "search":
                pool.search(now, hint(*words))
            case "silent":
                pool.search(now, is_silent=True)
            case "take-back":
                pool.take_back(used, now)
                pool.search(now, hint(*words))
            case "settle":
                pool.settle(used, now)
            case "served":
                used.is_accepted, used.round_trip = True, min(used.round_trip, int(words[0]) / 1e6)
                pool.on_served()
                [(_, _, status)] = wire.Decoder().feed(bytes.fromhex(words[1]))
                pool.on_members(status, now)
            case "budget":
                pool.set_budget(int(words[0]))
            case "credentials":
                pool.on_new_credentials(now)
            case "replace-used":
                pool.replace_used(now)
            case "replace":
                pool.replace(pool.links[int(words[0])])
            case "connected":
                pool.on_connected(pool.links[int(words[0])], now)
            case "handshake":
                pool.on_handshake(pool.links[int(words[0])], words[1] == "1", now)
            case "frame":
                [(opcode, _, message)] = wire.Decoder().feed(bytes.fromhex(words[1]))
                try:
                    pool.on_message(pool.links[int(words[0])], opcode, message, now)
                except wire.ProtocolError as error:
                    pool.on_failure(pool.links[int(words[0])], str(error), DialFailure.PERMANENT, now)
            case "closed":
                pool.on_failure(pool.links[int(words[0])], "closed", DialFailure.TRANSIENT, now)
            case _:
                sys.exit(f"unknown line: {line}")


main()
