"""A TCP forwarder on loopback that delays, holds back, drops or breaks connections.

    link = test.enterContext(Forwarder(cluster.endpoints))
    client = lockd.Client(link.address)
    link.cut()

As a program, it runs forwarders for another process. It reads one call from each line of its input, as the JSON array
[address, method, argument...], and then writes the number of connections that the forwarder has accepted. The method
"start" creates a forwarder, and "count" does nothing else.
"""
import collections
import contextlib
import itertools
import json
import select
import socket
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from typing import Self

from lockd.lock_pb2 import ClientHello

HEADER_BYTES = 16
Stream = Iterator[bytes]


def frames(stream: Stream) -> Stream:
    """Splits a stream without TLS into whole frames."""
    pending = b""
    for data in stream:
        pending += data
        while len(pending) >= max(HEADER_BYTES, length := int.from_bytes(pending[:4], "little")):
            yield pending[:length]
            pending = pending[length:]


class Forwarder:
    """Forwards the connections to `address` to each of `targets` in turn, with a round trip in seconds.

    Any thread may use it. Subclasses can override `intercept` and `is_from_node`. Each direction of a connection has a
    thread, because an event loop in a busy test process waits for the GIL so often that clients time out.
    """

    def __init__(self, targets: Sequence[str], round_trip: float = 0, address: str = "127.0.0.1:0") -> None:
        self.accepted = 0  # connections so far
        self.clients: set[socket.socket] = set()  # connections that are being forwarded, except those of nodes
        self._round_trip = round_trip
        self._changed = threading.Condition()  # guards the next five
        self._targets = itertools.cycle(targets)
        self._is_cut = False
        self._passes_nodes = False
        self._drops = False
        self._pause = (0, 0.0)
        self._connections: set[socket.socket] = set()
        self._listener = socket.create_server(_split(address))
        self.address = "%s:%d" % self._listener.getsockname()
        self._acceptor = threading.Thread(target=self._accept, daemon=True)
        self._acceptor.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def cut(self, drops: bool = False) -> None:
        """Holds back all data, as a network does that loses packets. Connections stay open.

        With `drops`, the data is discarded, and its connection stays silent until one end closes it.
        """
        self._set_fault(is_cut=True, drops=drops)

    def hide(self, drops: bool = False) -> None:
        """Cuts the connections of clients, but not those of other nodes."""
        self._set_fault(is_cut=True, drops=drops, passes_nodes=True)

    def pause(self, chunk: int, seconds: float) -> None:
        """Holds back the client's chunk with this index on each new connection. With TLS, chunk 1 ends the handshake."""
        self._pause = chunk, seconds

    def restore(self) -> None:
        """Delivers the data that was held back, and resumes forwarding."""
        self._set_fault(is_cut=False)

    def balance(self, targets: Sequence[str]) -> None:
        """Forwards new connections to each of `targets` in turn."""
        with self._changed:
            self._targets = itertools.cycle(targets)

    def reconnect(self, targets: Sequence[str]) -> None:
        """Like `balance`, but also closes the current connections."""
        with self._changed:
            self.balance(targets)
            while self._connections:
                _shut_down(self._connections.pop())
            self._changed.notify_all()

    def close(self) -> None:
        _shut_down(self._listener)
        self._acceptor.join()
        self._listener.close()
        self.reconnect([])

    def intercept(self, requests: Stream, replies: Stream) -> tuple[Stream, Stream]:
        """Returns the data to deliver for one connection. The end of either stream closes the connection."""
        return requests, replies

    def is_from_node(self, first_data: bytes, port: int) -> bool:
        """Returns whether the connection from this port starts with the hello of a node. TLS conceals the hello."""
        length = int.from_bytes(first_data[:4], "little")
        return length <= len(first_data) and ClientHello.FromString(first_data[HEADER_BYTES:length]).relayed_by != 0

    def _set_fault(self, is_cut: bool, drops: bool = False, passes_nodes: bool = False) -> None:
        with self._changed:
            self._is_cut, self._drops, self._passes_nodes = is_cut, drops, passes_nodes
            self._changed.notify_all()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, (_, port) = self._listener.accept()
                with self._changed:
                    self.accepted += 1
                    self._connections.add(client)
                threading.Thread(target=self._serve, args=(client, port), daemon=True).start()

    def _serve(self, client: socket.socket, port: int) -> None:
        if self._round_trip:
            time.sleep(self._round_trip)  # On a real network, the TCP handshake takes this long.
        with client:
            with contextlib.suppress(OSError):
                if first_data := client.recv(65536, socket.MSG_PEEK):
                    self._forward(client, self.is_from_node(first_data, port))
            with self._changed:
                self._connections.discard(client)
                self.clients.discard(client)

    def _forward(self, client: socket.socket, is_node: bool) -> None:
        has_lost_data = False
        paused, seconds = self._pause

        def is_cut() -> bool:
            return self._is_cut and not (is_node and self._passes_nodes)

        def await_passage() -> bool:
            """Waits while data is held back. Returns False if the forwarder has closed the connection."""
            nonlocal has_lost_data
            with self._changed:
                self._changed.wait_for(lambda: not is_cut() or self._drops or client not in self._connections)
                has_lost_data = has_lost_data or is_cut()
                return client in self._connections

        def passing(source: socket.socket) -> Stream:
            for index, data in enumerate(_receive(source, self._round_trip / 2)):
                if seconds and index == paused and source is client:
                    time.sleep(seconds)
                if not await_passage() or not data:
                    return
                if not has_lost_data:
                    yield data

        with self._changed:
            if not await_passage():
                return
            target = next(self._targets)
        with socket.create_connection(_split(target)) as node:
            if not is_node:
                self.clients.add(client)
            for end in (client, node):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            requests, replies = self.intercept(passing(client), passing(node))
            sender = threading.Thread(target=_send, args=(requests, node), daemon=True)
            sender.start()
            _send(replies, client)
            sender.join()


