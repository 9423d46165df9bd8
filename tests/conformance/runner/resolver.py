"""A name server that can fail or stall. It needs mount and network namespaces of its own."""
import contextlib
import socket
import struct
import subprocess
import threading
import unittest
from collections.abc import Iterator
from pathlib import Path

DOMAIN = "lockd.test"
_FILES = {"resolv.conf": "nameserver 127.0.0.1\noptions timeout:10\n", "nsswitch.conf": "hosts: files dns\n"}
_HEADER_BYTES, _RESPONSE, _SERVER_FAILURE = 12, 0x8180, 2  # RFC 1035, section 4.1
_TYPE_A = b"\0\1\0\1"
_LOOPBACK_RECORD = b"\xc0\x0c" + _TYPE_A + struct.pack("!IH4B", 0, 4, 127, 0, 0, 1)


def _reply(query: bytes, code: int) -> bytes:
    question = query[_HEADER_BYTES:query.index(0, _HEADER_BYTES) + 5]
    records = int(code == 0 and question.endswith(_TYPE_A))
    return query[:2] + struct.pack("!5H", _RESPONSE | code, 1, records, 0, 0) + question + _LOOPBACK_RECORD * records


class Resolver:
    """Resolves every name to 127.0.0.1, for all processes in the namespaces."""

    def __init__(self, scope: unittest.TestCase, folder: Path) -> None:
        self._code = 0
        self._delay = 0.0
        self._socket = scope.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        self._socket.bind(("127.0.0.1", 53))
        for name, text in _FILES.items():
            (folder / name).write_text(text)
            subprocess.run(["mount", "--no-mtab", "--bind", folder / name, f"/etc/{name}"], check=True)
        threading.Thread(target=self._serve, daemon=True).start()

    @contextlib.contextmanager
    def failing(self) -> Iterator[None]:
        self._code = _SERVER_FAILURE
        yield
        self._code = 0

    @contextlib.contextmanager
    def stalled(self, seconds: float) -> Iterator[None]:
        """Delays each reply."""
        self._delay = seconds
        yield
        self._delay = 0

    def _serve(self) -> None:
        with contextlib.suppress(OSError):  # The socket closes at the end of the test.
            while True:
                query, client = self._socket.recvfrom(4096)
                if self._delay:
                    threading.Timer(self._delay, self._send, [query, client]).start()
                else:
                    self._send(query, client)

    def _send(self, query: bytes, client: tuple[str, int]) -> None:
        with contextlib.suppress(OSError):
            self._socket.sendto(_reply(query, self._code), client)
