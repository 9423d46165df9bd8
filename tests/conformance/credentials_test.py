#!/usr/bin/python3
"""Gives each form of credentials in credential_cases.py to each client, and lets it lock at a real node.

usage: credentials_test.py NAME=COMMAND...    with the adapters of run.py
"""
import argparse
import contextlib
import os
import queue
import re
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import credential_cases
import nodes
from credential_cases import ISSUER, PASSWORD, ROOT, URI, Case, File, Link, Pipe, ServerCase
from run import parse_with_adapters
from runner import api_ports
from runner.adapter import Adapter
from runner.clusters import PolicyNode
from runner.verdicts import TIMEOUT

COMMANDS = parse_with_adapters(argparse.ArgumentParser(description=__doc__)).commands


class OwnCaNode(PolicyNode):
    def prepare(self) -> None:
        (self.folder / "authority.crt").write_bytes(ROOT.pem)
        ISSUER.node().save(self.folder, "node")
        ISSUER.client("admin").save(self.folder, "admin")

    def set_policy(self, more: str = "") -> None:
        super().set_policy(f'[[rule]]\nwho = ["{URI}"]\nmay = ["lock"]\nnames = ["billing/"]\n')


def create(scope: contextlib.ExitStack, content: File) -> str:
    """Returns the setting for a file. Its name does not reveal its purpose, so that it cannot pass for a cause."""
    if isinstance(content, str):
        return content
    path = Path(scope.enter_context(tempfile.TemporaryDirectory()), "file")
    path.write_bytes(content)
    if isinstance(content, Link):
        path.symlink_to(path.rename(path.with_name("target")))
    elif isinstance(content, Pipe):
        source = path.rename(path.with_name("source"))
        os.mkfifo(path)
        scope.callback(scope.enter_context(subprocess.Popen(["cp", source, path])).kill)
    return str(path)


def try_lock(adapter: Adapter, node: PolicyNode, case: Case) -> list[str]:
    """Returns the adapter's event. It is "broken" if the client's constructor has failed, which ends an adapter."""
    events: queue.SimpleQueue[list[str]] = queue.SimpleQueue()
    client, request = (adapter.register(letter, lambda event, fields: events.put([event, *fields])) for letter in "cr")
    address = api_ports.address_of(node.endpoints[0]) if adapter.speaks_http else node.endpoints[0]
    with contextlib.ExitStack() as scope:
        paths = {content: create(scope, content) for content in set(case.files.values())}
        adapter.send("open", client, case.endpoint.format(address), 30_000, 30_000, *(
            paths[case.files[name]] if name in case.files else "-" for name in ("AUTHORITY", "CERTIFICATE", "KEY", "TOKEN_FILE")))
        adapter.send("acquire", request, client, f"billing/{request}", "exclusive", 0, 0)
        result = events.get(timeout=TIMEOUT)
        if result[0] == "granted":
            adapter.send("release", request)
            assert events.get(timeout=TIMEOUT) == ["released", "ok"]
        if result[0] != "broken":
            adapter.send("close", client)
            assert events.get(timeout=TIMEOUT) == ["closed"]
    return result


def trusts_server(name: str, case: ServerCase) -> bool:
    """Returns whether the client sends data to a TLS server with the case's certificate."""
    with contextlib.ExitStack() as scope:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(create(scope, case.key + case.chain))
        listener = scope.enter_context(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(TIMEOUT)
        adapter = Adapter(name, COMMANDS[name])
        scope.callback(adapter.stop)
        client, request = (adapter.register(letter, lambda event, fields: None) for letter in "cr")
        adapter.send("open", client, "%s:%d" % listener.getsockname(), 30_000, 30_000, create(scope, case.authority), "-", "-", "-")
        adapter.send("acquire", request, client, "a", "exclusive", 0, 0)
        for _ in range(5 if case.is_trusted else 1):  # A client on a busy machine may abandon a dial.
            connection = scope.enter_context(listener.accept()[0])
            connection.settimeout(TIMEOUT)
            with contextlib.suppress(ssl.SSLError, ConnectionError):
                if scope.enter_context(context.wrap_socket(connection, server_side=True)).recv(1):
                    return True
        return False


class CredentialsTest(unittest.TestCase):
    def setUp(self) -> None:
        api_ports.enable()

    def check(self, node: PolicyNode, cases: list[Case]) -> None:
        for name, command in COMMANDS.items():
            remaining = cases[::-1]
            while remaining:
                with contextlib.ExitStack() as scope:
                    adapter, is_usable = Adapter(name, command), True
                    scope.callback(adapter.stop)
                    while remaining and is_usable:
                        case = remaining.pop()
                        if case.in_handshake and adapter.speaks_http:
                            continue
                        is_usable = False
                        with self.subTest(case.name, client=name):
                            adapter.log.clear()
                            event, *words = try_lock(adapter, node, case)
                            is_usable = event != "broken"
                            self.judge(case, event == "granted", "\n".join([" ".join(words), *adapter.log]), node.token())

    def judge(self, case: Case, has_locked: bool, output: str, token: str) -> None:
        for secret in (PASSWORD, token, *re.findall(r"[\w+/]{32}", str(list(case.files.values())).replace("\\n", " "))):
            self.assertNotIn(secret, output)
        message = "\n".join(line for line in output.splitlines() if not line[:1].isspace())  # without stack frames
        self.assertEqual(has_locked, not case.cause, message)
        if not has_locked:
            self.assertRegex(message, re.compile(case.cause, re.IGNORECASE))

    def test_generated_files_and_tokens(self) -> None:
        node = PolicyNode(self)
        subprocess.run([nodes.BIN / "lockd", "certificates", node.folder / "other"], check=True, capture_output=True)
        other_ca = (node.folder / "other/authority.crt").read_bytes()
        self.check(node, credential_cases.generated_cases(node.folder, other_ca, node.token()))

    def test_files_from_another_ca(self) -> None:
        self.check(OwnCaNode(self), credential_cases.own_ca_cases())

    def test_certificates_of_servers(self) -> None:
        for case in credential_cases.server_cases():
            for name in COMMANDS:
                with self.subTest(case.name, client=name):
                    self.assertEqual(trusts_server(name, case), case.is_trusted)


unittest.main(argv=sys.argv[:1])
