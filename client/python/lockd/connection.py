"""A connection to one node: frames, as protocol/simple_client.md describes them."""
import selectors
import socket
import ssl
import struct
from collections.abc import Iterator
from typing import Any, NamedTuple

from google.protobuf.message import DecodeError  # type: ignore[import]

from . import lock_pb2 as pb
from .identity import Identity

HELLO, REASON, OPEN, ATTACH, KEEP_ALIVE, CLOSE, ACQUIRE = 1, 2, 16, 17, 18, 19, 32
_REPLIES = {
    HELLO: pb.ServerHello,
    OPEN: pb.OpenSessionReply,
    ATTACH: pb.AttachSessionReply,
    KEEP_ALIVE: pb.KeepAliveReply,
    CLOSE: pb.CloseSessionReply,
    ACQUIRE: pb.AcquireReply,
}
_MAGIC = int.from_bytes(b"LOCKDCL1", "little")
_SIMPLE_CLIENT, _KNOWS_DENIALS = 1, 4
_IS_ERROR = 2
_HEADER = struct.Struct("<IIBBHI")  # length, checksum, opcode, flags, 0, request id
_FRAME_BYTES_MAX = 64 * 1024


def _crc32c_of(byte: int) -> int:
    for _ in range(8):
        byte = byte >> 1 ^ (0x82F63B78 if byte & 1 else 0)
    return byte


_CRC32C = [_crc32c_of(byte) for byte in range(256)]


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc = crc >> 8 ^ _CRC32C[(crc ^ byte) & 0xFF]
    return crc ^ 0xFFFFFFFF


def frame(opcode: int, request_id: int, payload: bytes) -> bytes:
    whole = _HEADER.pack(_HEADER.size + len(payload), 0, opcode, 0, 0, request_id) + payload
    return whole[:4] + struct.pack("<I", crc32c(whole[:4] + whole[8:])) + whole[8:]


class Answer(NamedTuple):
    request_id: int
    message: Any  # the reply to the request, or a pb.Error


class Connection:
    """Every function raises OSError when the connection is of no use any more."""

    def __init__(self, connected: socket.socket, host: str, patience: float, identity: Identity,
                 cluster_id: int) -> None:
        self._patience = patience
        self._received = b""
        self._request_id = -1
        self._socket = connected
        try:
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if identity.tls:
                self._socket = identity.tls.wrap_socket(self._socket, server_hostname=host)
            self.cluster_id = self._greet(cluster_id, identity.token)
        except BaseException:
            self.close()
            raise

    def fileno(self) -> int:
        return self._socket.fileno()

    def close(self) -> None:
        self._socket.close()

    def send(self, opcode: int, message: Any) -> int:
        """Returns the id that the answer will have."""
        self._request_id += 1
        self._socket.settimeout(self._patience)
        self._socket.sendall(frame(opcode, self._request_id, message.SerializeToString()))
        return self._request_id

    def receive(self) -> Iterator[Answer]:
        """The answers that are here. Does not wait."""
        self._socket.settimeout(0)
        is_open = True
        while is_open:
            try:
                data = self._socket.recv(_FRAME_BYTES_MAX)
            except (BlockingIOError, ssl.SSLWantReadError):
                break
            is_open = bool(data)
            self._received += data
        yield from self._take_frames()
        if not is_open:
            raise ConnectionError("the node closed the connection")

    def _greet(self, cluster_id: int, token: bytes) -> int:
        self.send(HELLO, pb.ClientHello(magic=_MAGIC, version_min=1, version_max=1, features=_SIMPLE_CLIENT | _KNOWS_DENIALS,
                                        cluster_id=cluster_id, client_name=b"python3-lockd", token=token))
        with selectors.PollSelector() as selector:
            selector.register(self, selectors.EVENT_READ)
            while not (answers := list(self.receive())):
                if not selector.select(self._patience):
                    raise TimeoutError("the node does not answer")
        hello = answers[0].message
        if not getattr(hello, "features", 0) & _SIMPLE_CLIENT:
            raise ConnectionError("this node is too old for clients in Python")
        if hello.cluster_id == 0:
            raise ConnectionError("the cluster has not formed yet")
        return int(hello.cluster_id)

    def _take_frames(self) -> Iterator[Answer]:
        while len(self._received) >= _HEADER.size:
            length, checksum, opcode, flags, _, request_id = _HEADER.unpack_from(self._received)
            if not _HEADER.size <= length <= _FRAME_BYTES_MAX:
                raise ConnectionError("this is no node of lockd: it does not answer in frames")
            if len(self._received) < length:
                return
            whole, self._received = self._received[:length], self._received[length:]
            if checksum != crc32c(whole[:4] + whole[8:]):
                raise ConnectionError("a frame arrived damaged")
            yield Answer(request_id, _parse(opcode, flags, whole[_HEADER.size:]))


def _parse(opcode: int, flags: int, payload: bytes) -> Any:
    try:
        if opcode == REASON:
            raise ConnectionError(pb.Reason.FromString(payload).message.decode(errors="replace"))
        return (pb.Error if flags & _IS_ERROR else _REPLIES[opcode]).FromString(payload)
    except (DecodeError, KeyError) as error:
        raise ConnectionError(f"the node sent an answer that cannot be read: {error}") from error
