"""The adapter's end of the line protocol, for adapters that are written in Python."""
import sys
import threading
from collections.abc import Iterator
from typing import NamedTuple

_output_mutex = threading.Lock()


class Open(NamedTuple):
    id: str
    endpoints: str
    ttl_ms: int
    timeout_ms: int
    ca: str | None
    certificate: str | None
    key: str | None
    token_file: str | None


class Acquire(NamedTuple):
    id: str
    client: str
    names: list[str]
    mode: str
    permits: int
    of: int
    wait_ms: int | None
    is_cancellable: bool


class Command(NamedTuple):
    """A command whose only field is an id: cancel, check, release or close."""

    verb: str
    id: str


def read_commands() -> Iterator[Open | Acquire | Command]:
    for line in sys.stdin:
        match line.split():
            case ["open", client, endpoints, ttl_ms, timeout_ms, *files]:
                yield Open(client, endpoints, int(ttl_ms), int(timeout_ms),
                           *(None if file == "-" else file for file in files))
            case ["acquire", request, client, names, mode, wait_ms, cancellable]:
                mode, permits, of = mode.split(":") if ":" in mode else (mode, "0", "0")
                yield Acquire(request, client, names.split(","), mode, int(permits), int(of),
                              None if wait_ms == "-" else int(wait_ms), cancellable == "1")
            case ["cancel" | "check" | "release" | "close" as verb, target]:
                yield Command(verb, target)
            case _:
                raise ValueError(f"unknown command: {line!r}")


def emit(*fields: object) -> None:
    """Writes one event. Any thread may call it."""
    line = " ".join(" ".join(map(str, fields)).split())
    with _output_mutex:
        sys.stdout.write(line + "\n")
        sys.stdout.flush()
