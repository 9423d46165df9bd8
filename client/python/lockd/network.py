"""The sockets of a client. Executes the core's dial, send and close outputs, and feeds the results back."""
import contextlib
import errno
import os
import select
import selectors
import socket
import ssl
import threading
from collections import deque

from .addresses import Addresses
from .core.connection_pool import Mode
from .core.machine import Machine
from .endpoints import Endpoint
from .identity import Identity
from .spares import Spares
from .transport import Transport, explain, is_plain_node, is_wrong_host

_CONNECT_TIMEOUT = 2.0  # seconds for each address of a node


class Network:
    """Only `wake` may be called from another thread than the driver's."""

    def __init__(self, machine: Machine, endpoints: list[Endpoint], identity: Identity) -> None:
        self._machine, self._identity = machine, identity
        self._addresses: dict[Endpoint, Addresses] = {}
        self._configured_hosts = list(dict.fromkeys(name for endpoint in endpoints for name in _spellings(endpoint.host)))
        # For each dialed host, the hosts that its certificate may cover. A handshake can check only the first.
        self._tls_hosts = {host: deque(_spellings(host)) for host in self._configured_hosts}
        self._transports: dict[int, Transport] = {}
        self.spares = Spares(machine, identity, self._transports)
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

    def execute(self, now: float) -> None:
        """Executes the core's outputs."""
        outputs = self._machine.outputs
        if outputs.accepted or outputs.denied:
            self._report_verdicts(now)
        while outputs.learned:
            if (endpoint := outputs.learned.pop()) not in self._addresses and not endpoint.is_ip_address():
                self._addresses[endpoint] = Addresses(endpoint)
                self._addresses[endpoint].look_up()
        for link_id, endpoint in outputs.dial:
            self._dial(link_id, endpoint, now)
        for link_id, data in outputs.send:
            if link_id in self._transports:
                self._transports[link_id].write(data)
        for link_id in outputs.close:
            self._close(link_id)
        outputs.dial, outputs.send, outputs.close = [], [], []
        for link_id, transport in list(self._transports.items()):
            try:
                events = selectors.EVENT_READ | (selectors.EVENT_WRITE if transport.flush() else 0)
            except OSError as error:
                self._fail(link_id, error, now)
                continue
            if transport.socket and events != transport.events:
                (self._selector.modify if transport.events else self._selector.register)(transport.socket, events, link_id)
                transport.events = events
        while self._identity.warnings:
            outputs.warnings.append(self._identity.warnings.pop())

    def close(self) -> None:
        self._is_closed = True
        self.spares.budget.give_back()
        for link_id in list(self._transports):
            self._close(link_id)
        for addresses in self._addresses.values():
            for connecting in list(addresses.connecting):
                with contextlib.suppress(OSError):  # On Linux, this ends the dial and its thread.
                    connecting.shutdown(socket.SHUT_RDWR)
        self._discard_dialed()
        self._selector.close()
        self._wake_writer.close()
        self._wake_reader.close()

    def close_inherited(self) -> None:
        """Closes a forked child's copies of the connections. They stay open in the parent.

        Their descriptors stay in use, because the event loop of eventlet still watches them.
        """
        sockets = [transport.socket for transport in self._transports.values() if transport.socket]
        sockets += [result for _, result in self._dialed if not isinstance(result, OSError)]
        sockets += [each for addresses in self._addresses.values() for each in addresses.connecting]
        for inherited in sockets:
            try:
                with socket.socket() as unconnected:
                    os.dup2(unconnected.fileno(), inherited.fileno(), inheritable=False)
            except OSError:  # The process has no descriptor left.
                inherited.close()

    def _report_verdicts(self, now: float) -> None:
        outputs = self._machine.outputs
        for link_id in outputs.accepted:
            if transport := self._transports.get(link_id):
                self._identity.on_accepted(transport.credentials)
        for link_id, why in outputs.denied:
            if transport := self._transports.get(link_id):
                self._identity.on_denied(transport.credentials, why, now)
        outputs.accepted, outputs.denied = [], []

    def _dial(self, link_id: int, endpoint: Endpoint, now: float) -> None:
        """Connects in a short-lived thread, because a name lookup can block."""
        used = self._identity.choose(endpoint, now, is_quiet=self._machine.pool.mode is Mode.SETTLED)
        try:
            context = self._identity.context(used)
        except (OSError, ValueError) as error:
            self._identity.on_certificate_refused(used, str(error), now)
            self._fail(link_id, OSError(error), now)
            return
        self._machine.greet(link_id, self._identity.describe(used))
        addresses = self._addresses.setdefault(endpoint, Addresses(endpoint))

        def connect() -> None:
            try:
                self._dialed.append((link_id, addresses.connect(_CONNECT_TIMEOUT)))
            except OSError as error:
                self._dialed.append((link_id, error))
            self.wake()
            if self._is_closed:
                self._discard_dialed()

        hosts = self._tls_hosts.setdefault(endpoint.host, deque([*_spellings(endpoint.host), *self._configured_hosts]))
        self._transports[link_id] = Transport(hosts[0], context, used)
        try:
            threading.Thread(target=connect, name="lockd dial", daemon=True).start()
        except RuntimeError as error:  # The process cannot start another thread.
            self._fail(link_id, OSError(error), now)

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
            if result.errno in (errno.EMFILE, errno.ENFILE):
                self.spares.budget.on_descriptor(-1, now)
            self._fail(link_id, result, now)
        elif link_id not in self._transports:
            result.close()
        else:
            self.spares.budget.on_descriptor(result.fileno(), now)
            self._machine.connected(link_id, now)
            try:
                self._transports[link_id].attach(result)
            except OSError as error:
                self._fail(link_id, error, now)

    def _fail(self, link_id: int, error: OSError, now: float) -> None:
        is_permanent = link_id in self._transports and self._blame(self._transports[link_id], error, now)
        self._close(link_id)
        self._machine.disconnected(link_id, explain(error), now, is_permanent)
        self.wake()  # The core must step again.

    def _blame(self, transport: Transport, error: OSError, now: float) -> bool:
        """Reports a failed handshake to the identity. Returns whether no retry can fix it.

        In TLS 1.3, the client has verified the node before the node sees the client's certificate. So the time of a
        failure shows which side has refused the other.
        """
        used = transport.credentials
        if transport.has_plaintext:
            return False
        if not isinstance(error, ssl.SSLError):
            if transport.is_secured:  # A node may refuse a certificate without an alert, and a proxy may lose the alert.
                self._identity.on_certificate_refused(used, "", now)
            return False
        if is_plain_node(error):
            return True
        if is_wrong_host(error) and len(hosts := self._tls_hosts[used.endpoint.host]) > 1:
            if hosts[0] == transport.host:  # Otherwise, another dial has failed first.
                hosts.rotate(-1)
            return False
        on_refused = self._identity.on_certificate_refused if transport.is_secured else self._identity.on_node_untrusted
        return not on_refused(used, explain(error), now)

    def _close(self, link_id: int) -> None:
        transport = self._transports.pop(link_id, None)
        if transport and transport.socket:
            if transport.events:
                self._selector.unregister(transport.socket)
            transport.socket.close()


def _spellings(host: str) -> list[str]:
    """Returns the names that a certificate may have for a host. Few have the final dot of an absolute name."""
    return [host[:-1], host] if host.endswith(".") else [host]
