#!/usr/bin/python3
"""usage: broken.py FAULT

The adapter for the blocking Python client, with one deliberate fault. broken_adapters_test.py shows that the suite
catches each of them.
"""
import atexit
import contextlib
import itertools
import logging
import os
import socket
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any
from unittest import mock

import lockd
from lockd.core.operations import GiveBack
from lockd.lock_pb2 import ServerHello
from python_blocking import serve


class Client:
    """Behaves like lockd.Client. Each subclass overrides what it gets wrong."""

    def __init__(self, **options: Any) -> None:
        self.options = options
        self.real = lockd.Client(**options)

    def lock(self, **arguments: Any) -> Any:
        return self.real.lock(**arguments)

    def close(self) -> None:
        self.real.close()


class Guard:
    """Behaves like the lock that it wraps."""

    def __init__(self, real: Any) -> None:
        self.real = real

    def __getattr__(self, name: str) -> Any:
        return getattr(self.real, name)

    def __enter__(self) -> None:
        self.real.__enter__()

    def __exit__(self, *exception: Any) -> None:
        self.real.__exit__(*exception)


class GrantsLocally(Client):
    _tokens = itertools.count(1)

    def lock(self, **arguments: Any) -> Any:
        guard: Any = Guard(contextlib.nullcontext())
        guard.token, guard.held, guard.on_lost = next(self._tokens), True, lambda callback: None
        guard.on_jeopardy = guard.on_lost
        return guard


class IgnoresMode(Client):
    def lock(self, name: Any, wait: float | None, **mode: Any) -> Any:  # type: ignore[override]
        return self.real.lock(name, wait=wait)


class TakesOnePermit(Client):
    def lock(self, **arguments: Any) -> Any:
        return self.real.lock(**arguments | {"permits": min(arguments.get("permits", 0), 1)})


class LocksFirstNameOnly(Client):
    def lock(self, **arguments: Any) -> Any:
        name = arguments["name"]
        return self.real.lock(**arguments | {"name": name[0] if isinstance(name, list) else name})


class ReusesToken(Client):
    _token = 0

    def lock(self, **arguments: Any) -> Any:
        guard: Any = Guard(self.real.lock(**arguments))
        guard.token = self._token = self._token or guard.real.token
        return guard


class HidesLoss(Client):
    def lock(self, **arguments: Any) -> Any:
        guard: Any = Guard(self.real.lock(**arguments))
        guard.held = True
        return guard


class ReportsLossLate(Client):
    """Claims a lost lock, and is silent about it, for ten more seconds."""

    def lock(self, **arguments: Any) -> Any:
        real = self.real.lock(**arguments)
        guard: Any = Guard(real)
        guard.held = True

        def report(callback: Callable[[], None]) -> None:
            guard.held = False
            callback()

        guard.on_lost = lambda callback: real.on_lost(threading.Timer(10, report, [callback]).start)
        return guard


class LeavesLostBlockSilently(Client):
    class SilentGuard(Guard):
        def __exit__(self, *exception: Any) -> None:
            with contextlib.suppress(lockd.LockLost):
                self.real.__exit__(*exception)

    def lock(self, **arguments: Any) -> Any:
        return self.SilentGuard(self.real.lock(**arguments))


class ReportsFalseLoss(Client):
    """Treats a lock as lost as soon as any node is down."""

    class AnxiousGuard(Guard):
        endpoints: list[str]

        @property
        def held(self) -> bool:
            try:
                for endpoint in self.endpoints:
                    host, port = endpoint.split(":")
                    socket.create_connection((host, int(port))).close()
            except OSError:
                return False
            return bool(self.real.held)

    def lock(self, **arguments: Any) -> Any:
        guard = self.AnxiousGuard(self.real.lock(**arguments))
        guard.endpoints = self.options["endpoints"].split(",")
        return guard


class ShortensTtl(Client):
    def __init__(self, **options: Any) -> None:
        super().__init__(**options | {"ttl": 2})


