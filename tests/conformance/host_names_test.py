#!/usr/bin/python3
"""Clients use unusual host names with TLS, and survive a failover while the name server is down. It needs root.

usage: host_names_test.py NAME=COMMAND...    with the adapters of run.py
"""
import argparse
import contextlib
import os
import subprocess
import sys
import time
import unittest
from pathlib import Path

import nodes
from run import parse_with_adapters
from runner import api_ports
from runner.adapter import Adapter
from runner.clients import Client, Oracle
from runner.clusters import Cluster
from runner.hosts import enter_own_network
from runner.locks import Lock
from runner.resolver import DOMAIN, Resolver
from runner.scenario import CALL_TIMEOUT
from runner.verdicts import poll

COMMANDS = parse_with_adapters(argparse.ArgumentParser(description=__doc__)).commands
TTL = 600.0  # No expiry can pass for a release.
STALL = 8.0  # longer than a dial may take


class NamedCluster(Cluster):
    def prepare(self) -> None:
        self.resolver = Resolver(self.scope, self.folder)
        self.names = [endpoint.replace("127.0.0.1", f"node{node}.{DOMAIN}") for node, endpoint in enumerate(self.endpoints)]

    def start(self, node: int, *flags: str, programs: Path | None = None) -> None:
        super().start(node, f"--client-advertise={self.names[node]}", "--tls=optional", *flags, programs=programs)


class NamedNode(Cluster):
    """Its certificate has its names, without a final dot."""

    has_tls = True

    def prepare(self) -> None:
        subprocess.run([nodes.BIN / "lockd", "certificates", self.folder, "--clients=admin",
                        f"--hosts=node.{DOMAIN},shop_lockd_1"], check=True, capture_output=True)


class HostNamesTest(unittest.TestCase):
    def lock_at_unusual_names(self, adapters: list[Adapter]) -> None:
        api_ports.enable()
        node = NamedNode(self)

        def client_at(adapter: Adapter, host: str) -> Client:
            return Client(adapter, Oracle(), [node.endpoints[0].replace("127.0.0.1", host)], TTL, CALL_TIMEOUT, node.identity("admin"), 0)

        for adapter in adapters:
            with self.subTest(adapter.name):
                for host in (f"node.{DOMAIN}.", "shop_lockd_1"):
                    client = client_at(adapter, host)
                    client.acquire(Lock((client.id,)), wait=0).release()
                if not adapter.speaks_http:  # An HTTP client retries until its timeout.
                    client = client_at(adapter, "shop_lockd_2")
                    client.request(Lock((client.id,)), wait=0).expect_failed("unavailable")

    def fail_over(self, cluster: NamedCluster, adapters: list[Adapter], outage: contextlib.AbstractContextManager[None]) -> None:
        leader = cluster.leader()
        clients = [Client(adapter, Oracle(), [cluster.names[leader]], TTL, CALL_TIMEOUT, {}, 0)
                   for adapter in adapters if not adapter.speaks_http]  # An HTTP client does not learn the members.
        holds = [client.acquire(Lock((client.id,))) for client in clients]
        for _ in range(10):  # Lets the look-ups in the background finish. The checks make this longer on a slow machine.
            time.sleep(0.2)
            for hold in holds:
                hold.expect_held()
        with outage:
            cluster.kill(leader)
            cluster.nodes[leader].wait()
            cluster.leader()
            for hold in holds:
                with self.subTest(hold.client.adapter.name):
                    hold.release()
                    self.assertTrue(poll(lambda: not cluster.explain(hold.client.id)["holders"]), "the release has not arrived")
        cluster.revive(leader)

    def test_host_names(self) -> None:
        cluster = NamedCluster(self, 3)
        adapters = []
        for name, command in COMMANDS.items():
            adapters.append(Adapter(name, command))
            self.addCleanup(adapters[-1].stop)
        self.lock_at_unusual_names(adapters)
        self.fail_over(cluster, adapters, cluster.resolver.stalled(STALL))
        self.fail_over(cluster, adapters, cluster.resolver.failing())


enter_own_network()
os.environ["JAVA_TOOL_OPTIONS"] = "-Dsun.net.inetaddr.ttl=0 -Dsun.net.inetaddr.negative.ttl=0"  # turns the JVM's cache off
unittest.main(argv=sys.argv[:1])
