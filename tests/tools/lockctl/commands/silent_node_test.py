"""Commands that ask each node give up on a silent one after 2 s, and still wait for one that is only slow."""
import signal
import socket
import time

from forwarder import Forwarder
from lockctl_runs import SMALL_LOG, LockctlTest, run_side_by_side
from nodes import TIMEOUT, Cluster, SecureCluster, eventually, free_address

CONNECT_TIMEOUT = 5
COMMANDS = ("health", "status", "status --check", "member list", "snapshot take", "snapshot save -")


class SilentNodeTest(LockctlTest):
    """A busy machine can delay any one attempt, so each test repeats it."""

    def setUp(self):
        pass

    def expect_all_pass_over(self, silent, **variables):
        endpoints = ",".join([silent, *(endpoint for endpoint in self.cluster.endpoints if endpoint != silent)])
        pending = list(COMMANDS)

        def have_all_been_quick():
            began = time.monotonic()
            runs = {command: self.start(*command.split(), LOCKD_ENDPOINTS=endpoints, **variables) for command in pending}
            for command, run in runs.items():
                if run.process.wait(TIMEOUT) == 0 and time.monotonic() - began < CONNECT_TIMEOUT:
                    pending.remove(command)
            return not pending

        self.assertTrue(eventually(have_all_been_quick), pending)

    def test_a_frozen_node(self):
        self.cluster = SecureCluster(self, 3, SMALL_LOG)
        follower = (self.cluster.leader() + 1) % 3
        self.cluster.nodes[follower].send_signal(signal.SIGSTOP)
        self.expect_all_pass_over(self.cluster.endpoints[follower], **self.cluster.identity("admin"))

    def test_a_node_whose_machine_is_off(self):
        self.cluster = Cluster(self, 3, SMALL_LOG)
        follower = (self.cluster.leader() + 1) % 3
        self.cluster.kill(follower)
        host, port = self.cluster.endpoints[follower].split(":")
        # Once the backlog is full, the kernel answers no further dial.
        self.enterContext(socket.create_server((host, int(port)), backlog=0))
        self.enterContext(socket.create_connection((host, int(port))))
        self.expect_all_pass_over(self.cluster.endpoints[follower])

    def expect_an_answer(self, link, *flags, **variables):
        words = ("health", f"--endpoint={link.address}", *flags)
        self.assertTrue(eventually(lambda: self.start(*words, **variables).process.wait(TIMEOUT) == 0))

    def test_a_node_that_has_begun_the_handshake_gets_more_time(self):
        self.cluster = SecureCluster(self, 1, SMALL_LOG)
        link = self.enterContext(Forwarder(self.cluster.endpoints))
        link.pause(1, 2.5)
        self.expect_an_answer(link, **self.cluster.identity("admin"))

    def test_one_dial_in_a_handshake_is_enough(self):
        self.cluster = SecureCluster(self, 1, SMALL_LOG)
        host, port = free_address(self).split(":")
        self.enterContext(socket.create_server((host, int(port))))

        def has_answered():
            with Forwarder([f"{host}:{port}", *self.cluster.endpoints * 100]) as link:  # The first dial stays silent.
                link.pause(1, 2.5)
                return self.start("health", f"--endpoint={link.address}", **self.cluster.identity("admin")).process.wait(TIMEOUT) == 0

        self.assertTrue(eventually(has_answered))

    def test_a_timeout_gives_a_slow_node_more_time(self):
        self.cluster = Cluster(self, 1, SMALL_LOG)
        link = self.enterContext(Forwarder(self.cluster.endpoints))
        link.pause(0, 2.5)
        for timeout in "30s", "5s":  # The second is also the default.
            self.expect_an_answer(link, f"--timeout={timeout}")


run_side_by_side(SilentNodeTest)
