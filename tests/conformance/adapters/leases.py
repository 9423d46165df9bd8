#!/usr/bin/python3
"""usage: leases.py file|http

The adapter for leases, which their holder renews itself: with `lockctl renew` as in docs/lockctl.md, or by the rules for
a safe caller in docs/http.md. Like curl or an HTTP library, it remembers no addresses. It supports only what
random_faults.py and the table of ends need, and only one name.
"""
import asyncio
import contextlib
import functools
import json
import os
import secrets
import signal
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from line_protocol import Acquire, Command, Open, emit, read_commands

_DEFAULT_TTL_MS = 10_000
_USABLE = 0.9  # the part of a lease on which its holder relies
_RENEWAL_INTERVAL = 2.5  # seconds; a quarter of the default TTL
_LOST, _UNAVAILABLE, _BUSY = 122, 123, 124
_REASONS = {_UNAVAILABLE: "unavailable", _BUSY: "timeout", 409: "timeout"}


class Refused(Exception):
    """A call has failed in a way that its caller would not retry. The arguments are its status and a message."""


def _times(request: Acquire) -> dict[str, int]:
    times = {"max_hold": request.max_hold_ms, "at_least": request.at_least_ms, "lock_delay": request.lock_delay_ms}
    return {name: time_ms for name, time_ms in times.items() if time_ms}


class LeaseFile:
    def __init__(self, client: Open, request: Acquire, folder: Path) -> None:
        self._common = {"endpoints": client.endpoints, "authority": client.ca, "certificate": client.certificate,
                        "key": client.key, "lease-file": folder / request.id}
        self._request = [*request.names, f"--owner={client.id}", *[f"--ttl={client.ttl_ms}ms"] * bool(client.ttl_ms)]
        self._request += [f"--wait={request.wait_ms}ms"] * bool(request.wait_ms)
        self._request += [f"--{name.replace('_', '-')}={time_ms}ms" for name, time_ms in _times(request).items()]
        self._request += [f"--permits={request.permits}", f"--of={request.of}"] if request.of else [f"--mode={request.mode}"]

    async def acquire(self) -> str:
        return (await self._lockctl("acquire", *self._request))[1]

    async def renew(self) -> float | None:
        """Returns the holder's deadline, or None if the lease has ended."""
        status = _UNAVAILABLE
        while status == _UNAVAILABLE:  # The previous deadline still applies.
            status, output = await self._lockctl("renew", "--json", tolerated=(_LOST, _UNAVAILABLE))
        return None if status else time.monotonic() + _USABLE * json.loads(output)["valid_ms"] / 1000

    async def release(self, is_lost: bool) -> None:
        while (await self._lockctl("release", tolerated=(_LOST, _UNAVAILABLE)))[0] == _UNAVAILABLE:
            await asyncio.sleep(0.5)

    async def _lockctl(self, *words: str, tolerated: tuple[int, ...] = ()) -> tuple[int, str]:
        process = await asyncio.create_subprocess_exec(
            Path(os.environ["LOCKD_BIN"], "lockctl"), *words, *(f"--{flag}={value}" for flag, value in self._common.items() if value),
            stdin=asyncio.subprocess.DEVNULL, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.PIPE)
        try:
            output, errors = await process.communicate()
        except asyncio.CancelledError:
            with contextlib.suppress(ProcessLookupError):
                process.send_signal(signal.SIGTERM if words[0] == "acquire" else signal.SIGKILL)
            await process.wait()
            raise
        if (status := await process.wait()) not in (0, *tolerated):
            raise Refused(status, f"lockctl {words[0]}: {errors.decode().strip()}")
        return status, output.decode()


@functools.cache
def _tls(ca: str, certificate: str, key: str) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=ca)
    context.load_cert_chain(certificate, key)
    return context


