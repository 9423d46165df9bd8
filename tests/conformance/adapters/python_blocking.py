#!/usr/bin/python3
"""The adapter for lockd.Client. Each request is a thread with a `with` block. KeyboardInterrupt cancels a wait."""
import queue
import signal
import threading
import traceback
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from types import FrameType
from typing import Any

import lockd
from line_protocol import Acquire, Command, Load, Open, Resume, emit, read_commands
from python_api import Resign, WorkFailed, client_arguments, emit_failure, emit_grant, end_term, lock_arguments, once_arguments
from python_loads import Gate


class Request:
    def __init__(self, client: Any, command: Acquire) -> None:
        self.commands: queue.SimpleQueue[str] = queue.SimpleQueue()
        self._client = client
        self.command = command
        self._is_waiting = False
        self._is_cancelled = False
        self._has_result = threading.Event()
        self.second: Request | None = Request(client, second) if (second := command.second()) else None

    def run(self) -> None:
        """Acquires the lock and runs the block, in the calling thread."""
        if self.command.form != "guard" or self.command.end:
            self._run_form()
        elif self.second and self.command.next_term:
            terms = iter((self, self.second))
            self._client.election(self.command.names[0]).run(lambda lock: next(terms)._lead(lock))
        elif lock := self._acquire():
            if self.second and self.command.hand_on:
                threading.Thread(target=self._guard, args=(lock.hand_on(),), daemon=True).start()
                self.second.run()
            else:
                self._guard(lock)

    def run_interruptibly(self) -> None:
        """Acquires the lock in the main thread, which alone receives signals, and runs the block in a new thread."""
        signal.signal(signal.SIGINT, self._on_interrupt)
        if self.command.form != "guard":
            self._run_form()
            return
        lock = self._acquire()
        signal.signal(signal.SIGINT, lambda number, frame: None)
        if lock:
            threading.Thread(target=self._guard, args=(lock,), daemon=True).start()

    def interrupt(self) -> None:
        """Sends SIGINT until it has hit the library or the wait has ended."""
        self._is_cancelled = True
        while True:
            signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)
            if self._has_result.wait(0.02):
                return

    def _on_interrupt(self, number: int, frame: FrameType | None) -> None:
        # In the adapter's own code, the exception could drop a lock that the library has already returned.
        if self._is_cancelled and self._is_waiting and frame and frame.f_code.co_filename != __file__:
            self._is_waiting = False
            raise KeyboardInterrupt

    def _acquire(self) -> Any:
        arguments = lock_arguments(self.command)
        try:
            self._is_waiting = True
            try:
                return self._client.lock(**arguments)
            finally:
                self._is_waiting = False
        except KeyboardInterrupt:
            emit("failed", self.command.id, "cancelled")
        except Exception as error:
            emit_failure(self.command, error)
        finally:
            self._has_result.set()
        return None

    def _run_form(self) -> None:
        client, command = self._client, self.command

        def work(lock: Any, *_: object) -> None:
            self._has_result.set()
            self._work(lock)
            if command.end:
                raise KeyboardInterrupt if command.end == "interrupt" else WorkFailed
            if command.form == "election" and not lock.held:
                raise Resign

        def start_work() -> Future[None]:
            emit_grant(command, lockd.current_lock())
            return Future()

        self._is_waiting = True
        try:
            if command.form == "once":
                client.once(job=work, **once_arguments(command))
            elif command.form == "election":
                client.election(command.names[0]).run(work)
            elif command.form == "future":
                client.locked(**lock_arguments(command))(start_work)()
            elif command.form == "handed-on":
                with ThreadPoolExecutor(1) as acquirer:
                    lock = acquirer.submit(lambda: client.lock(**lock_arguments(command)).hand_on()).result()
                try:
                    work(lock)
                finally:
                    lock.release()
            else:
                with (client.rlock if command.form == "mutex" else client.lock)(**lock_arguments(command)) as lock:
                    work(lock)
            emit("released", command.id, "ok")
        except (lockd.LockLost, Resign):
            emit("released", command.id, "lost")
        except (WorkFailed, KeyboardInterrupt):
            emit(*(("released", command.id, "ok") if self._has_result.is_set() else ("failed", command.id, "cancelled")))
        except Exception as error:
            emit_failure(command, error)
        self._has_result.set()

    def _work(self, lock: Any) -> None:
        emit_grant(self.command, lock)
        if self.second and self.command.nested:
            self.second.run()
        while self.commands.get() == "check":
            emit("checked", self.command.id, "held" if lock.held else "lost")

    def _lead(self, lock: Any) -> None:
        self._work(lock)
        end_term(self.command, lock)

    def _guard(self, lock: Any) -> None:
        request_id = self.command.id
        has_started = False
        try:
            with lock:
                has_started = True
                self._work(lock)
            emit("released", request_id, "ok")
        except lockd.LockLost as error:
            if has_started:
                emit("released", request_id, "lost")
            else:
                emit_failure(self.command, error)


