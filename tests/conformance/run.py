#!/usr/bin/python3
"""Runs the conformance scenarios against client adapters. docs/internals/conformance.md describes both.

    LOCKD_BIN=build/release/bin tests/conformance/run.py python=tests/conformance/adapters/python_blocking.py

The exit status is 0 if every scenario that applies has passed, 1 if not, and 2 for a usage error.
"""
import argparse
import dataclasses
import fnmatch
import os
import shlex
import signal
import sys
import unittest
from collections import Counter
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--scenario", action="append", metavar="PATTERN", help="run only these, such as 'exclusion_*'")
    parser.add_argument("--partial", action="append", default=[], metavar="NAME",
                        help="allow this adapter to declare unsupported features")
    parser.add_argument("--http-proxy", choices=["nginx", "haproxy"], help="put this proxy between HTTP adapters and the nodes")
    parser.add_argument("--table", choices=["all", "sample"], help="run the cells of the table of ends instead of the scenarios")
    parser.add_argument("--tls", action="store_true", help="use TLS in all clusters")
    parser.add_argument("--balancer", action="store_true", help="use TLS, and put HAProxy in TCP mode before the nodes")
    parser.add_argument("--verbose", action="store_true", help="also list the scenarios that passed")
    return parse_with_adapters(parser)


def parse_with_adapters(parser: argparse.ArgumentParser) -> argparse.Namespace:
    """Parses the command line. In the result, `commands` has the command of each adapter."""
    parser.add_argument("adapters", nargs="+", metavar="NAME=COMMAND", help="an adapter and its command line")
    arguments = parser.parse_args()
    arguments.commands = {}
    for adapter in arguments.adapters:
        name, _, command = adapter.partition("=")
        if not name or not command.strip() or name in arguments.commands:
            parser.error(f"expected NAME=COMMAND with a unique name, got {adapter!r}")
        arguments.commands[name] = shlex.split(command)
    if not os.path.isfile(os.path.join(os.environ.get("LOCKD_BIN", ""), "lockd")):
        parser.error("set LOCKD_BIN to the folder that contains lockd and lockctl, such as build/release/bin")
    return arguments


def use_checkout() -> None:
    """Prepares the runner's imports. Nodes run in other folders, and Python adapters use the client of this checkout."""
    os.environ["LOCKD_BIN"] = os.path.abspath(os.environ["LOCKD_BIN"])
    os.environ["PYTHONPATH"] = str(ROOT / "client/python")
    sys.path += [str(ROOT / "client/python"), str(ROOT / "tests/support/python")]


def main() -> int:
    arguments = parse_arguments()
    use_checkout()
    from scenarios import SCENARIOS
    return run_suite(arguments, SCENARIOS)


def run_suite(arguments: argparse.Namespace, scenarios: dict[str, Any]) -> int:
    """Runs the scenarios that the arguments select, prints the results, and returns the exit status."""
    from runner import api_ports
    from runner.adapter import OPTIONAL_FEATURES
    from runner.clusters import Cluster
    from runner.suite import Job, Status, Suite
    from runner.verdicts import Violation
    from scenarios import ends

    api_ports.http_proxy = arguments.http_proxy or ""
    Cluster.has_tls = arguments.tls or arguments.balancer or bool(arguments.http_proxy)
    scenarios = {name: dataclasses.replace(scenario, has_balancer=arguments.balancer) for name, scenario in scenarios.items()}
    names = list(arguments.commands)
    rivals = names
    if arguments.table:
        scenarios = ends.scenarios(arguments.table == "sample", arguments.balancer)
        rivals = ["next holder"]
        arguments.commands["next holder"] = [sys.executable, str(ROOT / "tests/conformance/adapters/python_blocking.py")]
        arguments.partial = names
    patterns = arguments.scenario or ["*"]
    for pattern in patterns:
        if not fnmatch.filter(scenarios, pattern):
            print(f"no scenario matches {pattern!r}; the scenarios are: {', '.join(scenarios)}", file=sys.stderr)
            return 2
    jobs = [Job(scenario, names, rivals) for scenario in scenarios.values()
            if any(fnmatch.fnmatch(scenario.name, pattern) for pattern in patterns)]

    signal.signal(signal.SIGTERM, signal.default_int_handler)
    scope = unittest.TestCase()
    try:
        suite = Suite(scope, arguments.commands)
        for name, adapter in suite.adapters.items():
            if (lacks := adapter.unsupported - OPTIONAL_FEATURES) and name not in arguments.partial:
                print(f"{name} lacks {', '.join(sorted(lacks))}; the adapter of a library must support "
                      f"everything. For other adapters, pass --partial {name}", file=sys.stderr)
                return 1
        results = suite.run(jobs, ends.START_INTERVAL, ends.RUNNING_MAX) if arguments.table else suite.run(jobs)
    except (OSError, Violation) as error:
        print(f"cannot run the suite: {error}", file=sys.stderr)
        return 1
    finally:
        scope.doCleanups()

    for name in sorted({result.adapter for result in results if result.status is Status.FAILED}):
        if tail := suite.adapters[name].log_tail():
            print(f"the log of {name} ends with:{tail}", file=sys.stderr)
    for result in sorted(results, key=lambda result: result.status is Status.FAILED):
        is_skipped_cell = arguments.table and result.status is Status.NOT_APPLICABLE
        if arguments.verbose or not (result.status is Status.PASSED or is_skipped_cell):
            print(result)
    counts = Counter(result.status for result in results)
    if arguments.table:
        skipped = counts[Status.NOT_APPLICABLE]
        print(f"ran {len(results) - skipped} cells, and skipped {skipped} that their interfaces do not offer")
    print(", ".join(f"{counts[status]} {status.value.lower()}" for status in Status))
    return 1 if counts[Status.FAILED] or counts[Status.INCONCLUSIVE] else 0


if __name__ == "__main__":
    sys.exit(main())
