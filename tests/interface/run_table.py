#!/usr/bin/python3
"""Runs one table of the documented flags, variables, configuration keys, JSON keys, metrics and exit statuses.

    LOCKD_BIN=FOLDER PYTHONPATH=ROOT/client/python:ROOT/tests/support/python run_table.py TABLE

The tables are the .txt files of this folder, one for each subject. Add what you document to the table of its subject.
They do not check the wording of messages and help texts, which may change. They are read from the top:

    node FLAG...             starts a node with these flags, in place of the one before
    export NAME=VALUE...     sets these variables for all later lines and nodes
    0 lockctl get a --json   what sh is to run, and the exit status that it ends with;
      {"waiters": "number"}  indented: more for sh, and then what it prints, as JSON

Of an object at least these keys are there, and their values are of these kinds: "string", "number",
"boolean", "null", "decimal" (digits in a string), "string|null", "=text" for this very text; a list
has at least one element, and each is of the kind shown ([]: any list); the key "*" stands for all keys.

The lines run in an empty folder, with the programs in PATH, the functions of functions.sh, and these variables:

    LOCKD_ENDPOINTS, PEER    addresses of the node
    SILENT                   an address that accepts connections and says nothing
    P1 to P9                 ports of loopback that are free
    ADDRESSES                flags with P1 and P2, for a lockd of the line's own
    TABLES                   the folder of the table
"""

import contextlib
import json
import os
import signal
import socket
import string
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from nodes import BIN, Node, free_address

PATIENCE_S = 60  # for one line, on a machine that is busy with other tests
KINDS: dict[str, type | tuple[type, ...]] = {"string": str, "number": (int, float), "boolean": bool, "null": type(None)}


def differences(shape: Any, value: Any, where: str = "") -> Iterator[str]:
    """Where `value` is not of the shape that a table shows."""
    if isinstance(shape, dict):
        if not isinstance(value, dict):
            yield f"{where or 'all'}: no object but {value!r}"
            return
        for key, inner in shape.items():
            if key == "*":
                if not value:
                    yield f"{where}: is empty"
                for name, element in value.items():
                    yield from differences(inner, element, f"{where}.{name}")
            elif key not in value:
                yield f"{where}.{key}: is missing"
            else:
                yield from differences(inner, value[key], f"{where}.{key}")
    elif isinstance(shape, list):
        if not isinstance(value, list) or (shape and not value):
            yield f"{where or 'all'}: no list{' with elements' if shape else ''} but {value!r}"
            return
        for number, element in enumerate(value if shape else []):
            yield from differences(shape[0], element, f"{where}[{number}]")
    elif not any(is_of_kind(kind, value) for kind in shape.split("|")):
        yield f"{where}: {value!r} is not {shape}"


def is_of_kind(kind: str, value: Any) -> bool:
    if kind.startswith("="):
        return bool(value == kind[1:])
    if kind == "decimal":
        return isinstance(value, str) and value.isdecimal()
    if isinstance(value, bool) and kind != "boolean":
        return False
    return isinstance(value, KINDS[kind])


class Stage:
    """A folder, a node, and the environment in which lines run."""

    def __init__(self, scope: unittest.TestCase, tables: Path) -> None:
        self.scope = scope
        self.folder = Path(scope.enterContext(tempfile.TemporaryDirectory(prefix="lockd_table_")))
        self.silent = scope.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.node: Node | None = None
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("LOCKD_")}
        self.environment |= {f"P{number}": free_address(scope).split(":")[1] for number in range(1, 10)}
        first, second = self.environment["P1"], self.environment["P2"]
        self.environment |= {
            "ADDRESSES": f"--client-listen 127.0.0.1:{first} --peer-listen 127.0.0.1:{second}",
            "PATH": f"{BIN.resolve()}:{os.environ['PATH']}",
            "SILENT": f"127.0.0.1:{self.silent.getsockname()[1]}",
            "TABLES": str(tables),
        }

    def start_node(self, number: int, flags: str) -> str:
        """Empty, or why there is none."""
        self.stop_node()
        client, peer = free_address(self.scope), free_address(self.scope)
        command = f"exec lockd --data-dir node-{number} --client-listen {client} --peer-listen {peer} {flags}"
        self.node = Node(self.scope, self.folder, "sh", "-c", command, log=f"node-{number}.log", env=self.environment)
        self.environment |= {"LOCKD_ENDPOINTS": client, "PEER": peer}
        status, _, said = self.run(f"lockctl get any --timeout {PATIENCE_S // 2}s")
        return "" if status == 0 else said + self.node.log()

    def stop_node(self) -> None:
        if self.node is not None:
            self.node.terminate()
            self.node.wait(PATIENCE_S)
            self.node = None

    def run(self, line: str) -> tuple[int, str, str]:
        """Exit status, output and errors of a line."""
        with tempfile.TemporaryFile("w+") as output, tempfile.TemporaryFile("w+") as errors:
            process = subprocess.Popen(
                ["sh", "-c", f'. "$TABLES/functions.sh"\n{line}'],
                cwd=self.folder,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=errors,
                start_new_session=True,
            )
            try:
                status = process.wait(PATIENCE_S)
            except subprocess.TimeoutExpired:
                errors.write(f"still running after {PATIENCE_S} s\n")
                status = -1
            # Also what it has left behind.
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            output.seek(0)
            errors.seek(0)
            return status, output.read(), errors.read()


@dataclass
class Row:
    number: int
    verb: str  # "node", "export", or the expected exit status
    line: str
    shape: str = ""

    def try_on(self, stage: Stage) -> Iterator[str]:
        if self.verb == "export":
            for word in self.line.split():
                name, _, value = word.partition("=")
                stage.environment[name] = value
            return
        if self.verb == "node":
            if problem := stage.start_node(self.number, self.line.replace("\n", " ")):
                yield f"the node does not serve: {problem}"
            return
        status, output, errors = stage.run(self.line)
        if status != int(self.verb):
            yield f"exit status {status}, not {self.verb}\n{output}{errors}"
        elif self.shape:
            try:
                shape = string.Template(self.shape).substitute(stage.environment)
                yield from differences(json.loads(shape), json.loads(output))
            except json.JSONDecodeError as error:
                yield f"no JSON: {error}\n{output}{errors}"


def rows_of(table: str) -> list[Row]:
    rows: list[Row] = []
    for number, text in enumerate(table.splitlines(), 1):
        if text.startswith(" "):
            if rows[-1].shape or text.lstrip().startswith(("{", "[")):
                rows[-1].shape += text
            else:
                rows[-1].line += text[2:] + "\n"
        elif text and not text.startswith("#"):
            verb, _, line = text.partition(" ")
            rows.append(Row(number, verb, line.strip() + "\n"))
    return rows


def main() -> int:
    if len(sys.argv) != 2:
        print(__doc__)
        return 2
    table = Path(sys.argv[1]).resolve()
    failures = 0
    rows = rows_of(table.read_text())
    scope = unittest.TestCase()
    try:
        stage = Stage(scope, table.parent)
        for row in rows:
            for problem in row.try_on(stage):
                failures += 1
                print(f"{table}:{row.number}: {row.line}    {problem}")
        stage.stop_node()
    finally:
        scope.doCleanups()
    print(f"{len(rows)} lines, {failures} differences")
    return 1 if failures or not rows else 0


if __name__ == "__main__":
    sys.exit(main())
