"""The process behind proxy.py. It reads one call from each line of its input, and writes a line when that is done."""
import asyncio
import contextlib
import itertools
import json
import sys

from lockd.lock_pb2 import ClientHello

_HEADER_BYTES = 16


def is_from_node(data: bytes) -> bool:
    """Returns whether the first data of a connection is the hello of a node."""
    length = int.from_bytes(data[:4], "little")
    return length <= len(data) and ClientHello.FromString(data[_HEADER_BYTES:length]).relayed_by != 0


class Forwarder:
    def __init__(self, targets: list[str], round_trip: float) -> None:
        self._targets = itertools.cycle(targets)
        self._round_trip = round_trip
        self._is_open = asyncio.Event()
        self._is_open.set()
        self._passes_nodes = False
        self._connections: set[asyncio.Task[None]] = set()

    async def listen(self, address: str) -> None:
        host, port = address.split(":")
        self._server = await asyncio.start_server(self._accept, host, int(port))

    async def cut(self) -> None:
        self._passes_nodes = False
        self._is_open.clear()

    async def hide(self) -> None:
        self._passes_nodes = True
        self._is_open.clear()

    async def restore(self) -> None:
        self._is_open.set()

    async def balance(self, targets: list[str]) -> None:
        self._targets = itertools.cycle(targets)

    async def reconnect(self, targets: list[str]) -> None:
        await self.balance(targets)
        for connection in self._connections:
            connection.cancel()
        await asyncio.gather(*self._connections, return_exceptions=True)

    async def close(self) -> None:
        self._server.close()
        await self.reconnect([])

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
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
        if not first_data:
            return
        is_node = is_from_node(first_data)
        await self._await_open(is_node)
        host, port = next(self._targets).split(":")
        try:
            node_reader, node_writer = await asyncio.open_connection(host, int(port))
        except OSError:
            return
        with contextlib.closing(node_writer):
            await asyncio.gather(self._forward(client_reader, node_writer, is_node, first_data),
                                 self._forward(node_reader, client_writer, is_node))

    async def _await_open(self, is_node: bool) -> None:
        if not (is_node and self._passes_nodes):
            await self._is_open.wait()

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, is_node: bool,
                       first_data: bytes = b"") -> None:
        now = asyncio.get_running_loop().time
        chunks: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()  # An empty chunk ends the stream.
        if first_data:
            chunks.put_nowait((now() + self._round_trip / 2, first_data))

        async def receive() -> None:
            with contextlib.suppress(OSError):
                while data := await reader.read(65536):
                    chunks.put_nowait((now() + self._round_trip / 2, data))
            chunks.put_nowait((now() + self._round_trip / 2, b""))

        async def deliver() -> None:
            while True:
                due, data = await chunks.get()
                if due > now():
                    await asyncio.sleep(due - now())
                await self._await_open(is_node)
                if not data or writer.is_closing():
                    writer.close()
                    return
                writer.write(data)

        await asyncio.gather(receive(), deliver())


async def main() -> None:
    forwarders: dict[str, Forwarder] = {}
    while line := await asyncio.to_thread(sys.stdin.readline):
        address, method, *arguments = json.loads(line)
        if method == "start":
            forwarders[address] = Forwarder(*arguments)
            await forwarders[address].listen(address)
        else:
            await getattr(forwarders[address], method)(*arguments)
        print(flush=True)


if __name__ == "__main__":
    asyncio.run(main())
