"""A leader that grants every lock, unless a test scripts another reply."""
import contextlib
import socket
import struct
import threading
from collections.abc import Callable
from typing import Any

from environment import remove_lockd_variables
from lockd import lock_pb2 as pb
from lockd.core import wire

remove_lockd_variables()
TAKE_SNAPSHOT, READ_SNAPSHOT = 66, 67  # Only lockctl sends these.
_REQUESTS = {wire.HELLO: pb.ClientHello, wire.OPEN: pb.OpenSessionRequest, wire.ATTACH: pb.AttachSessionRequest,
             wire.KEEP_ALIVE: pb.KeepAliveRequest, wire.CLOSE: pb.CloseSessionRequest, wire.PING: pb.PingRequest,
             wire.ACQUIRE: pb.AcquireRequest, wire.RELEASE: pb.ReleaseRequest, wire.CANCEL: pb.CancelRequest,
             wire.SET_VALUE: pb.SetValueRequest, wire.GET: pb.GetLockRequest, wire.WATCH: pb.WatchRequest,
             wire.STATUS: pb.StatusRequest, wire.LIST: pb.ListLocksRequest, wire.ABANDON: pb.AbandonSessionRequest,
             TAKE_SNAPSHOT: pb.TakeSnapshotRequest, READ_SNAPSHOT: pb.ReadSnapshotRequest}
SILENT = object()
HANG_UP = object()


def hello(cluster_id: int = 5, leader: str = "", features: int = 0) -> Any:
    """Returns the hello of a leader, or of a follower if `leader` is an address."""
    return pb.ServerHello(magic=wire.MAGIC, version=1, cluster_id=cluster_id, node_id=1, requests_in_flight_max=4096,
                          feature_level=6, features=features,
                          leader=pb.LeaderHint(node_id=2 if leader else 1, client_address=leader.encode()))


REPLIES = {wire.HELLO: hello(), wire.OPEN: pb.OpenSessionReply(session_id=17), wire.ATTACH: pb.AttachSessionReply(),
           wire.KEEP_ALIVE: pb.KeepAliveReply(), wire.CLOSE: pb.CloseSessionReply(), wire.PING: pb.PingReply(),
           wire.ACQUIRE: pb.AcquireReply(result=pb.ACQUIRE_RESULT_GRANTED, grant=pb.Grant(token=42)),
           wire.RELEASE: pb.ReleaseReply(result=pb.RELEASE_RESULT_RELEASED), wire.ABANDON: pb.AbandonSessionReply(),
           wire.CANCEL: pb.CancelReply(result=pb.CANCEL_RESULT_CANCELLED), wire.STATUS: pb.StatusReply(leader_id=1)}


def parse_request(frame: bytes) -> tuple[int, int, Any]:
    """Returns the opcode, the request id and the message."""
    _, _, opcode, _, _, request_id = struct.unpack_from("<IIBBHI", frame)
    return opcode, request_id, _REQUESTS[opcode].FromString(frame[16:])


def reply_frame(opcode: int, request_id: int, reply: Any) -> bytes:
    flags = wire.FLAG_REPLY | (wire.FLAG_ERROR if isinstance(reply, pb.Error) else 0)
    return wire.frame(opcode, request_id, reply.SerializeToString(), flags)


class FakeNode:
    """`script` returns a message, SILENT or HANG_UP for a request, or None for the usual reply."""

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
        with contextlib.suppress(ConnectionError), connection, connection.makefile("rb") as stream:
            while header := stream.read(16):
                opcode, request_id, request = parse_request(header + stream.read(int.from_bytes(header[:4], "little") - 16))
                self.requests.append((opcode, request))
                reply = self.script(opcode, request) or REPLIES[opcode]
                if reply is HANG_UP:
                    return
                if reply is not SILENT:
                    connection.sendall(reply_frame(opcode, request_id, reply))