class WatchesHost(Client):
    """Reports a loss, but keeps the lock, if a look-up fails, or if the wall clock steps."""

    def lock(self, **arguments: Any) -> Any:
        guard: Any = Guard(self.real.lock(**arguments))

        def watch(callback: Callable[[], None]) -> None:
            offset = time.time() - time.monotonic()
            with contextlib.suppress(socket.gaierror):
                while guard.held and abs(time.time() - time.monotonic() - offset) < 60:
                    socket.gethostbyname(self.options["endpoints"].split(":")[0])
                    time.sleep(0.5)
            if guard.held:
                callback()

        guard.on_lost = lambda callback: threading.Thread(target=watch, args=(callback,), daemon=True).start()
        return guard


class LeaksCancelledWait(Client):
    """Waits in another thread, which continues after an interrupt."""

    def lock(self, **arguments: Any) -> Any:
        return ThreadPoolExecutor().submit(self.real.lock, **arguments).result()


class LeaksTimedOutWait(Client):
    """Applies the limit only to its own thread, and leaves the request in the queue."""

    def lock(self, **arguments: Any) -> Any:
        try:
            return ThreadPoolExecutor().submit(self.real.lock, **arguments | {"wait": None}).result(arguments["wait"])
        except TimeoutError:
            raise lockd.TimedOut("the wait is over") from None


class GivesUpWithSession(Client):
    """Ends a wait if the cluster is unreachable for about a TTL."""

    def lock(self, **arguments: Any) -> Any:
        waiting = ThreadPoolExecutor().submit(self.real.lock, **arguments)
        with lockd.Client(**self.options) as observer:
            while not waiting.done():
                observer.get("any")  # Raises Unavailable.
                time.sleep(1)
        return waiting.result()


class RestartsLimit(Client):
    """Waits 60 % longer, much like a client that restarts its limit when the scenario ends its session."""

    def lock(self, **arguments: Any) -> Any:
        with contextlib.suppress(lockd.TimedOut):
            return self.real.lock(**arguments)
        return self.real.lock(**arguments | {"wait": arguments["wait"] * 0.6})


class SkipsClusterProbe(Client):
    def __init__(self, **options: Any) -> None:
        super().__init__(**options | {"endpoints": options["endpoints"].split(",")[0]})


class IgnoresClusterId(Client):
    """Retries with new clients, each of which accepts the cluster that it reaches first."""

    def lock(self, **arguments: Any) -> Any:
        while True:
            with contextlib.suppress(lockd.LockdError):
                return self.real.lock(**arguments | {"wait": 2})
            threading.Thread(target=self.real.close, daemon=True).start()
            self.real = lockd.Client(**self.options)


class TrustsAnyNode(Client):
    def __init__(self, **options: Any) -> None:
        options["tls"].check_hostname = False
        options["tls"].verify_mode = ssl.CERT_NONE
        super().__init__(**options)


class ReadsTlsFilesOnce(Client):
    def __init__(self, **options: Any) -> None:
        options["tls"].lockd_files = None
        super().__init__(**options)


class HidesDenial(Client):
    def lock(self, **arguments: Any) -> Any:
        try:
            return self.real.lock(**arguments)
        except lockd.Denied:
            raise lockd.TimedOut("the lock is busy") from None


def greet(endpoint: str) -> ServerHello:
    """Sends the example hello of docs/reference/protocol.md, and returns the reply."""
    host, port = endpoint.split(":")
    with socket.create_connection((host, int(port))) as connection, connection.makefile("rb") as replies:
        connection.sendall(bytes.fromhex("26000000c23e2ebd0100000000000000094c4f434b44434c311001180132076578616d706c65"))
        header = replies.read(16)
        return ServerHello.FromString(replies.read(int.from_bytes(header[:4], "little") - len(header)))


def is_leader(endpoint: str) -> bool:
    hello = greet(endpoint)
    return hello.leader.node_id == hello.node_id


class UsesOnlyLeader(Client):
    """Drops the followers from its endpoints, and does not learn them from the leader."""

    def __init__(self, **options: Any) -> None:
        mock.patch("lockd.core.connection_pool.ConnectionPool.on_members").start()
        super().__init__(**options | {"endpoints": list(filter(is_leader, options["endpoints"].split(",")))})


