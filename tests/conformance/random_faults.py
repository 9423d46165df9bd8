#!/usr/bin/python3 -B
"""Holders and waiters with default settings work on three nodes, while a seed draws and combines faults.

The test fails if holds overlap, a token does not increase, a worker does not recover, or a lock is lost needlessly.
It needs root, nft and HAProxy. docs/internals/conformance.md explains it.

The exit status is 0 if it has passed, 1 if not, and 2 for a usage error.
"""
import argparse
import itertools
import os
import random
import shlex
import signal
import sys
import time
import unittest
from collections import Counter, defaultdict
from collections.abc import Iterable
from pathlib import Path
from statistics import median

from run import parse_with_adapters, use_checkout
from runner.episodes import ROUTES, SURVIVABLE, Episode, Setup, plain_episodes, random_episodes
from runner.verdicts import Violation

_ATTEMPTS = 3


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=random.randrange(10**9), help="default: a random one")
    parser.add_argument("--episodes", type=int, default=14, metavar="N", help="each takes about 17 s (default: 14)")
    parser.add_argument("--each", type=int, metavar="N",
                        help="instead of random episodes, cause each failure that holders must survive N times, alone")
    parser.add_argument("--failure", default="", metavar="TEXT", help="with --each: only those whose name has this text")
    parser.add_argument("--pauses", action="store_true", help="with --each: print how long calls took, and start no holders")
    parser.add_argument("--route", action="append", choices=ROUTES, help="default: all")
    parser.add_argument("--holders", type=int, default=2, metavar="N", help="for each adapter and route (default: 2)")
    parser.add_argument("--checks", choices=["shipped", "default", "none"], default="shipped",
                        help="HAProxy's health checks: as in haproxy-tcp.cfg, with its default timing, or none")
    parser.add_argument("--logs", type=Path, metavar="FOLDER", help="keep the logs of nodes, clients and HAProxy there")
    parser.add_argument("--tls", action="store_true", help="mutual TLS and a policy")
    parser.add_argument("--round-trip", type=int, default=0, metavar="MS", help="between a node and every other host")
    arguments = parse_with_adapters(parser)
    if min(arguments.episodes, arguments.holders, 1 if arguments.each is None else arguments.each) < 1:
        parser.error("--episodes, --each and --holders must be at least 1")
    if (arguments.failure or arguments.pauses) and not arguments.each:
        parser.error("--failure and --pauses need --each")
    arguments.failures = [failure for failure in SURVIVABLE if arguments.failure in str(failure)]
    if not arguments.failures:
        parser.error(f"no failure matches {arguments.failure!r}; the failures are: {', '.join(map(str, SURVIVABLE))}")
    return arguments


def plan(arguments: argparse.Namespace) -> Iterable[Episode]:
    if arguments.each:
        return itertools.islice(plain_episodes(arguments.seed, arguments.failures), arguments.each * len(arguments.failures))
    return itertools.islice(random_episodes(arguments.seed), arguments.episodes)


def print_pauses(pauses: dict[str, dict[str, dict[str, list[float]]]]) -> None:
    for route, rows in pauses.items():
        names = list(next(iter(rows.values())))
        print(f"\n{route}: the longest acquire or release in seconds, as the median (maximum) of all repetitions")
        print(f"| failure | {' | '.join(names)} |")
        for failure, row in rows.items():
            print(f"| {failure} | {' | '.join(f'{median(row[name]):.2f} ({max(row[name]):.2f})' for name in names)} |")


def main() -> int:
    arguments = parse_arguments()
    use_checkout()
    from runner.hosts import DISK_SHIM, enter_own_network
    from runner.trial import Trial
    if os.geteuid() != 0 or not DISK_SHIM.exists():
        print(f"the test needs root and {DISK_SHIM}, which the target disk_shim builds", file=sys.stderr)
        return 2
    enter_own_network()
    repeat = shlex.join([f"LOCKD_BIN={os.environ['LOCKD_BIN']}", *sys.argv, f"--seed={arguments.seed}"])
    print(f"seed {arguments.seed}; to repeat its faults, run: {repeat}", flush=True)

    signal.signal(signal.SIGTERM, signal.default_int_handler)
    scope = unittest.TestCase()
    needless: Counter[str] = Counter()
    excused = inconclusive = 0
    pauses: dict[str, dict[str, dict[str, list[float]]]] = defaultdict(lambda: defaultdict(lambda: defaultdict(list)))
    try:
        trial = Trial(scope, arguments.commands, list(dict.fromkeys(arguments.route or ROUTES)),
                      Setup(arguments.tls, arguments.round_trip), arguments.checks)
        if arguments.logs:
            scope.addCleanup(trial.save_logs, arguments.logs)
        if arguments.pauses:
            trial.start_probes()
        else:
            trial.start_holders(arguments.holders)
            trial.start_contenders()
        for number, episode in enumerate(plan(arguments), 1):
            for _ in range(_ATTEMPTS):
                print(f"{time.strftime('%T')} {number}. {episode}", end=": ", flush=True)
                outcome = trial.play(episode)
                print(outcome, flush=True)
                needless.update(f"{loss.interface} ({loss.route})" for loss in outcome.needless)
                excused += len(outcome.excused)
                if outcome.needless or not outcome.doubtful:
                    break
            else:
                inconclusive += 1
            for worker in trial.cyclers if arguments.pauses else ():
                pauses[worker.route][str(episode.failure)][worker.interface].append(worker.longest_call(outcome.struck_at))
    except Violation as violation:
        print(f"FAILED: {violation}\nto repeat: {repeat}")
        return 1
    finally:
        scope.doCleanups()

    print_pauses(pauses)
    print(f"{trial.history.grants} grants, {excused} excused losses, {needless.total()} needless losses, "
          f"{inconclusive} episodes inconclusive {_ATTEMPTS} times")
    if needless or inconclusive:
        print(f"FAILED: {dict(sorted(needless.items()))}\nto repeat: {repeat}")
    return 1 if needless or inconclusive else 0


if __name__ == "__main__":
    sys.exit(main())
