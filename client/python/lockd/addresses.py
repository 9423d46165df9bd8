"""Resolves the host name of a node, and connects to it."""
import itertools
import random
import socket
import threading
import time
from collections import deque
from typing import Any

from .endpoints import Endpoint

_REFRESH_TIMEOUT = 0.1  # seconds for which a look-up can delay dials if an earlier one has succeeded


class Addresses:
    """The IP addresses of one endpoint.

    Each look-up runs in its own thread, so that a hanging name server does not stop the renewal of locks.
    """

    def __init__(self, endpoint: Endpoint) -> None:
        self._endpoint = endpoint
        self._known: list[Any] = []  # from socket.getaddrinfo; sorted, because name servers rotate them
        self._turns = itertools.count(random.SystemRandom().getrandbits(16))
        self._last_error = ""
        self.connecting: set[socket.socket] = set()
        self._late_at = 0.0  # when dials stop waiting for the current look-up
        self._is_idle = threading.Event()
        self._is_idle.set()

    def look_up(self) -> None:
        """Starts a look-up unless one is in progress. If two threads race, both may start one, which is harmless."""
        if not self._is_idle.is_set():
            return
        self._late_at = time.monotonic() + _REFRESH_TIMEOUT
        self._is_idle.clear()
        try:
            threading.Thread(target=self._look_up, name="lockd look-up", daemon=True).start()
        except RuntimeError as error:  # there are too many threads
            self._last_error = str(error)
            self._is_idle.set()

    def connect(self, timeout: float) -> socket.socket:
        """Returns a socket that is connected to the node. Raises OSError if no address works.

        It looks the host name up again, and uses the cached addresses only if the name server is slow or fails.
        `timeout` applies to each address, so every old address of a node that has moved could cost that much time.
        Each call begins at the next address, because a frozen node still accepts connections.
        """
        if not (self._known and self._endpoint.is_ip_address()):
            self.look_up()
        is_resolved = self._is_idle.wait(max(0, self._late_at - time.monotonic()) if self._known else timeout)
        if not is_resolved and not self._known:
            raise TimeoutError("the name server does not answer")
        failure = OSError(self._last_error)
        addresses = deque(self._known)
        addresses.rotate(next(self._turns))
        for address in addresses:
            try:
                return self._connect(address, timeout)
            except OSError as error:
                failure = error
        raise failure

    def _look_up(self) -> None:
        try:
            # The arguments go by position, because older versions of eventlet give them other names.
            self._known = sorted(socket.getaddrinfo(self._endpoint.host, self._endpoint.port, socket.AF_UNSPEC, socket.SOCK_STREAM))
        except Exception as error:  # includes UnicodeError, which is not an OSError
            self._last_error = getattr(error, "strerror", None) or str(error)
        self._is_idle.set()

    def _connect(self, known: Any, timeout: float) -> socket.socket:
        family, kind, protocol, _, address = known
        connection = socket.socket(family, kind, protocol)
        try:
            self.connecting.add(connection)
            connection.settimeout(timeout)
            connection.connect(address)
            return connection
        except BaseException:
            connection.close()
            raise
        finally:
            self.connecting.discard(connection)
