"""An attach that was stuck on an abandoned connection displaces the good one. The client attaches there again."""
import contextlib
import functools
import socket
import struct
import threading
import unittest

import nodes
from lockd.core import wire
from runner import api_ports
from runner.clusters import HiddenCluster
from runner.scenario import Run, scenario
from runner.verdicts import TIMEOUT, Inconclusive, Rule, Violation, poll

_OUTAGE_TOLERATED = 0.2  # A search dials beside a poll that takes longer.


class PlainHiddenCluster(HiddenCluster):
    has_tls = False  # The proxy reads the frames.


class AttachHolder:
    """A proxy that keeps the first attach to itself, and closes the client's side of that connection."""

    def __init__(self, scope: unittest.TestCase, target: str) -> None:
        self.address = nodes.free_address(scope)
        api_ports.reserve(scope, self.address)
        self.clients: list[socket.socket] = []
        self._held: tuple[socket.socket, bytes] | None = None
        self._scope, self._target = scope, _parse(target)
        listener = scope.enterContext(socket.create_server(_parse(self.address)))
        scope.addCleanup(listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=self._accept, args=(listener,), daemon=True).start()

    def has_attach(self) -> bool:
        return self._held is not None

    def deliver(self) -> None:
        """Returns when the leader has answered the attach."""
        assert self._held
        node, attach = self._held
        node.sendall(attach)
        if not poll(lambda: node.fileno() < 0):
            raise RuntimeError("the late attach got no reply")

    def _accept(self, listener: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while True:
                client = self._scope.enterContext(listener.accept()[0])
                node = self._scope.enterContext(socket.create_connection(self._target, TIMEOUT))
                node.settimeout(None)
                self.clients.append(client)
                for forward in self._forward_requests, self._forward_replies:
                    threading.Thread(target=forward, args=(client, node), daemon=True).start()

    def _forward_requests(self, client: socket.socket, node: socket.socket) -> None:
        with contextlib.suppress(OSError, struct.error):
            while True:
                length = client.recv(4, socket.MSG_WAITALL)
                frame = length + client.recv(struct.unpack("<I", length)[0] - 4, socket.MSG_WAITALL)
                if frame[8] == wire.ATTACH and self._held is None:
                    self._held = node, frame
                    client.shutdown(socket.SHUT_RDWR)
                    return
                node.sendall(frame)
        with contextlib.suppress(OSError):
            node.shutdown(socket.SHUT_RDWR)

    @staticmethod
    def _forward_replies(client: socket.socket, node: socket.socket) -> None:
        with contextlib.suppress(OSError), node:
            while data := node.recv(1 << 16):
                client.sendall(data)


def _parse(address: str) -> tuple[str, int]:
    host, port = address.split(":")
    return host, int(port)


def attach_late(run: Run, offset: int) -> None:
    proxy = AttachHolder(run.scope, run.cluster.addresses(run.cluster.leader())[offset])
    client = run.client([proxy.address])
    hold = client.acquire(run.new_lock())
    for connection in proxy.clients:
        with contextlib.suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)
    if not poll(proxy.has_attach):
        raise Inconclusive("the client has sent no attach")
    client.acquire(run.new_lock()).release()
    connections = len(proxy.clients)

    proxy.deliver()
    client.acquire(run.new_lock()).release()
    hold.expect_held()
    hold.release()
    run.expect_gone(hold)
    if len(proxy.clients) > connections:
        raise Violation(Rule.WRONG_RESULT, f"{hold} has dialled again after a late attach", _OUTAGE_TOLERATED)


for route, offset in ("direct", 0), ("relayed", 1):
    scenario(f"late_attach_{route}", needs=["native", "one-process"], cluster=PlainHiddenCluster)(
        functools.partial(attach_late, offset=offset))
