#!/usr/bin/python3
"""The adapter for `lockctl lock`. Each request is one process, and the guarded code is its command."""
import contextlib
import json
import os
import queue
import signal
import subprocess
import sys
import threading
from collections.abc import Generator, Sequence
from typing import Any

from line_protocol import Acquire, Command, Load, Open, Resume, emit, read_commands
from python_loads import Gate

# The command prints its token and then echoes its input, which shows whether it still runs. It answers TERM with
# a "J" and continues, so lockctl has to kill it before the next grant.
_COMMAND = ["sh", "-c", 'trap "" TERM; echo "$LOCKD_TOKEN"; exec 3<&0; cat <&3 & '
                        'trap "printf J" TERM; until wait; do :; done; exit "$0"']
_FORMS = {"guard": ["lock"], "election": ["elect"], "once": ["once"]}
_LOAD_COMMAND = ["sh", "-c", "echo; read -r _"]
_LOCK_LOST = 122
_REASONS = {2: "invalid", 4: "denied", 123: "unavailable", 124: "timeout",
            128 + signal.SIGINT: "cancelled", -signal.SIGINT: "cancelled"}


def connection_flags(client: Open) -> dict[str, str | None]:
    return {"endpoints": client.endpoints, "authority": client.ca, "certificate": client.certificate, "key": client.key,
            "token-file": client.token_file}


def command_line(client: Open, request: Acquire, command: Sequence[str] = _COMMAND, period: int = 1) -> list[str]:
    flags = connection_flags(client) | {"owner": client.id}
    if request.form == "once":
        flags |= {"period": str(period), "keep": "1h"}
    if client.ttl_ms:
        flags |= {"ttl": f"{client.ttl_ms}ms", "timeout": f"{client.timeout_ms}ms", "grace": f"{client.grace_ms}ms"}
    if request.form == "guard":
        flags |= {"permits": str(request.permits), "of": str(request.of)} if request.permits else {"mode": request.mode}
    times = {"max-hold": request.max_hold_ms, "at-least": request.at_least_ms, "lock-delay": request.lock_delay_ms}
    flags |= {flag: f"{time_ms}ms" for flag, time_ms in times.items() if time_ms}
    words = [f"--{flag}={value}" for flag, value in flags.items() if value]
    if request.wait_ms is not None:
        words.append(f"--wait={request.wait_ms}ms" if request.wait_ms else "--try")
    return [program(), *_FORMS[request.form], *request.names, *words, "--", *command, "1" if request.end else "0"]


def program() -> str:
    return os.path.join(os.environ["LOCKD_BIN"], "lockctl")


class Request:
    def __init__(self, client: Open, request: Acquire) -> None:
        self._id = request.id
        self.commands: queue.SimpleQueue[str] = queue.SimpleQueue()
        self._echoes: queue.SimpleQueue[bool] = queue.SimpleQueue()
        self._errors: list[str] = []
        self._has_process = threading.Event()
        threading.Thread(target=self._run, args=(command_line(client, request),), daemon=True).start()

    def cancel(self) -> None:
        self._has_process.wait()
        self._process.send_signal(signal.SIGINT)

    def _run(self, command: list[str]) -> None:
        self._process: subprocess.Popen[bytes] = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0)
        self._has_process.set()
        process = self._process
        assert process.stdin and process.stdout and process.stderr
        with process:
            self._logger = threading.Thread(target=self._read_errors, daemon=True)
            self._logger.start()
            token = process.stdout.readline().decode()
            if not token:
                self._logger.join()
                status = process.wait()
                emit("failed", self._id, _REASONS.get(status, "error"), f"status {status}:", "".join(self._errors))
                return
            emit("granted", self._id, token)
            reader = threading.Thread(target=self._read_echoes, daemon=True)
            reader.start()
            is_running = True
            while self.commands.get() == "check":
                with contextlib.suppress(BrokenPipeError):
                    process.stdin.write(b"\n")
                is_running = is_running and self._echoes.get()
                emit("checked", self._id, "held" if is_running else "lost")
            process.stdin.close()
            reader.join()
            emit("released", self._id, "lost" if process.wait() == _LOCK_LOST else "ok")

    def _read_errors(self) -> None:
        for line in self._process.stderr or ():
            self._errors.append(line.decode(errors="replace"))
            sys.stderr.write(self._errors[-1])

    def _read_echoes(self) -> None:
        assert self._process.stdout
        while byte := self._process.stdout.read(1):
            if byte == b"J":
                emit("jeopardy", self._id)
            else:
                self._echoes.put(True)
        self._echoes.put(False)
        self._logger.join()
        if self._process.wait() == _LOCK_LOST:
            emit("lost", self._id)


def start_load(client: Open, command: Load) -> Gate:
    gate, name = Gate(command), command.request.names[0]
    flags = [f"--{flag}={value}" for flag, value in connection_flags(client).items() if value]

    def run_job(number: int) -> None:
        words = command_line(client, command.request._replace(form=command.operation), _LOAD_COMMAND, number)
        with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            assert process.stdout
            if process.stdout.readline():
                gate.enter()
                process.communicate(b"\n")
        if process.returncode:
            raise subprocess.CalledProcessError(process.returncode, words[:2])

    def stream(*words: str) -> Generator[Any, None, None]:
        with subprocess.Popen([program(), *words, "--json", *flags], stdout=subprocess.PIPE) as process:
            try:
                yield from map(json.loads, process.stdout or ())
            finally:
                process.terminate()
        raise subprocess.CalledProcessError(process.returncode, words)

    def run(number: int) -> None:
        match command.operation:
            case "list" | "jobs":
                prefix = [name] if command.operation == "list" else []
                gate.enter(len(json.loads(subprocess.check_output([program(), command.operation, *prefix, "--json", *flags]))))
            case "watch":
                with contextlib.closing(stream("watch", f"--prefix={name}")) as events:
                    items = next(count for count, event in enumerate(events, 1) if event["ends_entry"])
                gate.enter(items)
            case "observe":
                for leader in stream("observe", name):
                    if leader["token"]:
                        gate.count_leader()
            case _:
                run_job(number)

    gate.repeat(run)
    return gate


def main() -> None:
    # A shell starts background jobs with SIGINT ignored, and lockctl would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    clients: dict[str, Open] = {}
    requests: dict[str, Request] = {}
    loads: dict[str, Gate] = {}
    # Each hold has its own process, and TERM cannot be taken back.
    emit("ready", "early-close", "election", "exit", "future", "hand-on", "mutex", "one-cluster", "one-process", "ownership",
         "patience", "recovery", "requeue")
    for command in read_commands():
        match command:
            case Open():
                clients[command.id] = command
            case Acquire():
                requests[command.id] = Request(clients[command.client], command)
            case Load():
                loads[command.id] = start_load(clients[command.client], command)
            case Resume():
                loads[command.id].resumed.put(command.operations)
            case Command("cancel"):
                requests[command.id].cancel()
            case Command("close"):
                del clients[command.id]
                emit("closed", command.id)
            case Command(verb):
                requests[command.id].commands.put(verb)


if __name__ == "__main__":
    main()
