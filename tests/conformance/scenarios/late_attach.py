"""An attach that was stuck on an abandoned connection displaces the good one. The client attaches there again."""
import contextlib
import functools
import socket
import threading
import unittest
from collections.abc import Iterator

import nodes
from lockd.core import wire
from runner import api_ports
from runner.clusters import HiddenCluster
from runner.scenario import Run, scenario
from runner.verdicts import TIMEOUT, Rule, Violation, poll

_OUTAGE_TOLERATED = 0.2  # A search dials beside a poll that takes longer.
_ATTEMPTS = 3  # It also does if the proxy is that slow, which counts as no outage.


class PlainHiddenCluster(HiddenCluster):
    has_tls = False  # The proxy reads the frames.


class AttachHolder:
    """A proxy that keeps the first attach to itself, and closes the client's side of that connection."""

    def __init__(self, scope: unittest.TestCase, target: str) -> None:
        self.address = nodes.free_address(scope)
        api_ports.reserve(scope, self.address)
        self.clients: list[socket.socket] = []
        self.attached: list[socket.socket] = []  # one for each reply to an attach
        self._held: tuple[socket.socket, bytes] | None = None
        self._scope, self._target = scope, _parse(target)
        listener = scope.enterContext(socket.create_server(_parse(self.address)))
        scope.addCleanup(listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=self._accept, args=(listener,), daemon=True).start()

    def deliver(self) -> None:
        assert self._held
        node, attach = self._held
        node.sendall(attach)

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
        with contextlib.suppress(OSError):
            for opcode, frame in _frames(client):
                if opcode == wire.ATTACH and self._held is None:
                    self._held = node, frame
                    client.shutdown(socket.SHUT_RDWR)
                    return
                node.sendall(frame)
            node.shutdown(socket.SHUT_RDWR)

    def _forward_replies(self, client: socket.socket, node: socket.socket) -> None:
        with contextlib.suppress(OSError):
            for opcode, frame in _frames(node):
                client.sendall(frame)
                if opcode == wire.ATTACH:
                    self.attached.append(client)
            client.shutdown(socket.SHUT_RDWR)


def _frames(source: socket.socket) -> Iterator[tuple[int, bytes]]:
    while length := source.recv(4, socket.MSG_WAITALL):
        frame = length + source.recv(int.from_bytes(length, "little") - 4, socket.MSG_WAITALL)
        yield frame[8], frame


def _parse(address: str) -> tuple[str, int]:
    host, port = address.split(":")
    return host, int(port)


def keeps_connection(run: Run, offset: int) -> bool:
    proxy = AttachHolder(run.scope, run.cluster.addresses(run.cluster.leader())[offset])
    hold = run.client([proxy.address]).acquire(run.new_lock())
    for connection in list(proxy.clients):
        with contextlib.suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)
    if not poll(lambda: proxy.attached):
        raise Violation(Rule.LATE, f"{hold} has not attached again", TIMEOUT / 4)

    proxy.deliver()
    if not poll(lambda: len(proxy.attached) > 1):
        raise Violation(Rule.LATE, f"{hold} has not noticed the late attach", TIMEOUT / 4)
    is_kept = proxy.attached[1] is proxy.attached[0]
    hold.expect_held()
    hold.release()
    run.expect_gone(hold)
    return is_kept


def attach_late(run: Run, offset: int) -> None:
    if not any(keeps_connection(run, offset) for _ in range(_ATTEMPTS)):
        raise Violation(Rule.WRONG_RESULT, "the client has changed its connection after each late attach", _OUTAGE_TOLERATED)


for route, offset in ("direct", 0), ("relayed", 1):
    scenario(f"late_attach_{route}", needs=["native"], cluster=PlainHiddenCluster)(
        functools.partial(attach_late, offset=offset))
