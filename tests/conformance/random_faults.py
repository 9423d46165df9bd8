#!/usr/bin/python3 -B
"""Holders and waiters with default settings work on a cluster, whose set-up and faults a seed draws.

The test fails if holds overlap, a token does not increase, a worker does not recover, a lock is lost needlessly, or a
lock stays without a holder. It needs root, nft and HAProxy. docs/internals/conformance.md explains it.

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
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from statistics import median

from run import parse_with_adapters, use_checkout
from runner.episodes import (DEFAULT_TTL, ROUTES, SURVIVABLE, Episode, Setup, plain_episodes, random_episodes, random_setup,
                             with_faults_of)
from runner.verdicts import Violation

_ATTEMPTS = 3


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=random.randrange(10**9), help="default: a random one")
    parser.add_argument("--episodes", type=int, default=14, metavar="N", help="each takes about 20 s (default: 14)")
    parser.add_argument("--each", type=int, metavar="N",
                        help="instead of random episodes, cause each failure that holders must survive N times, alone")
    parser.add_argument("--failure", default="", metavar="TEXT", help="with --each: only those whose name has this text")
    parser.add_argument("--pauses", action="store_true", help="with --each: print how long calls took, and start no holders")
    parser.add_argument("--route", action="append", choices=ROUTES, help="default: all")
    parser.add_argument("--holders", type=int, default=2, metavar="N", help="for each adapter and route (default: 2)")
    parser.add_argument("--checks", choices=["shipped", "default", "none"], default="shipped",
                        help="HAProxy's health checks: as in haproxy-tcp.cfg, with its default timing, or none")
    parser.add_argument("--logs", type=Path, metavar="FOLDER", help="keep the logs of nodes, clients and HAProxy there")
    parser.add_argument("--ttl", type=int, default=DEFAULT_TTL, choices=range(DEFAULT_TTL, 21), metavar="SECONDS",
                        help="up to 20, to give a slow machine time; long failures grow with it (default: the clients' own)")
    parts = parser.add_argument_group("set-up", "The seed draws each part that no flag forces.")
    switch = argparse.BooleanOptionalAction
    parts.add_argument("--plain", action="store_true", help="leave those parts out instead, as --each does")
    parts.add_argument("--tls", action=switch, help="mutual TLS and a policy")
    parts.add_argument("--round-trip", type=int, metavar="MS", help="between a node and every other host")
    parts.add_argument("--nodes", type=int, choices=[3, 5])
    parts.add_argument("--names", action=switch, help="host names, and a resolver that fails or stalls")
    parts.add_argument("--clock-steps", action=switch, help="the clients' wall clock steps at each failure")
    parts.add_argument("--connection-limit", action=switch, help="waiters fill --client-connections-max")
    arguments = parse_with_adapters(parser)
    drawn = Setup() if arguments.plain or arguments.each else random_setup(arguments.seed)
    arguments.setup = replace(drawn, **{part: value for part in vars(drawn) if (value := getattr(arguments, part)) is not None})
    if not 0 <= arguments.setup.round_trip <= 1000:
        parser.error("--round-trip must be between 0 and 1000")
    if min(arguments.episodes, arguments.holders, 1 if arguments.each is None else arguments.each) < 1:
        parser.error("--episodes, --each and --holders must be at least 1")
    if (arguments.failure or arguments.pauses) and not arguments.each:
        parser.error("--failure and --pauses need --each")
    arguments.failures = [failure for failure in SURVIVABLE if arguments.failure in str(failure)]
    if not arguments.failures:
        parser.error(f"no failure matches {arguments.failure!r}; the failures are: {', '.join(map(str, SURVIVABLE))}")
    return arguments


def plan(arguments: argparse.Namespace) -> Iterator[Episode]:
    if arguments.each:
        episodes, count = plain_episodes(arguments.seed, arguments.failures), arguments.each * len(arguments.failures)
    else:
        episodes, count = random_episodes(arguments.seed), arguments.episodes
    for episode in with_faults_of(arguments.setup, arguments.seed, itertools.islice(episodes, count)):
        yield episode.for_ttl(arguments.ttl)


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
    from runner.wall_clock import CLOCK_SHIM
    for shim in [DISK_SHIM] + [CLOCK_SHIM] * arguments.setup.clock_steps:
        if os.geteuid() != 0 or not shim.exists():
            print(f"the test needs root and {shim}, which the target {shim.stem.removeprefix('lib')} builds", file=sys.stderr)
            return 2
    enter_own_network()
    repeat = shlex.join([f"LOCKD_BIN={os.environ['LOCKD_BIN']}", *sys.argv, f"--seed={arguments.seed}"])
    print(f"seed {arguments.seed}; to repeat its faults, run: {repeat}\nset-up: {arguments.setup}", flush=True)

    signal.signal(signal.SIGTERM, signal.default_int_handler)
    scope = unittest.TestCase()
    needless: Counter[str] = Counter()
    excused = inconclusive = 0
    pauses: dict[str, dict[str, dict[str, list[float]]]] = defaultdict(lambda: defaultdict(lambda: defaultdict(list)))
    try:
        trial = Trial(scope, arguments.commands, list(dict.fromkeys(arguments.route or ROUTES)),
                      arguments.setup, arguments.holders, arguments.ttl, arguments.checks)
        if arguments.logs:
            scope.addCleanup(trial.save_logs, arguments.logs)
        if arguments.pauses:
            trial.start_probes()
        else:
            trial.start_holders()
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
            if not arguments.each:
                trial.kill_waiter(random.Random(f"waiter {arguments.seed} {number}").randrange(10**9))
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
