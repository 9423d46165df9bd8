"""Runs the service and the router of docs/members-and-shards.md, with TLS and a policy."""
import collections
import json
import os
import signal
import socket
import sqlite3
import subprocess
import unittest

from nodes import BIN, TIMEOUT, SecureCluster, eventually, free_address

SHARDS = 1024
KEYS = [f"key-{number}" for number in range(40)]
POLICY = """
[[rule]]
who = ["billing-1"]
may = ["lock", "watch"]
names = ["counts/"]

[[rule]]
who = ["billing-2"]
may = ["watch"]
names = ["counts/shards/"]

[[rule]]
who = ["shop"]
may = ["lock", "read"]
names = ["counts/"]
"""


class ShardsTest(unittest.TestCase):
    def start(self, size):
        self.cluster = SecureCluster(self, size, "--segment-bytes=1MiB", "--metric-prefixes=counts/shards/")
        self.cluster.set_policy(POLICY)

    def spawn(self, who, program, *words):
        environment = os.environ | self.cluster.identity(who) | {"LOCKD_ENDPOINTS": ",".join(self.cluster.endpoints)}
        process = self.enterContext(subprocess.Popen([BIN / f"guide_shard_{program}", *words], cwd=self.cluster.folder, text=True,
                                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=environment))
        self.addCleanup(process.kill)
        return process

    def serve(self, who="billing-1"):
        address = free_address(self)
        return address, self.spawn(who, "service", *address.split(":"))

    def expect_owners(self, *addresses):
        def are_even():
            listed = self.cluster.lockctl("list", "counts/shards/", "--json").stdout or "[]"
            shares = collections.Counter(lock["holders"][0]["value"] for lock in json.loads(listed))
            return shares.keys() == set(addresses) and shares.total() == SHARDS and max(shares.values()) - min(shares.values()) <= 1

        self.assertTrue(eventually(are_even))

    def count(self, router, expected):
        """Sends each key once, and returns the addresses that have replied."""
        print(*KEYS, sep="\n", file=router.stdin, flush=True)
        replies = [router.stdout.readline().split() for _ in KEYS]
        self.assertEqual([reply[:2] for reply in replies], [[f"{key}:", str(expected)] for key in KEYS])
        return {reply[-1] for reply in replies}

    def test_requests_follow_the_shards_through_a_join_a_stop_a_failover_and_a_freeze(self):
        self.start(3)
        services = dict(self.serve() for _ in range(3))
        first, second, third = services
        router = self.spawn("billing-2", "router")
        self.count(router, 1)
        self.expect_owners(*services)
        self.assertEqual(self.count(router, 2), set(services))
        self.assertTrue(eventually(lambda: self.cluster.metric(0, 'prefix_held_locks{prefix="counts/shards/"}') == SHARDS))

        services[first].terminate()
        self.assertEqual(services[first].communicate(timeout=TIMEOUT), ("", ""))
        self.assertEqual(services[first].returncode, 0)
        self.assertEqual(self.count(router, 3), {second, third})

        self.cluster.kill(self.cluster.leader())
        services[second].send_signal(signal.SIGSTOP)
        self.expect_owners(third)
        self.assertEqual(self.count(router, 4), {third})
        services[second].send_signal(signal.SIGCONT)
        self.expect_owners(second, third)
        self.assertEqual(self.count(router, 5), {second, third})

    def test_the_database_refuses_a_token_that_is_out_of_date(self):
        self.start(1)
        address, _ = self.serve()
        router = self.spawn("billing-2", "router")
        self.count(router, 1)
        database = sqlite3.connect(self.cluster.folder / "counts.db", isolation_level=None)
        self.addCleanup(database.close)
        database.execute("UPDATE fences SET token = token + 1")
        with socket.create_connection(address.split(":"), TIMEOUT) as service:
            service.sendall(b"key-0\n")
            self.assertEqual(service.recv(100), b"\n")

    def test_a_member_and_a_router_follow_a_restore(self):
        self.start(1)
        address, service = self.serve()
        router = self.spawn("billing-2", "router")
        self.count(router, 1)
        self.cluster.ask("snapshot", "save", "backup")
        report = self.cluster.restore(0, "backup")
        self.cluster.ask("unlock", "--now", "--through-token", report.split("--through-token ")[1].split()[0])
        self.expect_owners(address)
        other, _ = self.serve()
        service.terminate()
        self.assertEqual(service.wait(TIMEOUT), 0)
        self.assertEqual(self.count(router, 2), {other})

    def test_a_missing_permission_is_an_error(self):
        self.start(1)
        for process in self.serve("billing-2")[1], self.serve("shop")[1], self.spawn("shop", "router"):
            self.assertIn("PERMISSION_DENIED", process.communicate(timeout=TIMEOUT)[1])
            self.assertEqual(process.returncode, 1)


if __name__ == "__main__":
    unittest.main()
