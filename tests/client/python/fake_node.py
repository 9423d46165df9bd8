"""A node that grants every lock, until a test tells it to be difficult."""
import socket
import struct
import threading
from collections.abc import Callable
from typing import Any

from lockd import lock_pb2 as pb
from lockd.connection import ACQUIRE, ATTACH, CLOSE, HELLO, KEEP_ALIVE, OPEN, crc32c

_REQUESTS = {HELLO: pb.ClientHello, OPEN: pb.OpenSessionRequest, ATTACH: pb.AttachSessionRequest,
             KEEP_ALIVE: pb.KeepAliveRequest, CLOSE: pb.CloseSessionRequest, ACQUIRE: pb.AcquireRequest}
_ANSWERS = {HELLO: pb.ServerHello(features=1, cluster_id=5), OPEN: pb.OpenSessionReply(session_id=17),
            ATTACH: pb.AttachSessionReply(), KEEP_ALIVE: pb.KeepAliveReply(), CLOSE: pb.CloseSessionReply(),
            ACQUIRE: pb.AcquireReply(result=pb.ACQUIRE_RESULT_GRANTED, grant=pb.Grant(token=42))}
SILENT = object()
HANG_UP = object()


class FakeNode:
    """`script` may answer a request itself: with a message, SILENT or HANG_UP. None: the usual answer."""

    def __init__(self, script: Callable[[int, Any], Any] = lambda opcode, request: None) -> None:
        self.script = script
        self.requests: list[tuple[int, Any]] = []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = "127.0.0.1:%d" % self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def asked(self, opcode: int) -> list[Any]:
        return [request for each, request in self.requests if each == opcode]

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        while True:
            try:
                connection, _ = self._listener.accept()
            except OSError:
                return
            threading.Thread(target=self._serve, args=(connection,), daemon=True).start()

    def _serve(self, connection: socket.socket) -> None:
        with connection, connection.makefile("rb") as stream:
            while header := stream.read(16):
                length, _, opcode, _, _, request_id = struct.unpack("<IIBBHI", header)
                request = _REQUESTS[opcode].FromString(stream.read(length - 16))
                self.requests.append((opcode, request))
                answer = self.script(opcode, request) or _ANSWERS[opcode]
                if answer is HANG_UP:
                    return
                if answer is not SILENT:
                    connection.sendall(_frame(opcode, request_id, answer))


def _frame(opcode: int, request_id: int, answer: Any) -> bytes:
    payload = answer.SerializeToString()
    flags = 3 if isinstance(answer, pb.Error) else 1
    length = struct.pack("<I", 16 + len(payload))
    rest = struct.pack("<BBHI", opcode, flags, 0, request_id) + payload
    return length + struct.pack("<I", crc32c(length + rest)) + rest
