#!/usr/bin/python3
"""Measures the cost of each feature through each interface, with a small and a large input. See tests/bench/README.md.

The exit status is 1 if a cell has failed. A cell that reaches the time limit is a result, and no failure.
"""
import argparse
import dataclasses
import json
import resource
import signal
import sys
from pathlib import Path

from interfaces import parse_arguments


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write all results to this file")
    parser.add_argument("--nodes", type=int, choices=[1, 3, 5], default=3)
    parser.add_argument("--seconds", type=float, default=0.4, help="how long to measure each input (default: %(default)s)")
    parser.add_argument("--time-limit", type=float, default=15, metavar="SECONDS",
                        help="for each step of a cell; preparing its input may take four times as long (default: %(default)s)")
    parser.add_argument("--small", action="store_true", help="leave out the large inputs")
    arguments = parse_arguments(parser)
    import cells
    import features
    import report
    from testbed import Settings

    try:
        scenes = features.select(arguments.feature)
    except ValueError as error:
        parser.error(str(error))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
    settings = Settings(arguments.shim, arguments.nodes, arguments.time_limit)
    names = [interface.name for interface in arguments.interfaces]
    rows, has_failed = [], False
    for scene in scenes:
        found = list(cells.run_scene(dataclasses.replace(scene, sizes=scene.sizes[:1]) if arguments.small else scene,
                                     arguments.interfaces, settings, arguments.seconds))
        print(report.markdown(scene, names, found), flush=True)
        has_failed |= any(result.error and not result.is_timed_out for cell in found for result in cell.results)
        rows += [report.as_json(scene, cell) for cell in found]
        if arguments.json:
            arguments.json.write_text(json.dumps(rows, indent=1) + "\n")
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