class NeverPolls(Client):
    def __init__(self, **options: Any) -> None:
        mock.patch("lockd.core.wire.FEATURE_POLL", 0).start()
        super().__init__(**options)


class KeepsNoSpares(Client):
    def __init__(self, **options: Any) -> None:
        mock.patch("lockd.core.timers.SPARES_MAX", 0).start()
        super().__init__(**options)


class RefusesRelay(Client):
    def lock(self, **arguments: Any) -> Any:
        if not is_leader(self.options["endpoints"]):
            raise lockd.Refused("the endpoint is not the leader")
        return self.real.lock(**arguments)


class IgnoresOptions(Client):
    def __init__(self, grace: float = 0, **options: Any) -> None:
        super().__init__(**options)

    def lock(self, **arguments: Any) -> Any:
        return self.real.lock(arguments["name"], wait=arguments["wait"])


class HidesJeopardy(Client):
    def lock(self, **arguments: Any) -> Any:
        guard: Any = Guard(self.real.lock(**arguments))
        guard.on_jeopardy = lambda callback: None
        return guard


class TakesJeopardyForLoss(Client):
    def lock(self, **arguments: Any) -> Any:
        guard: Any = Guard(self.real.lock(**arguments))
        guard.on_jeopardy(lambda: setattr(guard, "held", False))
        return guard


class LogsNothing(Client):
    def __init__(self, **options: Any) -> None:
        logging.disable()
        super().__init__(**options)


class TakesOutageForBusy(Client):
    def lock(self, **arguments: Any) -> Any:
        try:
            return self.real.lock(**arguments)
        except lockd.Unavailable:
            raise lockd.TimedOut("the lock is busy") from None


class TakesDeadlockForBusy(Client):
    def lock(self, **arguments: Any) -> Any:
        return self.real.lock(**arguments | {"wait": 1})


class IgnoresHandingOn(Client):
    _owner: threading.Thread | None = None

    def lock(self, **arguments: Any) -> Any:
        if self._owner is threading.current_thread():
            raise lockd.Deadlock("this thread has acquired the lock")
        self._owner = threading.current_thread()
        return self.real.lock(**arguments)


class ShowsNewestHold(Client):
    """Lets all guards describe the client's latest grant."""

    class SharedGuard(Guard):
        client: "ShowsNewestHold"

        @property
        def held(self) -> bool:
            return bool(self.client.newest.held)

    def lock(self, **arguments: Any) -> Any:
        self.newest = self.real.lock(**arguments)
        guard = self.SharedGuard(self.newest)
        guard.client = self
        return guard


class CampaignsOnce(Client):
    def election(self, name: str) -> Any:
        def run(task: Callable[[Any], None], *arguments: Any, **options: Any) -> None:
            with contextlib.suppress(lockd.LockLost), self.real.lock(name) as term:
                task(term)

        return SimpleNamespace(run=run)


class ReleasesAllAtExit(Client):
    def lock(self, **arguments: Any) -> Any:
        atexit.register(subprocess.run, [os.path.join(os.environ["LOCKD_BIN"], "lockctl"), "unlock", "--now",
                                         "--endpoints", self.options["endpoints"], arguments["name"]],
                        capture_output=True)
        return self.real.lock(**arguments)


class GivesBackEarly(Client):
    """Gives a lost session back when the first of its holds is released."""

    def __init__(self, **options: Any) -> None:
        mock.patch("lockd.core.session.GiveBack", lambda session, nonce, holds: GiveBack(session, nonce, 1)).start()
        super().__init__(**options)


class KeepsHiddenHold(Client):
    """Also holds a lock that its caller never hears of."""

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        self._hidden = self.real.lock(f"billing/hidden/{options['owner']}")


class Crashes(Client):
    def lock(self, **arguments: Any) -> Any:
        os._exit(1)


FAULTS: dict[str, Callable[..., Client]] = {fault.__name__: fault for fault in Client.__subclasses__()}

if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] not in FAULTS:
        sys.exit(f"usage: broken.py FAULT, where FAULT is one of {', '.join(FAULTS)}")
    serve(FAULTS[sys.argv[1]])
