"""Two replicas of client/examples/server.cc keep serving, and have one leader, across a failover and a long outage."""
import os
import signal
import socket
import subprocess
import threading
import time
import unittest

from nodes import BIN, TIMEOUT, Cluster, eventually, free_address

TTL = 3


class Replica:
    def __init__(self, test, cluster):
        self.port = int(free_address(test).rpartition(":")[2])
        self.log = cluster.folder / f"replica{self.port}"
        with open(self.log, "wb") as log:
            self.process = test.enterContext(subprocess.Popen(
                [BIN / "example_server", str(self.port), str(TTL)], stdout=log,
                env=os.environ | {"LOCKD_ENDPOINTS": ",".join(cluster.endpoints)}))
        test.addCleanup(self.process.kill)

    def ask(self, key):
        try:
            with socket.create_connection(("127.0.0.1", self.port), TIMEOUT) as connection:
                connection.sendall(f"{key}\n".encode())
                return connection.makefile().readline()
        except ConnectionRefusedError:
            return ""

    def token_as_leader(self):
        lines = self.log.read_text().split("\n")[:-1]
        return max((int(line.split()[-1]) for line in lines if line.startswith("leading")), default=0)


class Server(unittest.TestCase):
    def expect_service(self, replicas):
        tokens = []

        def ask(replica):
            while not (reply := replica.ask("a")).startswith("ok") and time.monotonic() < deadline:
                time.sleep(0.05)
            tokens.append(int(reply.removeprefix("ok ")))

        deadline = time.monotonic() + TIMEOUT
        threads = [threading.Thread(target=ask, args=(replica,)) for replica in replicas * 4]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(len(set(tokens)), len(threads))
        self.assertGreater(min(tokens), self.last_token)
        self.last_token = max(tokens)

    def test_failover_outage_and_shutdown(self):
        self.last_token = 0
        cluster = Cluster(self, 3)
        replicas = [Replica(self, cluster) for _ in range(2)]
        self.expect_service(replicas)
        self.assertTrue(eventually(lambda: any(replica.token_as_leader() for replica in replicas)))

        cluster.nodes.pop(cluster.leader()).kill()
        self.expect_service(replicas)

        for node in cluster.nodes.values():
            node.send_signal(signal.SIGSTOP)
        replies = []
        waiter = threading.Thread(target=lambda: replies.append(replicas[0].ask("b")))
        waiter.start()
        time.sleep(TTL + 2)
        for node in cluster.nodes.values():
            node.send_signal(signal.SIGCONT)
        waiter.join()
        self.assertRegex(replies[0], "^ok ")
        before = self.last_token
        self.assertTrue(eventually(lambda: any(replica.token_as_leader() > before for replica in replicas)))
        self.assertTrue(any("the leadership is in jeopardy" in replica.log.read_text() for replica in replicas))
        self.expect_service(replicas)

        follower, leader = sorted(replicas, key=Replica.token_as_leader)
        leader.process.terminate()
        self.assertEqual(leader.process.wait(TIMEOUT), 0)
        self.assertTrue(eventually(lambda: follower.token_as_leader() > leader.token_as_leader()))


if __name__ == "__main__":
    unittest.main()
