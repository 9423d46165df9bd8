#!/usr/bin/python3
"""The adapter for lockd.AsyncClient. Each request is a task with an `async with` block. Task.cancel cancels a wait."""
import asyncio
import itertools

import lockd
from line_protocol import Acquire, Command, Load, Open, Resume, emit, read_commands
from python_api import Resign, WorkFailed, client_arguments, emit_failure, emit_grant, end_term, lock_arguments, once_arguments

HOLDS_IN_FLIGHT = 256


class Request:
    def __init__(self, client: lockd.AsyncClient, command: Acquire) -> None:
        self.commands: asyncio.Queue[str] = asyncio.Queue()
        self._client, self.command = client, command
        self.second: Request | None = Request(client, second) if (second := command.second()) else None
        self._has_started = False

    def start(self) -> None:
        self._task = asyncio.create_task(self._run())
        self._task.add_done_callback(self._report_cancellation)

    def cancel(self) -> None:
        if not self._has_started:
            self._task.cancel()

    def _report_cancellation(self, task: "asyncio.Task[None]") -> None:
        if task.cancelled() and self._has_started:
            emit("released", self.command.id, "ok")
        elif task.cancelled():
            emit("failed", self.command.id, "cancelled")

    async def _run(self, handed_on: lockd.AsyncLock | None = None) -> None:
        try:
            lock = handed_on or self._client.lock(**lock_arguments(self.command))
            if self.second and self.command.next_term:
                terms = iter((self, self.second))
                await self._client.election(self.command.names[0]).run(lambda term: next(terms)._lead(term))
            elif self.second and self.command.hand_on and not handed_on:
                worker = asyncio.create_task(self._run((await lock).hand_on()))
                await self.second._run()
                await worker
            else:
                await self._run_form(lock)
                emit("released", self.command.id, "ok")
        except (WorkFailed, Resign) as end:
            emit("released", self.command.id, "lost" if isinstance(end, Resign) else "ok")
        except Exception as error:
            if self._has_started and isinstance(error, lockd.LockLost):
                emit("released", self.command.id, "lost")
            else:
                emit_failure(self.command, error)

    async def _run_form(self, lock: lockd.AsyncLock) -> None:
        client, command = self._client, self.command
        if command.form == "once":
            await client.once(job=self._work, **once_arguments(command))
        elif command.form == "election":
            await client.election(command.names[0]).run(self._work)
        elif command.form == "future":
            await client.locked(**lock_arguments(command))(self._start_work)()
        elif command.form == "mutex":
            async with client.rlock(**lock_arguments(command)) as held:
                await self._work(held)
        elif command.form == "handed-on":
            await asyncio.create_task(self._hand_on(lock))
            try:
                await self._work(lock)
            finally:
                await lock.release()
        else:
            async with lock:
                await self._work(lock)

    @staticmethod
    async def _hand_on(lock: lockd.AsyncLock) -> None:
        (await lock).hand_on()

    async def _start_work(self) -> "asyncio.Task[str]":
        emit_grant(self.command, lockd.current_lock())
        return asyncio.create_task(self.commands.get())

    async def _work(self, lock: lockd.AsyncLock, *_: object) -> None:
        self._has_started = True
        emit_grant(self.command, lock)
        if self.second and self.command.nested:
            await self.second._run()
        while await self.commands.get() == "check":
            emit("checked", self.command.id, "held" if lock.held else "lost")
        if self.command.end == "interrupt":
            self._task.cancel()
            await asyncio.Future()
        if self.command.end:
            raise WorkFailed
        if self.command.form == "election" and not lock.held:
            raise Resign

    async def _lead(self, lock: lockd.AsyncLock) -> None:
        await self._work(lock)
        end_term(self.command, lock)


class RunningLoad:
    """The commands `load` and `resume`. Each worker is a task."""

    def __init__(self, client: lockd.AsyncClient, command: Load) -> None:
        self.resumed: asyncio.Queue[int] = asyncio.Queue()
        self._client, self._command = client, command
        self._arguments, self._name = lock_arguments(command.request), command.request.names[0]
        self._passes_left = 0
        self._finished = itertools.count(1)
        self._numbers = iter(range(command.size))
        self._holds: list[lockd.AsyncLock] = []
        workers = HOLDS_IN_FLIGHT if command.operation == "hold" else command.size
        self._tasks = [asyncio.create_task(self._work()) for _ in range(workers)]

    async def _work(self) -> None:
        client, command = self._client, self._command
        try:
            if command.operation == "hold":
                for number in self._numbers:
                    self._holds.append((await client.lock(**lock_arguments(command.numbered(number)))).hand_on())
                    self._count_one()
            elif command.operation == "observe":
                async for leader in client.election(self._name).observe():
                    if leader:
                        self._count_one()
            elif command.operation == "mutex":
                mutex = client.rlock(**self._arguments)
                while True:
                    async with mutex:
                        await self._pass()
            else:
                for number in itertools.count():
                    await self._run_one(number)
        except Exception as error:
            emit("failed", command.id, "error", repr(error))

    async def _run_one(self, number: int) -> None:
        client, name = self._client, self._name
        match self._command.operation:
            case "guard":
                async with client.lock(**self._arguments):
                    await self._pass()
            case "election":
                await client.election(name).run(self._pass)
            case "once":
                await client.once(name, self._pass, period=str(number), keep=3600)
            case "list":
                await self._pass(items=len(await client.list(name)))
            case "watch":
                async with client.watch(prefix=name) as watch:
                    events = 0
                    while not watch.has_state:
                        await anext(watch)
                        events += 1
                await self._pass(items=events)
            case unknown:
                raise ValueError(f"unknown operation: {unknown}")

    def _count_one(self) -> None:
        if next(self._finished) % self._command.size == 0:
            emit("reached", self._command.id, self._command.size)

    async def _pass(self, *_: object, items: int = 1) -> None:
        if not self._passes_left:
            emit("reached", self._command.id, items)
            self._passes_left = await self.resumed.get()
        self._passes_left -= 1


async def close(client: lockd.AsyncClient, client_id: str) -> None:
    await client.close()
    emit("closed", client_id)


async def main() -> None:
    clients: dict[str, lockd.AsyncClient] = {}
    requests: dict[str, Request] = {}
    loads: dict[str, RunningLoad] = {}
    commands = read_commands()
    emit("ready", "exit", "term-options")  # asyncio.run ends all blocks before the process exits.
    async with asyncio.TaskGroup() as closing:
        while command := await asyncio.to_thread(lambda: next(commands, None)):
            match command:
                case Open():
                    clients[command.id] = lockd.AsyncClient(**client_arguments(command))
                case Acquire():
                    request = requests[command.id] = Request(clients[command.client], command)
                    if request.second:
                        requests[request.second.command.id] = request.second
                    request.start()
                case Load():
                    loads[command.id] = RunningLoad(clients[command.client], command)
                case Resume():
                    loads[command.id].resumed.put_nowait(command.operations)
                case Command("cancel"):
                    requests[command.id].cancel()
                case Command("close"):
                    closing.create_task(close(clients.pop(command.id), command.id))
                case Command(verb):
                    requests[command.id].commands.put_nowait(verb)


if __name__ == "__main__":
    asyncio.run(main())