class HttpLease:
    """Has the methods of LeaseFile. Each client keeps the connection of its last response open for the next request."""

    _idle: dict[str, tuple[int, asyncio.StreamReader, asyncio.StreamWriter]] = {}  # with the index of the endpoint

    def __init__(self, client: Open, request: Acquire) -> None:
        self._endpoints = client.endpoints.split(",")
        self._client = client.id
        self._tls = _tls(client.ca, client.certificate, client.key) if client.ca else None
        self._grant: dict[str, Any] = {}
        self._request: dict[str, Any] = {"name": request.names[0], "owner": client.id, "poll_ms": 2000,
                                         "wait_ms": request.wait_ms or -1}
        self._request.update({"permits": request.permits, "of": request.of} if request.of else {"mode": request.mode})
        self._request |= {f"{name}_ms": time_ms for name, time_ms in _times(request).items()}
        if client.ttl_ms:
            self._request |= {"ttl_ms": client.ttl_ms, "confirm_within_ms": _DEFAULT_TTL_MS}

    async def acquire(self) -> str:
        status = 410
        while status in (202, 410):
            if status == 410:
                self._request["secret"] = secrets.token_hex(16)
            try:
                status, self._grant, _ = await self._call("leases", self._request, repeat_after=4)
            except asyncio.CancelledError:
                await self._withdraw()
                raise
        return str(self._grant["token"])

    async def renew(self) -> float | None:
        status, reply, sent = await self._call("leases/renew", self._grant)
        return None if status == 410 else sent + _USABLE * reply["ttl_ms"] / 1000

    async def release(self, is_lost: bool) -> None:
        await self._call("leases/release", self._grant | ({"lost": True} if is_lost else {}))

    async def _withdraw(self) -> None:
        with contextlib.suppress(Refused):
            status, grant, _ = await self._call("leases", self._request | {"wait_ms": 1}, repeat_after=4)
            if status == 201:
                await self._call("leases/release", grant | {"unused": True})

    async def _call(self, path: str, body: dict[str, Any], repeat_after: float = 0.5) -> tuple[int, Any, float]:
        """Tries one endpoint after the other, and keeps the earlier copies open until one has a final response."""
        copies: set[asyncio.Task[tuple[int, Any, float] | None]] = set()
        index = self._idle.get(self._client, (0,))[0]
        try:
            while True:
                copies.add(asyncio.create_task(self._post(index, path, json.dumps(body))))
                index = (index + 1) % len(self._endpoints)
                done, copies = await asyncio.wait(copies, timeout=repeat_after, return_when=asyncio.FIRST_COMPLETED)
                for copy in done:
                    if response := copy.result():
                        return response
        finally:
            for copy in copies:
                copy.cancel()

    async def _post(self, index: int, path: str, body: str) -> tuple[int, Any, float] | None:
        """Returns the status, the body and the time of sending, or None if the caller should retry."""
        host, port = self._endpoints[index].split(":")
        with contextlib.suppress(OSError, EOFError), contextlib.ExitStack() as closing:
            idle = self._idle.pop(self._client, None)
            reader, writer = idle[1:] if idle else await asyncio.open_connection(host, int(port), ssl=self._tls)
            closing.callback(writer.close)
            sent = time.monotonic()
            writer.write(f"POST /v1/{path} HTTP/1.1\r\nHost: {host}:{port}\r\nContent-Type: application/json\r\n"
                         f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
            head = (await reader.readuntil(b"\r\n\r\n")).lower().split()
            status, reply = int(head[1]), await reader.readexactly(int(head[head.index(b"content-length:") + 1]))
            if status < 300 or status == 410:
                if self._client not in self._idle:
                    self._idle[self._client] = index, reader, writer
                    closing.pop_all()
                return status, json.loads(reply), sent
            if status < 500 and status not in (408, 429):
                raise Refused(status, f"{path}: {reply.decode()}")
        await asyncio.sleep(0.25)
        return None


class Request:
    def __init__(self, request_id: str, lease: LeaseFile | HttpLease, tasks: asyncio.TaskGroup) -> None:
        self._id = request_id
        self._lease = lease
        self._deadline: float | None = None  # None after a 410
        self._renewed_at = 0.0
        self.is_done = asyncio.Event()
        self.task = tasks.create_task(self._run())

    def is_held(self) -> bool:
        return self._deadline is not None and time.monotonic() < self._deadline

    async def _run(self) -> None:
        try:
            while not self.is_held():
                token = await self._lease.acquire()
                await self._renew()
                if not self.is_held():
                    await self._lease.release(is_lost=False)
        except Refused as error:
            emit("failed", self._id, _REASONS.get(error.args[0], "error"), error)
            return
        except asyncio.CancelledError:
            emit("failed", self._id, "cancelled")
            raise
        emit("granted", self._id, token)
        renewals = asyncio.create_task(self._keep_renewing())
        await self.is_done.wait()
        renewals.cancel()
        is_held = self.is_held()
        await self._lease.release(is_lost=not is_held and self._deadline is not None)
        emit("released", self._id, "ok" if is_held else "lost")

    async def _renew(self) -> None:
        self._renewed_at = time.monotonic()
        self._deadline = await self._lease.renew()

    async def _keep_renewing(self) -> None:
        try:
            while self._deadline is not None:
                async with asyncio.timeout(self._deadline - time.monotonic()):
                    await asyncio.sleep(self._renewed_at + _RENEWAL_INTERVAL - time.monotonic())
                    await self._renew()
        except (TimeoutError, Refused) as error:
            print(f"{time.strftime('%T')} {self._id}: {error!r}", file=sys.stderr)
            self._deadline = 0
        emit("lost", self._id)


async def serve(uses_http: bool, folder: Path) -> None:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1000))  # Stalled look-ups must not form a queue.
    clients: dict[str, Open] = {}
    requests: dict[str, Request] = {}
    emit("ready-http" if uses_http else "ready", "early-close", "hand-on", "log", "mutex", "once", "renewal", "term")
    commands = read_commands()
    async with asyncio.TaskGroup() as tasks:
        while command := await asyncio.to_thread(lambda: next(commands, None)):
            match command:
                case Open():
                    clients[command.id] = command
                case Acquire(names=[_]):
                    client = clients[command.client]
                    lease: LeaseFile | HttpLease = HttpLease(client, command) if uses_http else LeaseFile(client, command, folder)
                    requests[command.id] = Request(command.id, lease, tasks)
                case Command("cancel"):
                    requests.pop(command.id).task.cancel()
                case Command("close"):
                    emit("closed", command.id)
                case Command("check"):
                    emit("checked", command.id, "held" if requests[command.id].is_held() else "lost")
                case Command("release"):
                    requests.pop(command.id).is_done.set()
                case _:
                    raise ValueError(f"unsupported command: {command}")
        sys.exit()


if __name__ == "__main__":
    if sys.argv[1:] not in (["file"], ["http"]):
        sys.exit(__doc__)
    with TemporaryDirectory() as lease_folder:
        asyncio.run(serve(sys.argv[1] == "http", Path(lease_folder)))
