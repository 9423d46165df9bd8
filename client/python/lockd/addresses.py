"""The network addresses behind the name of a node."""
import socket
import threading
from typing import Any

from .endpoints import Endpoint

_REFRESH_TIMEOUT = 0.1  # seconds for a look-up, where the addresses of the one before can be tried instead


class Addresses:
    """Each look-up has a thread of its own: locks are renewed while a name server hangs."""

    def __init__(self, endpoint: Endpoint) -> None:
        self._endpoint = endpoint
        self._known: list[Any] = []  # as socket.getaddrinfo returns them
        self._last_error = ""
        self._is_idle = threading.Event()
        self._is_idle.set()

    def look_up(self) -> None:
        """Starts a look-up unless one is in progress. If two threads race, both may start one, which is harmless."""
        if not self._is_idle.is_set():
            return
        self._is_idle.clear()
        try:
            threading.Thread(target=self._look_up, name="lockd look-up", daemon=True).start()
        except RuntimeError as error:  # there are too many threads
            self._last_error = str(error)
            self._is_idle.set()

    def connect(self, timeout: float) -> socket.socket:
        """To where the node is at present, or was at the last look-up if the name server takes long.

        A node that has moved does not answer at its old addresses, and each of them takes the whole patience."""
        self.look_up()
        is_resolved = self._is_idle.wait(min(timeout, _REFRESH_TIMEOUT) if self._known else timeout)
        if not is_resolved and not self._known:
            raise TimeoutError("the name server does not answer")
        failure = OSError(self._last_error)
        for address in self._known:
            try:
                return _connect(address, timeout)
            except OSError as error:
                failure = error
        raise failure

    def _look_up(self) -> None:
        try:
            self._known = socket.getaddrinfo(self._endpoint.host, self._endpoint.port, type=socket.SOCK_STREAM)
        except Exception as error:  # also UnicodeError, which is no OSError
            self._last_error = getattr(error, "strerror", None) or str(error)
        self._is_idle.set()


def _connect(known: Any, timeout: float) -> socket.socket:
    family, kind, protocol, _, address = known
    connection = socket.socket(family, kind, protocol)
    try:
        connection.settimeout(timeout)
        connection.connect(address)
        return connection
    except BaseException:
        connection.close()
        raise
