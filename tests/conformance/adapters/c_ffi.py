#!/usr/bin/python3
"""The adapter for the C API, which it calls through ctypes. The argument is the path of the shared library."""
import queue
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from ctypes import CDLL, CFUNCTYPE, Array, Structure, byref, c_char_p, c_int, c_int64, c_size_t, c_uint64, c_void_p, sizeof

from line_protocol import Acquire, Command, Load, Open, Resume, emit, read_commands
from python_loads import Gate

OK, LOST = 0, 5
FOREVER = 2**63 - 1
REASONS = {1: "timeout", 2: "timeout", 3: "cancelled", 4: "unavailable", 7: "invalid", 8: "deadlock", 9: "denied"}
MODES = {"exclusive": 0, "shared": 1, "update": 2, "permits": 6}
Callback = CFUNCTYPE(None, c_void_p, c_void_p)

lib = CDLL(sys.argv[1])
lib.lockd_last_error.restype = c_char_p
lib.lockd_token.restype = c_uint64


# These layouts are those of version 1.0 of the library, and must keep working.
class ClientOptions(Structure):
    _fields_ = [("size", c_size_t),
                *((name, c_char_p) for name in ("endpoints", "authority", "certificate", "key", "token_file", "owner")),
                ("ttl_ms", c_int64), ("grace_ms", c_int64), ("timeout_ms", c_int64)]


class AcquireOptions(Structure):
    _fields_ = [("size", c_size_t), ("mode", c_int), ("permits", c_uint64), ("of", c_uint64), ("max_hold_ms", c_int64),
                ("at_least_ms", c_int64), ("lock_delay_ms", c_int64), ("value", c_char_p), ("cancel", c_void_p)]


class Claim(Structure):
    _fields_ = [("name", c_char_p), ("mode", c_int), ("permits", c_uint64), ("of", c_uint64)]


def check(status: int) -> None:
    if status != OK:
        raise RuntimeError(lib.lockd_last_error())


def open_client(command: Open) -> c_void_p:
    texts = (command.endpoints, command.ca, command.certificate, command.key, command.token_file, command.id)
    options = ClientOptions(sizeof(ClientOptions), *((text or "").encode() for text in texts),
                            ttl_ms=command.ttl_ms, grace_ms=command.grace_ms, timeout_ms=command.timeout_ms)
    client = c_void_p()
    check(lib.lockd_client_new(byref(options), byref(client)))
    return client


def close_client(client: c_void_p, client_id: str) -> None:
    check(lib.lockd_client_close(client))
    emit("closed", client_id)


class Request:
    def __init__(self, client: c_void_p, command: Acquire) -> None:
        self.client, self.command = client, command
        second = command.second()
        self.second = Request(client, second) if second else None
        self.commands: queue.SimpleQueue[str] = queue.SimpleQueue()
        self.cancel = c_void_p()
        if command.is_cancellable:
            check(lib.lockd_cancel_new(byref(self.cancel)))

    def run(self) -> None:
        client, command = self.client, self.command
        claims = [Claim(name.encode(), MODES[command.mode], command.permits, command.of) for name in command.names]
        options = AcquireOptions(sizeof(AcquireOptions), cancel=self.cancel, max_hold_ms=command.max_hold_ms,
                                 at_least_ms=command.at_least_ms, lock_delay_ms=command.lock_delay_ms)
        lock = c_void_p()
        status = lib.lockd_acquire_all(client, (Claim * len(claims))(*claims), c_size_t(len(claims)),
                                       c_int64(FOREVER if command.wait_ms is None else command.wait_ms),
                                       byref(options), byref(lock))
        if status == OK and (command.hand_on or command.form == "handed-on"):
            check(lib.lockd_hand_on(lock))
            threading.Thread(target=self._guard, args=(command.id, lock), daemon=True).start()
            if self.second:
                self.second.run()
        elif status == OK:
            self._guard(command.id, lock)
        else:
            emit("failed", command.id, REASONS.get(status, "error"), lib.lockd_last_error().decode(errors="replace"))
        check(lib.lockd_cancel_free(self.cancel))

    def _guard(self, request_id: str, lock: c_void_p) -> None:
        emit("granted", request_id, lib.lockd_token(lock))
        on_loss = Callback(lambda handle, context: emit("lost", request_id))
        check(lib.lockd_on_loss(lock, on_loss, None))
        on_jeopardy = Callback(lambda handle, context: emit("jeopardy", request_id))
        check(lib.lockd_on_jeopardy(lock, on_jeopardy, None))
        if self.second and self.command.nested:
            self.second.run()
        while self.commands.get() == "check":
            emit("checked", request_id, "held" if lib.lockd_held(lock) else "lost")
        emit("released", request_id, "lost" if lib.lockd_release(lock) == LOST else "ok")


def start_load(client: c_void_p, command: Load) -> Gate:
    gate = Gate(command)
    options = AcquireOptions(sizeof(AcquireOptions), max_hold_ms=command.request.max_hold_ms)

    def claims_of(request: Acquire) -> "Array[Claim]":
        return (Claim * len(request.names))(*(Claim(name.encode(), MODES[request.mode], request.permits, request.of)
                                              for name in request.names))

    def acquire(claims: "Array[Claim]") -> c_void_p:
        lock = c_void_p()
        check(lib.lockd_acquire_all(client, claims, c_size_t(len(claims)), c_int64(FOREVER), byref(options), byref(lock)))
        return lock

    def cycle(claims: "Array[Claim]") -> None:
        lock = acquire(claims)
        gate.enter()
        check(lib.lockd_release(lock))

    if command.operation == "hold":
        gate.gather(lambda number: check(lib.lockd_hand_on(acquire(claims_of(command.numbered(number))))))
    else:
        same_claims = claims_of(command.request)
        gate.repeat(lambda number: cycle(same_claims))
    return gate


def serve() -> None:
    clients: dict[str, c_void_p] = {}
    requests: dict[str, Request] = {}
    loads: dict[str, Gate] = {}
    # A close keeps the locks of other threads anyway, so the thread that has handed a lock on also closes its client.
    closers: dict[str, ThreadPoolExecutor] = {}
    emit("ready", "election", "future", "mutex", "once", "patience", "term")
    for command in read_commands():
        match command:
            case Open():
                clients[command.id] = open_client(command)
                closers[command.id] = ThreadPoolExecutor(1)
            case Acquire():
                request = requests[command.id] = Request(clients[command.client], command)
                if request.second:
                    requests[request.second.command.id] = request.second
                if command.form == "handed-on":
                    closers[command.client].submit(request.run)
                else:
                    threading.Thread(target=request.run, daemon=True).start()
            case Load():
                loads[command.id] = start_load(clients[command.client], command)
            case Resume():
                loads[command.id].resumed.put(command.operations)
            case Command("cancel"):
                lib.lockd_cancel_request(requests[command.id].cancel)  # It fails if the request has ended.
            case Command("close"):
                closers.pop(command.id).submit(close_client, clients.pop(command.id), command.id)
            case Command(verb):
                requests[command.id].commands.put(verb)


if __name__ == "__main__":
    serve()
