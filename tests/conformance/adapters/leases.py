#!/usr/bin/python3
"""usage: leases.py file|http

The adapter for leases, which their holder renews itself: with `lockctl renew` as in docs/lockctl.md, or by the rules for
a safe caller in docs/http.md. Like curl or an HTTP library, it remembers no addresses. It supports only what
random_faults.py needs: one name, and a wait that ends with a grant.
"""
import asyncio
import contextlib
import functools
import json
import os
import secrets
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from line_protocol import Acquire, Command, Open, emit, read_commands

_DEFAULT_TTL_MS = 10_000
_RENEWAL_INTERVAL = 2.5  # seconds; a quarter of the default TTL
_LOST, _UNAVAILABLE = 122, 123


class Refused(Exception):
    """A call has failed in a way that its caller would not retry."""


class LeaseFile:
    def __init__(self, client: Open, request: Acquire, folder: Path) -> None:
        self._common = {"endpoints": client.endpoints, "authority": client.ca, "certificate": client.certificate,
                        "key": client.key, "lease-file": folder / request.id}
        self._request = [*request.names, f"--owner={client.id}", *[f"--ttl={client.ttl_ms}ms"] * bool(client.ttl_ms)]
        self._request += [f"--wait={request.wait_ms}ms"] * bool(request.wait_ms)
        self._request += [f"--permits={request.permits}", f"--of={request.of}"] if request.of else [f"--mode={request.mode}"]

    async def acquire(self) -> str:
        return (await self._lockctl("acquire", *self._request))[1]

    async def renew(self) -> float | None:
        """Returns the time from which the TTL counts, or None if the lease has ended."""
        status = _UNAVAILABLE
        while status == _UNAVAILABLE:  # The previous deadline still applies.
            started = time.monotonic()
            status, _ = await self._lockctl("renew", tolerated=(_LOST, _UNAVAILABLE))
        return None if status else started

    async def release(self) -> None:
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
                process.kill()
            raise
        if (status := await process.wait()) not in (0, *tolerated):
            raise Refused(f"lockctl {words[0]}: status {status}: {errors.decode().strip()}")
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
        if client.ttl_ms:
            self._request |= {"ttl_ms": client.ttl_ms, "confirm_within_ms": _DEFAULT_TTL_MS}

    async def acquire(self) -> str:
        status = 410
        while status in (202, 410):
            if status == 410:
                self._request["secret"] = secrets.token_hex(16)
            status, self._grant, _ = await self._call("leases", self._request, repeat_after=4)
        return str(self._grant["token"])

    async def renew(self) -> float | None:
        status, _, sent = await self._call("leases/renew", self._grant)
        return None if status == 410 else sent

    async def release(self) -> None:
        await self._call("leases/release", self._grant)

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
                raise Refused(f"{path}: status {status}: {reply.decode()}")
        await asyncio.sleep(0.25)
        return None


class Request:
    def __init__(self, request_id: str, lease: LeaseFile | HttpLease, ttl_ms: int) -> None:
        self._id = request_id
        self._lease = lease
        self._valid_for = 0.9 * (ttl_ms or _DEFAULT_TTL_MS) / 1000
        self._renewed_at: float | None = None
        self.is_done = asyncio.Event()

    def is_held(self) -> bool:
        return self._renewed_at is not None and time.monotonic() < self._renewed_at + self._valid_for

    async def run(self) -> None:
        try:
            while not self.is_held():
                token = await self._lease.acquire()
                self._renewed_at = await self._lease.renew()
                if not self.is_held():
                    await self._lease.release()
        except Refused as error:
            emit("failed", self._id, "error", error)
            return
        emit("granted", self._id, token)
        renewals = asyncio.create_task(self._renew())
        await self.is_done.wait()
        renewals.cancel()
        result = "ok" if self.is_held() else "lost"
        await self._lease.release()
        emit("released", self._id, result)

    async def _renew(self) -> None:
        try:
            while self._renewed_at is not None:
                async with asyncio.timeout(self._renewed_at + self._valid_for - time.monotonic()):
                    await asyncio.sleep(self._renewed_at + _RENEWAL_INTERVAL - time.monotonic())
                    self._renewed_at = await self._lease.renew()
        except (TimeoutError, Refused) as error:
            print(f"{time.strftime('%T')} {self._id}: {error!r}", file=sys.stderr)
            self._renewed_at = None
        emit("lost", self._id)


async def serve(uses_http: bool, folder: Path) -> None:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1000))  # Stalled look-ups must not form a queue.
    clients: dict[str, Open] = {}
    requests: dict[str, Request] = {}
    emit("ready-http" if uses_http else "ready", "renewal")
    commands = read_commands()
    async with asyncio.TaskGroup() as tasks:
        while command := await asyncio.to_thread(lambda: next(commands, None)):
            match command:
                case Open():
                    clients[command.id] = command
                case Acquire(names=[_]):
                    client = clients[command.client]
                    lease: LeaseFile | HttpLease = HttpLease(client, command) if uses_http else LeaseFile(client, command, folder)
                    requests[command.id] = Request(command.id, lease, client.ttl_ms)
                    tasks.create_task(requests[command.id].run())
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