def start_load(client: Any, command: Load) -> Gate:
    gate, arguments, name = Gate(command), lock_arguments(command.request), command.request.names[0]
    mutex = client.rlock(**arguments) if command.operation == "mutex" else None

    def run(number: int) -> None:
        match command.operation:
            case "guard" | "mutex":
                with mutex if mutex is not None else client.lock(**arguments):
                    gate.enter()
            case "election":
                client.election(name).run(lambda lock: gate.enter())
            case "once":
                client.once(name, lambda lock, period: gate.enter(), period=str(number), keep=3600)
            case "list":
                gate.enter(len(client.list(name)))
            case "watch":
                with client.watch(prefix=name) as watch:
                    events = 0
                    while not watch.has_state:
                        next(watch)
                        events += 1
                gate.enter(events)
            case "observe":
                for _ in filter(None, client.election(name).observe()):
                    gate.count_leader()
            case unknown:
                raise ValueError(f"unknown operation: {unknown}")

    if command.operation == "hold":
        gate.gather(lambda number: client.lock(**lock_arguments(command.numbered(number))).hand_on())
    else:
        gate.repeat(run)
    return gate


def close(client: Any, client_id: str) -> None:
    client.close()
    emit("closed", client_id)


def serve(make_client: Callable[..., Any]) -> None:
    """Runs the adapter with this replacement for the class lockd.Client."""
    for_main_thread: queue.SimpleQueue[Request | None] = queue.SimpleQueue()

    def dispatch() -> None:
        clients: dict[str, Any] = {}
        requests: dict[str, Request] = {}
        loads: dict[str, Gate] = {}
        try:
            for command in read_commands():
                match command:
                    case Open():
                        clients[command.id] = make_client(**client_arguments(command))
                    case Acquire():
                        request = requests[command.id] = Request(clients[command.client], command)
                        if request.second:
                            requests[request.second.command.id] = request.second
                        if command.is_cancellable:
                            for_main_thread.put(request)
                        else:
                            threading.Thread(target=request.run, daemon=True).start()
                    case Load():
                        loads[command.id] = start_load(clients[command.client], command)
                    case Resume():
                        loads[command.id].resumed.put(command.operations)
                    case Command("cancel"):
                        threading.Thread(target=requests[command.id].interrupt, daemon=True).start()
                    case Command("close"):
                        threading.Thread(target=close, args=(clients.pop(command.id), command.id), daemon=True).start()
                    case Command(verb):
                        requests[command.id].commands.put(verb)
        except Exception:
            traceback.print_exc()  # The process could exit before the thread has reported it.
        finally:
            for_main_thread.put(None)

    signal.signal(signal.SIGINT, lambda number, frame: None)
    emit("ready", "term-options")
    threading.Thread(target=dispatch, daemon=True).start()
    while request := for_main_thread.get():
        request.run_interruptibly()


if __name__ == "__main__":
    serve(lockd.Client)
