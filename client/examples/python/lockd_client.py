"""A minimal lockd client with a session, locks and fencing tokens. It can connect to any node of the cluster.
docs/reference/protocol.md explains each step. Generate the messages: `protoc --python_out=. protocol/lock.proto`."""
import os
import socket
import struct
import time
from typing import Any

from protocol import lock_pb2 as pb  # type: ignore[attr-defined]

HELLO, OPEN, ATTACH, KEEP_ALIVE, ACQUIRE, RELEASE = 1, 16, 17, 18, 32, 33
FINAL = (pb.ERROR_CODE_INVALID_ARGUMENT, pb.ERROR_CODE_SESSION_ENDED, pb.ERROR_CODE_BAD_SEQUENCE)


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for bit in (byte >> place & 1 for byte in data for place in range(8)):
        crc = crc >> 1 ^ (0x82F63B78 if (crc ^ bit) & 1 else 0)
    return crc ^ 0xFFFFFFFF


def now() -> float:  # This clock counts while the machine sleeps, and NTP does not slew it.
    asleep = time.clock_gettime(time.CLOCK_BOOTTIME) - time.clock_gettime(time.CLOCK_MONOTONIC)
    return time.clock_gettime(time.CLOCK_MONOTONIC_RAW) + asleep


class Lost(Exception):
    """The session has ended, no node replied before the lease ran out, or a request was permanently rejected."""


class Session:
    """Not thread-safe. Call renew() at least every third of `ttl_s`, even while no lock is held."""

    def __init__(self, endpoints: list[tuple[str, int]], owner: bytes = b"", ttl_s: float = 10) -> None:
        self.endpoints, self.owner, self.ttl_s = endpoints, owner, ttl_s
        self.nonce, self.id, self.home, self.sequence = os.urandom(16), 0, 0, 0
        self.socket: Any = None
        self.safe_until = now() + 30.0  # for the first connection
        self.renew()

    def held(self) -> bool:  # Call this before each step that a lock protects.
        return now() < self.safe_until

    def renew(self) -> None:
        self.call(KEEP_ALIVE, pb.KeepAliveRequest(), pb.KeepAliveReply)

    def acquire(self, name: bytes, wait_ms: int = -1) -> int | None:
        """Returns the fencing token, or None if the lock was not granted within `wait_ms` (-1 for no limit)."""
        self.renew()  # An immediate grant then starts with a full lease.
        request = pb.AcquireRequest(name=name, mode=pb.LOCK_MODE_EXCLUSIVE, wait_ms=wait_ms)
        return self.call(ACQUIRE, request, pb.AcquireReply).grant.token or None

    def release(self, name: bytes, token: int) -> None:
        self.call(RELEASE, pb.ReleaseRequest(name=name, token=token), pb.ReleaseReply)

    def call(self, opcode: int, request: Any, reply: Any) -> Any:
        """Tries each node in turn and returns the reply, or raises Lost. A repeated request takes effect only once."""
        if opcode != KEEP_ALIVE:
            request.mutation.sequence, request.mutation.acknowledged_through = self.sequence + 1, self.sequence
            self.sequence += 1
        while self.held():
            try:
                if self.socket is None:
                    self.connect()
                getattr(request, "mutation", request).session_id = self.id
                return self.ask(opcode, request, reply)
            except OSError:
                self.socket, self.endpoints = None, self.endpoints[1:] + self.endpoints[:1]
                time.sleep(0.1)
        raise Lost("no node answered in time")

    def connect(self) -> None:
        self.socket = socket.create_connection(self.endpoints[0], timeout=self.ttl_s / 6)
        self.received, self.request_id = b"", -1
        hello = pb.ClientHello(magic=0x314C43444B434F4C, version_min=1, version_max=1, features=1, cluster_id=self.home)
        node = self.ask(HELLO, hello, pb.ServerHello)
        if node.cluster_id == 0:
            raise OSError("this node belongs to no cluster yet")
        self.home = node.cluster_id
        if self.id == 0:
            request = pb.OpenSessionRequest(nonce=self.nonce, ttl_ms=int(self.ttl_s * 1000), owner_id=self.owner)
            self.id = self.ask(OPEN, request, pb.OpenSessionReply).session_id
        else:
            self.ask(ATTACH, pb.AttachSessionRequest(session_id=self.id, nonce=self.nonce), pb.AttachSessionReply)

    def ask(self, opcode: int, request: Any, reply: Any) -> Any:
        renewal, sent, asked = 0, now(), self.send(opcode, request)
        while True:
            try:
                request_id, flags, payload = self.receive()
            except TimeoutError:
                if opcode != ACQUIRE or renewal:  # Only an acquire may wait for long.
                    raise
                sent, renewal = now(), self.send(KEEP_ALIVE, pb.KeepAliveRequest(session_id=self.id))
                continue
            if flags & 2:  # an error
                error = pb.Error.FromString(payload)
                self.safe_until = 0 if error.code == pb.ERROR_CODE_SESSION_ENDED else self.safe_until
                raise (Lost if error.code in FINAL else OSError)(error.message.decode())
            if request_id == (renewal or asked) and (renewal or opcode in (OPEN, ATTACH, KEEP_ALIVE)):
                self.safe_until, renewal = sent + self.ttl_s, 0
            if request_id == asked:
                return reply.FromString(payload)

    def send(self, opcode: int, message: Any) -> int:
        self.request_id += 1
        rest = struct.pack("<BBHI", opcode, 0, 0, self.request_id) + message.SerializeToString()
        length = struct.pack("<I", 8 + len(rest))
        self.socket.sendall(length + struct.pack("<I", crc32c(length + rest)) + rest)
        return self.request_id

    def receive(self) -> tuple[int, int, bytes]:
        while len(self.received) < 16 or len(self.received) < int.from_bytes(self.received[:4], "little"):
            data = self.socket.recv(65536)
            if not data:
                raise OSError("the node closed the connection")
            self.received += data
        length, _, _, flags, _, request_id = struct.unpack_from("<IIBBHI", self.received)
        payload, self.received = self.received[16:length], self.received[length:]
        return request_id, flags, payload
