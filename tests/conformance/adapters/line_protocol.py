"""The adapter's end of the line protocol, for adapters that are written in Python."""
import os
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
    grace_ms: int


class Acquire(NamedTuple):
    id: str
    client: str
    names: list[str]
    mode: str
    permits: int
    of: int
    wait_ms: int | None
    is_cancellable: bool
    max_hold_ms: int = 0
    at_least_ms: int = 0
    lock_delay_ms: int = 0
    nested: str | None = None
    hand_on: str | None = None
    next_term: str | None = None
    form: str = "guard"
    end: str = ""

    def second(self) -> "Acquire | None":
        """Returns the second request that this command starts, if any."""
        second_id = self.nested or self.hand_on or self.next_term
        return self._replace(id=second_id, nested=None, hand_on=None, next_term=None) if second_id else None


class Load(NamedTuple):
    id: str
    client: str
    operation: str
    size: int
    request: Acquire

    def numbered(self, number: int) -> Acquire:
        """Returns the request for one hold of the operation `hold`."""
        return self.request._replace(names=[name.replace("#", str(number)) for name in self.request.names])


class Resume(NamedTuple):
    id: str
    operations: int


class Command(NamedTuple):
    """A command whose only field is an id: cancel, check, release or close."""

    verb: str
    id: str


def read_commands() -> Iterator[Open | Acquire | Load | Resume | Command]:
    commands = os.fdopen(os.dup(sys.stdin.fileno()))
    with open(os.devnull) as nothing:  # OpenSSL would read the commands as a key's passphrase.
        os.dup2(nothing.fileno(), sys.stdin.fileno())
    for line in commands:
        match line.split():
            case ["open", client, endpoints, ttl_ms, timeout_ms, *rest]:
                ca, certificate, key, token_file = (None if file == "-" else file for file in rest[:4])
                options = dict(field.split("=") for field in rest[4:])
                yield Open(client, endpoints, int(ttl_ms), int(timeout_ms), ca, certificate, key, token_file,
                           int(options.get("grace", 0)))
            case ["acquire", request, client, names, mode, wait_ms, cancellable, *rest]:
                mode, permits, of = mode.split(":") if ":" in mode else (mode, "0", "0")
                options = dict(field.split("=") for field in rest)
                yield Acquire(request, client, names.split(","), mode, int(permits), int(of),
                              None if wait_ms == "-" else int(wait_ms), cancellable == "1",
                              int(options.get("max-hold", 0)), int(options.get("at-least", 0)),
                              int(options.get("lock-delay", 0)),
                              options.get("nested"), options.get("hand-on"), options.get("next-term"),
                              options.get("form", "guard"), options.get("end", ""))
            case ["load", load, client, operation, size, names, mode, max_hold_ms]:
                mode, permits, of = mode.split(":") if ":" in mode else (mode, "0", "0")
                yield Load(load, client, operation, int(size),
                           Acquire(load, client, names.split(","), mode, int(permits), int(of), None, False, int(max_hold_ms)))
            case ["resume", load, operations]:
                yield Resume(load, int(operations))
            case ["exit", _]:
                return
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
