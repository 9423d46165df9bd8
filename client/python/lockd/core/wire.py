"""Frames of the client protocol, as docs/reference/protocol.md describes them."""
import struct
from collections.abc import Iterator
from typing import Any

from google.protobuf.message import DecodeError  # type: ignore[import]

from .. import lock_pb2 as pb

HELLO, REASON = 1, 2
OPEN, ATTACH, KEEP_ALIVE, CLOSE, PING, ABANDON = 16, 17, 18, 19, 20, 22
ACQUIRE, RELEASE, CANCEL, OUTCOME, SESSION_ENDED, NOT_LEADER, SET_VALUE, HOLD_MARKED = range(32, 40)
GET, LIST, STATUS, WATCH = 48, 49, 51, 52

MAGIC = int.from_bytes(b"LOCKDCL1", "little")
FEATURE_MARKS, FEATURE_DENIALS, FEATURE_RELAY, FEATURE_POLL, FEATURE_SPARE = 2, 4, 16, 32, 64
FLAG_REPLY, FLAG_ERROR = 1, 2

_FROM_NODE = {
    HELLO: pb.ServerHello, REASON: pb.Reason, OPEN: pb.OpenSessionReply, ATTACH: pb.AttachSessionReply,
    KEEP_ALIVE: pb.KeepAliveReply, CLOSE: pb.CloseSessionReply, PING: pb.PingReply, ACQUIRE: pb.AcquireReply,
    RELEASE: pb.ReleaseReply, CANCEL: pb.CancelReply, OUTCOME: pb.AcquireOutcome, SESSION_ENDED: pb.SessionEnded,
    NOT_LEADER: pb.NotLeader, SET_VALUE: pb.SetValueReply, HOLD_MARKED: pb.HoldMarked, GET: pb.GetLockReply,
    LIST: pb.ListLocksReply, STATUS: pb.StatusReply, WATCH: pb.WatchReply, ABANDON: pb.AbandonSessionReply,
}
_HEADER = struct.Struct("<IIBBHI")  # length, checksum, opcode, flags, group, request id
_UINT32 = struct.Struct("<I")
_HEADER_END = struct.Struct("<BBHI")
_FRAME_BYTES_MAX = 64 * 1024


class ProtocolError(Exception):
    """The peer does not follow the protocol. The connection must be closed."""


def _crc32c_of(byte: int) -> int:
    for _ in range(8):
        byte = byte >> 1 ^ (0x82F63B78 if byte & 1 else 0)
    return byte


_CRC32C = [_crc32c_of(byte) for byte in range(256)]


def crc32c(data: bytes) -> int:
    crc, table = 0xFFFFFFFF, _CRC32C
    for byte in data:
        crc = crc >> 8 ^ table[crc & 0xFF ^ byte]
    return crc ^ 0xFFFFFFFF


def frame(opcode: int, request_id: int, payload: bytes, flags: int = 0) -> bytes:
    length = _UINT32.pack(_HEADER.size + len(payload))
    rest = _HEADER_END.pack(opcode, flags, 0, request_id) + payload
    return length + _UINT32.pack(crc32c(length + rest)) + rest


def text(data: bytes) -> str:
    """Decodes bytes from the wire for a human-readable message."""
    return data.decode(errors="backslashreplace")


class Decoder:
    """Splits the bytes that a node sends into messages."""

    def __init__(self) -> None:
        self._rest = b""

    def feed(self, data: bytes) -> Iterator[tuple[int, int, Any]]:
        """Yields the opcode, request id and message of each complete frame. Raises ProtocolError."""
        data = self._rest + data
        start = 0
        while len(data) - start >= _HEADER.size:
            length, checksum, opcode, flags, _, request_id = _HEADER.unpack_from(data, start)
            if not _HEADER.size <= length <= _FRAME_BYTES_MAX:
                raise ProtocolError("this is not the client port of a lockd node, or the node requires TLS")
            end = start + length
            if end > len(data):
                break
            if checksum != crc32c(data[start:start + 4] + data[start + 8:end]):
                raise ProtocolError("a frame has a wrong checksum")
            try:
                message = (pb.Error if flags & FLAG_ERROR else _FROM_NODE[opcode]).FromString(data[start + 16:end])
            except (DecodeError, KeyError):
                raise ProtocolError(f"a frame with opcode {opcode} cannot be parsed") from None
            yield opcode, request_id, message
            start = end
        self._rest = data[start:]
