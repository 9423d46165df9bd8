"""A TCP forwarder on loopback that delays, holds back, drops or breaks connections.

    link = test.enterContext(Forwarder(cluster.endpoints))
    client = lockd.Client(link.address)
    link.cut()

As a program, it runs forwarders for another process. It reads one call from each line of its input, as the JSON array
[address, method, argument...], and writes a line when that is done. The method "start" creates a forwarder.
"""
import asyncio
import contextlib
import functools
import itertools
import json
import sys
import threading
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from typing import Any, Self

from lockd.lock_pb2 import ClientHello

HEADER_BYTES = 16
Stream = AsyncIterator[bytes]


@functools.cache
def _shared_loop() -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return loop


def _on_loop(method: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
    """Turns a coroutine into a method that runs it in the forwarder's thread, and waits for it."""
    @functools.wraps(method)
    def call(self: "Forwarder", *arguments: object, **options: object) -> None:
        asyncio.run_coroutine_threadsafe(method(self, *arguments, **options), self._loop).result()
    return call


async def frames(stream: Stream) -> Stream:
    """Splits a stream without TLS into whole frames."""
    pending = b""
    async for data in stream:
        pending += data
        while len(pending) >= max(HEADER_BYTES, length := int.from_bytes(pending[:4], "little")):
            yield pending[:length]
            pending = pending[length:]


class Forwarder:
    """Forwards the connections to `address` to each of `targets` in turn, with a round trip in seconds.

    Any thread may use it. Subclasses can override `intercept` and `is_from_node`, which run on an event loop that all
    forwarders share.
    """

    def __init__(self, targets: Sequence[str], round_trip: float = 0, address: str = "127.0.0.1:0") -> None:
        self.accepted = 0  # connections so far
        self.clients = 0  # connections that are being forwarded, except those of nodes
        self._targets = itertools.cycle(targets)
        self._round_trip = round_trip
        self._is_open = asyncio.Event()
        self._is_open.set()
        self._passes_nodes = False
        self._drops = False
        self._connections: set[asyncio.Task[None]] = set()
        self._loop = _shared_loop()
        self._listen(address)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @_on_loop
    async def cut(self, drops: bool = False) -> None:
        """Holds back all data, as a network does that loses packets. Connections stay open.

        With `drops`, the data is discarded, and its connection stays silent until one end closes it.
        """
        self._passes_nodes, self._drops = False, drops
        self._is_open.clear()

    @_on_loop
    async def hide(self, drops: bool = False) -> None:
        """Cuts the connections of clients, but not those of other nodes."""
        self._passes_nodes, self._drops = True, drops
        self._is_open.clear()

    @_on_loop
    async def restore(self) -> None:
        """Delivers the data that was held back, and resumes forwarding."""
        self._is_open.set()

    @_on_loop
    async def balance(self, targets: Sequence[str]) -> None:
        """Forwards new connections to each of `targets` in turn."""
        self._targets = itertools.cycle(targets)

    @_on_loop
    async def reconnect(self, targets: Sequence[str]) -> None:
        """Like `balance`, but also closes the current connections."""
        self._targets = itertools.cycle(targets)
        await self._disconnect()

    @_on_loop
    async def close(self) -> None:
        self._server.close()
        await self._disconnect()

    def intercept(self, requests: Stream, replies: Stream) -> tuple[Stream, Stream]:
        """Returns the data to deliver for one connection. The end of either stream closes the connection."""
        return requests, replies

    def is_from_node(self, first_data: bytes, port: int) -> bool:
        """Returns whether the connection from this port starts with the hello of a node. TLS conceals the hello."""
        length = int.from_bytes(first_data[:4], "little")
        return length <= len(first_data) and ClientHello.FromString(first_data[HEADER_BYTES:length]).relayed_by != 0

    @_on_loop
    async def _listen(self, address: str) -> None:
        host, port = address.split(":")
        self._server = await asyncio.start_server(self._accept, host, int(port))
        self.address: str = "%s:%d" % self._server.sockets[0].getsockname()

    async def _disconnect(self) -> None:
        for connection in self._connections:
            connection.cancel()
        await asyncio.gather(*self._connections, return_exceptions=True)

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.accepted += 1
        connection = asyncio.create_task(self._serve(reader, writer))
        self._connections.add(connection)
        connection.add_done_callback(self._connections.discard)
        connection.add_done_callback(lambda _: writer.close())

    async def _serve(self, client_reader: asyncio.StreamReader, client_writer: asyncio.StreamWriter) -> None:
        await asyncio.sleep(self._round_trip)  # On a real network, the TCP handshake takes this long.
        try:
            first_data = await client_reader.read(65536)
        except OSError:
            return
        peer = client_writer.get_extra_info("peername")  # It is None if the client has reset the connection.
        if not first_data or not peer:
            return
        is_node = self.is_from_node(first_data, peer[1])
        is_broken = False

        async def passes() -> bool:
            nonlocal is_broken
            if not self._is_open.is_set() and not (is_node and self._passes_nodes):
                if self._drops:
                    is_broken = True
                else:
                    await self._is_open.wait()
            return not is_broken

        async def delayed(chunks: asyncio.Queue[tuple[float, bytes]]) -> Stream:
            while True:
                due, data = await chunks.get()
                if due > self._loop.time():
                    await asyncio.sleep(due - self._loop.time())
                may_pass = await passes()
                if not data:
                    return
                if may_pass:
                    yield data

        await passes()
        host, port = next(self._targets).split(":")
        try:
            node_reader, node_writer = await asyncio.open_connection(host, int(port))
        except OSError:
            return
        from_client: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()
        from_node: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()
        from_client.put_nowait(self._with_due_time(first_data))
        requests, replies = self.intercept(delayed(from_client), delayed(from_node))
        self.clients += not is_node
        try:
            await asyncio.gather(self._receive(client_reader, from_client), self._deliver(requests, node_writer),
                                 self._receive(node_reader, from_node), self._deliver(replies, client_writer))
        finally:
            self.clients -= not is_node
            node_writer.close()

    def _with_due_time(self, data: bytes) -> tuple[float, bytes]:
        return self._loop.time() + self._round_trip / 2, data

    async def _receive(self, reader: asyncio.StreamReader, chunks: asyncio.Queue[tuple[float, bytes]]) -> None:
        """An empty chunk ends the stream."""
        with contextlib.suppress(OSError):
            while data := await reader.read(65536):
                chunks.put_nowait(self._with_due_time(data))
        chunks.put_nowait(self._with_due_time(b""))

    @staticmethod
    async def _deliver(stream: Stream, writer: asyncio.StreamWriter) -> None:
        async for data in stream:
            if writer.is_closing():
                break
            writer.write(data)
        writer.close()


def main() -> None:
    forwarders: dict[str, Forwarder] = {}
    for line in sys.stdin:
        address, method, *arguments = json.loads(line)
        if method == "start":
            targets, round_trip = arguments
            forwarders[address] = Forwarder(targets, round_trip, address)
        else:
            getattr(forwarders[address], method)(*arguments)
        print(flush=True)


if __name__ == "__main__":
    main()
