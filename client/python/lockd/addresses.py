"""The network addresses behind the name of a node."""
import socket
import threading
from typing import Any

from .endpoints import Endpoint

_NEWS_PATIENCE = 0.1  # seconds for a look-up, where the addresses of the one before can be tried instead


class Addresses:
    """Each look-up has a thread of its own: locks are renewed while a name server hangs."""

    def __init__(self, endpoint: Endpoint) -> None:
        self._endpoint = endpoint
        self._known: list[Any] = []  # as socket.getaddrinfo returns them
        self._trouble = ""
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
            self._trouble = str(error)
            self._is_idle.set()

    def connect(self, patience: float) -> socket.socket:
        """To where the node is at present, or was at the last look-up if the name server takes long.

        A node that has moved does not answer at its old addresses, and each of them takes the whole patience."""
        self.look_up()
        has_news = self._is_idle.wait(min(patience, _NEWS_PATIENCE) if self._known else patience)
        if not has_news and not self._known:
            raise TimeoutError("the name server does not answer")
        failure = OSError(self._trouble)
        for address in self._known:
            try:
                return _connect(address, patience)
            except OSError as error:
                failure = error
        raise failure

    def _look_up(self) -> None:
        try:
            self._known = socket.getaddrinfo(self._endpoint.host, self._endpoint.port, type=socket.SOCK_STREAM)
        except Exception as error:  # also UnicodeError, which is no OSError
            self._trouble = getattr(error, "strerror", None) or str(error)
        self._is_idle.set()


def _connect(known: Any, patience: float) -> socket.socket:
    family, kind, protocol, _, address = known
    connection = socket.socket(family, kind, protocol)
    try:
        connection.settimeout(patience)
        connection.connect(address)
        return connection
    except BaseException:
        connection.close()
        raise