def _split(address: str) -> tuple[str, int]:
    host, port = address.split(":")
    return host, int(port)


def _shut_down(end: socket.socket) -> None:
    """Unlike `close`, this wakes the threads that wait for the socket."""
    with contextlib.suppress(OSError):
        end.shutdown(socket.SHUT_RDWR)


def _read(source: socket.socket) -> bytes:
    try:
        return source.recv(65536)
    except OSError:
        return b""


def _receive(source: socket.socket, delay: float) -> Stream:
    """Yields each chunk `delay` seconds after its arrival. The last chunk is empty."""
    if not delay:
        yield from iter(lambda: _read(source), b"")
        yield b""
        return
    chunks: collections.deque[tuple[float, bytes]] = collections.deque()
    poller = select.poll()
    poller.register(source, select.POLLIN)
    is_open = True
    while is_open or chunks:
        if chunks and chunks[0][0] <= time.monotonic():
            yield chunks.popleft()[1]
        elif poller.poll(max(0, chunks[0][0] - time.monotonic()) * 1000 if chunks else None):
            data = _read(source)
            chunks.append((time.monotonic() + delay, data))
            if not data:
                poller.unregister(source)
                is_open = False


def _send(stream: Stream, sink: socket.socket) -> None:
    with contextlib.suppress(OSError):
        for data in stream:
            sink.sendall(data)
    _shut_down(sink)


def main() -> None:
    forwarders: dict[str, Forwarder] = {}
    for line in sys.stdin:
        address, method, *arguments = json.loads(line)
        if method == "start":
            targets, round_trip = arguments
            forwarders[address] = Forwarder(targets, round_trip, address)
        elif method != "count":
            getattr(forwarders[address], method)(*arguments)
        print(forwarders[address].accepted, flush=True)


if __name__ == "__main__":
    main()
