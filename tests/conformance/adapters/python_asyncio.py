#!/usr/bin/python3
"""The adapter for lockd.AsyncClient. Each request is a task with an `async with` block. Task.cancel cancels a wait."""
import asyncio

import lockd
from line_protocol import Acquire, Command, Open, emit, read_commands
from python_api import client_arguments, emit_failure, lock_arguments


class Request:
    def __init__(self, client: lockd.AsyncClient, command: Acquire) -> None:
        self.commands: asyncio.Queue[str] = asyncio.Queue()
        self._id = command.id
        self._has_started = False
        self._task = asyncio.create_task(self._run(client, command))
        self._task.add_done_callback(self._report_cancellation)

    def cancel(self) -> None:
        if not self._has_started:
            self._task.cancel()

    def _report_cancellation(self, task: "asyncio.Task[None]") -> None:
        if task.cancelled():
            emit("failed", self._id, "cancelled")

    async def _run(self, client: lockd.AsyncClient, command: Acquire) -> None:
        try:
            async with client.lock(**lock_arguments(command)) as lock:
                self._has_started = True
                emit("granted", self._id, lock.token)
                lock.on_lost(lambda: emit("lost", self._id))
                while await self.commands.get() == "check":
                    emit("checked", self._id, "held" if lock.held else "lost")
            emit("released", self._id, "ok")
        except Exception as error:
            if self._has_started and isinstance(error, lockd.LockLost):
                emit("released", self._id, "lost")
            else:
                emit_failure(command, error)


async def close(client: lockd.AsyncClient, client_id: str) -> None:
    await client.close()
    emit("closed", client_id)


async def main() -> None:
    clients: dict[str, lockd.AsyncClient] = {}
    requests: dict[str, Request] = {}
    commands = read_commands()
    emit("ready")
    async with asyncio.TaskGroup() as closing:
        while command := await asyncio.to_thread(lambda: next(commands, None)):
            match command:
                case Open():
                    clients[command.id] = lockd.AsyncClient(**client_arguments(command))
                case Acquire():
                    requests[command.id] = Request(clients[command.client], command)
                case Command("cancel"):
                    requests[command.id].cancel()
                case Command("close"):
                    closing.create_task(close(clients.pop(command.id), command.id))
                case Command(verb):
                    requests[command.id].commands.put_nowait(verb)


if __name__ == "__main__":
    asyncio.run(main())
