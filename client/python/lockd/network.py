"""The sockets of a client. Executes the core's dial, send and close outputs, and feeds the results back."""
import select
import selectors
import socket
import ssl
import threading
from collections import deque

from . import clock
from .addresses import Addresses
from .core.machine import Machine
from .endpoints import Endpoint
from .transport import Transport

_CONNECT_TIMEOUT = 2.0  # seconds for each address of a node


class Network:
    """Only `wake` may be called from another thread than the driver's."""

    def __init__(self, machine: Machine, endpoints: list[Endpoint], tls: ssl.SSLContext | None) -> None:
        self._machine, self._tls = machine, tls
        self._addresses = {endpoint: Addresses(endpoint) for endpoint in endpoints}
        self._transports: dict[int, Transport] = {}
        self._dialed: deque[tuple[int, socket.socket | OSError]] = deque()
        self._is_closed = False
        # Unlike epoll, these selectors need no descriptor, which a forked process would share. Windows and eventlet
        # have no poll.
        has_poll = hasattr(select, "poll") and hasattr(selectors, "PollSelector")
        self._selector = selectors.PollSelector() if has_poll else selectors.SelectSelector()
        self._wake_reader, self._wake_writer = socket.socketpair()
        self._wake_reader.setblocking(False)
        self._wake_writer.setblocking(False)
        self._selector.register(self._wake_reader, selectors.EVENT_READ, 0)

    def wake(self) -> None:
        """Ends the current or the next `wait`."""
        try:
            self._wake_writer.send(b"!")
        except OSError as error:
            # A full buffer wakes the driver anyway. Unless closed, other errors come from a signal handler.
            if not isinstance(error, BlockingIOError) and not self._is_closed:
                raise

    def wait(self, seconds: float | None) -> list[int]:
        """Waits up to `seconds` for a socket or for `wake`. Returns the ids of the links that are readable."""
        readable = []
        for key, events in self._selector.select(seconds):
            if not key.data:
                try:
                    self._wake_reader.recv(4096)
                except BlockingIOError:
                    pass
            elif events & selectors.EVENT_READ:
                readable.append(key.data)
        return readable

    def receive(self, readable: list[int], now: float) -> None:
        while self._dialed:
            self._on_dialed(*self._dialed.popleft(), now)
        for link_id in readable:
            try:
                data = self._transports[link_id].read()
            except OSError as error:
                self._fail(link_id, error, now)
            else:
                self._machine.receive(link_id, data, now)

    def execute(self, now: float) -> bool:
        """Executes the core's outputs. Returns False if a connection has failed, so that the core must step again."""
        outputs = self._machine.outputs
        for link_id, endpoint in outputs.dial:
            self._dial(link_id, endpoint)
        for link_id, data in outputs.send:
            if link_id in self._transports:
                self._transports[link_id].write(data)
        for link_id in outputs.close:
            self._close(link_id)
        outputs.dial, outputs.send, outputs.close = [], [], []
        is_intact = True
        for link_id, transport in list(self._transports.items()):
            try:
                events = selectors.EVENT_READ | (selectors.EVENT_WRITE if transport.flush() else 0)
            except OSError as error:
                self._fail(link_id, error, now)
                is_intact = False
                continue
            if transport.socket and events != transport.events:
                (self._selector.modify if transport.events else self._selector.register)(transport.socket, events, link_id)
                transport.events = events
        return is_intact

    def close(self) -> None:
        self._is_closed = True
        for link_id in list(self._transports):
            self._close(link_id)
        self._discard_dialed()
        self._selector.close()
        self._wake_writer.close()
        self._wake_reader.close()

    def _dial(self, link_id: int, endpoint: Endpoint) -> None:
        """Connects in a short-lived thread, because a name lookup can block."""
        if endpoint not in self._addresses:
            self._addresses[endpoint] = Addresses(endpoint)
        addresses = self._addresses[endpoint]

        def connect() -> None:
            try:
                self._dialed.append((link_id, addresses.connect(_CONNECT_TIMEOUT)))
            except OSError as error:
                self._dialed.append((link_id, error))
            self.wake()
            if self._is_closed:
                self._discard_dialed()

        self._transports[link_id] = Transport(endpoint.host, self._tls)
        try:
            threading.Thread(target=connect, name="lockd dial", daemon=True).start()
        except RuntimeError as error:  # The process cannot start another thread.
            self._machine.disconnected(link_id, str(error), clock.now())
            self.wake()

    def _discard_dialed(self) -> None:
        try:
            while True:
                result = self._dialed.popleft()[1]
                if not isinstance(result, OSError):
                    result.close()
        except IndexError:
            pass

    def _on_dialed(self, link_id: int, result: socket.socket | OSError, now: float) -> None:
        if isinstance(result, OSError):
            self._fail(link_id, result, now)
        elif link_id not in self._transports:
            result.close()
        else:
            try:
                self._transports[link_id].attach(result)
            except OSError as error:
                self._fail(link_id, error, now)

    def _fail(self, link_id: int, error: OSError, now: float) -> None:
        self._close(link_id)
        self._machine.disconnected(link_id, error.strerror or str(error), now, isinstance(error, ssl.SSLError))

    def _close(self, link_id: int) -> None:
        transport = self._transports.pop(link_id, None)
        if transport and transport.socket:
            if transport.events:
                self._selector.unregister(transport.socket)
            transport.socket.close()
