"""The interfaces of the matrix, and how the command line selects their adapters."""
import argparse
import dataclasses
import os
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
ADAPTERS = ROOT / "tests/conformance/adapters"


@dataclasses.dataclass(frozen=True)
class Interface:
    name: str
    command: Sequence[str]
    operations: str  # those that its adapter offers for the command `load`
    holds_max: int = 1_000_000
    workers_max: int = 1_000_000
    queued_max: int = 1_000_000  # Further waiters for one name wait inside the client.
    has_jit: bool = False

    def offers(self, operation: str) -> bool:
        return operation in self.operations.split()


def all_interfaces(programs: Path) -> list[Interface]:
    cpp, python = str(programs / "conformance_cpp_optimized"), "guard hold mutex election once observe list watch"
    return [
        Interface("cpp", [cpp, "acquire"], python + " view follow shards"),
        Interface("cpp-async", [cpp, "async"], "guard hold list"),
        Interface("c", [str(ADAPTERS / "c_ffi.py"), str(programs.parent / "lib/liblockd-c.so")], "guard hold"),
        Interface("python", [str(ADAPTERS / "python_blocking.py")], python),
        Interface("asyncio", [str(ADAPTERS / "python_asyncio.py")], python),
        Interface("go", [str(ROOT / "build/go/bin/conformance_go")], "guard hold election once observe"),
        Interface("java", [str(ADAPTERS / "java.sh")], "guard hold mutex election once observe", has_jit=True),
        # Each hold is a lease with its own renewals.
        Interface("javascript", ["node", str(ADAPTERS / "javascript.mjs")], "guard hold election once", holds_max=1000,
                  queued_max=32, has_jit=True),
        # Each hold, waiter and observer is a process.
        Interface("lockctl", [str(ADAPTERS / "lockctl.py")], "guard election once observe list watch jobs", workers_max=40),
    ]


def parse_arguments(parser: argparse.ArgumentParser) -> argparse.Namespace:
    """Parses the command line, and prepares the imports of the runner. The result has the chosen `interfaces`."""
    parser.add_argument("programs", type=Path, help="the folder with lockd and lockctl, such as build/release/bin")
    parser.add_argument("--interface", action="append", metavar="NAME", help="run only these interfaces")
    parser.add_argument("--feature", action="append", metavar="PATTERN", help="run only these features, such as 'list*'")
    parser.add_argument("--adapter", action="append", default=[], metavar="NAME=COMMAND",
                        help="start this command for an interface, such as an adapter that was built with another version")
    parser.add_argument("--python-client", type=Path, default=ROOT / "client/python", metavar="FOLDER",
                        help="the folder with the Python package (default: this checkout's)")
    parser.add_argument("--shim", type=Path, metavar="FILE", help="default: ../lib/librequest_shim.so, from the programs")
    arguments = parser.parse_args()

    programs = arguments.programs.resolve()
    arguments.shim = (arguments.shim or programs.parent / "lib/librequest_shim.so").resolve()
    for file in programs / "lockd", programs / "lockctl", arguments.shim:
        if not file.is_file():
            parser.error(f"{file} is missing; build the targets lockd, lockctl and request_shim")
    known = {interface.name: interface for interface in all_interfaces(programs)}
    commands = {name: shlex.split(command) for name, _, command in (adapter.partition("=") for adapter in arguments.adapter)}
    for name in [*commands, *(arguments.interface or [])]:
        if name not in known:
            parser.error(f"there is no interface {name!r}; the interfaces are: {', '.join(known)}")
    arguments.interfaces = [dataclasses.replace(interface, command=commands.get(name) or interface.command)
                            for name, interface in known.items() if name in (arguments.interface or known)]

    python_client = str(arguments.python_client.resolve())
    os.environ.update(LOCKD_BIN=str(programs), PYTHONPATH=python_client, PYTHONDONTWRITEBYTECODE="1")
    sys.path[1:1] = [python_client, str(ROOT / "tests/support/python"), str(ROOT / "tests/conformance")]
    return arguments
