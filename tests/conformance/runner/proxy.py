"""Forwarders in a process of their own, for both ports of a node."""
import atexit
import functools
import json
import subprocess
import sys
import threading
from collections.abc import Sequence

import forwarder

from . import api_ports
from .priority import with_nice_value

_mutex = threading.Lock()


@functools.cache
def _server() -> "subprocess.Popen[str]":
    """Starts the process that runs all proxies. In the runner, they would wait for the GIL behind many threads."""
    # They stand for the network. With the share of one client, they would stall whenever the nodes are busy.
    command = with_nice_value(-15, [sys.executable, forwarder.__file__])
    server = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
    atexit.register(server.communicate)
    return server


class Proxy:
    """Controls a `forwarder.Forwarder` from `address` to `target`, and has its methods. Any thread may use it.

    With `has_api`, it does the same between the API ports of these addresses.
    """

    def __init__(self, address: str, target: str, round_trip: float, has_api: bool) -> None:
        self.address = address
        self._has_api = has_api
        self._call("start", [target], round_trip)

    def cut(self) -> None:
        self._call("cut")

    def hide(self) -> None:
        """With TLS, this works only for HTTP clients."""
        self._call("hide")

    def pause(self, chunk: int, seconds: float) -> None:
        self._call("pause", (), chunk, seconds)

    def restore(self) -> None:
        self._call("restore")

    def balance(self, *targets: str) -> None:
        self._call("balance", targets)

    def reconnect(self, *targets: str) -> None:
        self._call("reconnect", targets)

    def accepted(self) -> int:
        """Returns the number of connections so far."""
        return self._call("count")

    def close(self) -> None:
        self._call("close")

    def _call(self, method: str, targets: Sequence[str] = (), *more: object) -> int:
        accepted = 0
        for port_of in (str, api_ports.address_of) if self._has_api else (str,):
            if method == "hide" and port_of is str and api_ports.http_proxy:
                continue  # The nodes use this port, and TLS conceals their hello.
            arguments = [[port_of(target) for target in targets], *more] if targets else more
            with _mutex:
                server = _server()
                assert server.stdin and server.stdout
                print(json.dumps([port_of(self.address), method, *arguments]), file=server.stdin)
                if not (line := server.stdout.readline()):
                    raise RuntimeError(f"the proxy server exited during '{method}' of {self.address}")
            accepted += int(line)
        return accepted
