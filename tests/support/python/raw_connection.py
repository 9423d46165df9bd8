"""A blocking connection to one node, for tests that send requests which the client never would."""
import socket
import ssl
from typing import Any

from lockd import lock_pb2 as pb
from lockd.core import wire

FEATURE_SIMPLE = 1


class RawConnection:
    """Sends the hello of a simple client by default. Methods raise OSError if the node closes the connection."""

    def __init__(self, connected: socket.socket, tls: ssl.SSLContext | None = None, access_token: bytes = b"",
                 features: int = FEATURE_SIMPLE | wire.FEATURE_DENIALS) -> None:
        self._socket = tls.wrap_socket(connected, server_hostname="127.0.0.1") if tls else connected
        self._decoder = wire.Decoder()
        self._request_id = 0
        try:
            self.call(wire.HELLO, pb.ClientHello(magic=wire.MAGIC, version_min=1, version_max=1, token=access_token,
                                                 features=features))
        except BaseException:
            self.close()
            raise

    def call(self, opcode: int, request: Any) -> Any:
        """Returns the reply, or a pb.Error."""
        self._socket.sendall(wire.frame(opcode, self._request_id, request.SerializeToString()))
        self._request_id += 1
        while data := self._socket.recv(65536):
            if frames := list(self._decoder.feed(data)):
                if frames[0][0] == wire.REASON:
                    raise ConnectionError(wire.text(frames[0][2].message))
                return frames[0][2]
        raise ConnectionError("the node closed the connection")

    def close(self) -> None:
        self._socket.close()
