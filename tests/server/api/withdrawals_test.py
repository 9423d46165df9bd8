"""Which requests a node withdraws, and which keep their places although their connections have ended."""
import signal
import socket
import time
import unittest

from http_api import LONG_MS, ApiTest, Caller, Cluster, Connection, SharedClusterTest, new_secret

ABSENT_AFTER_S = 1.5  # with a margin


def give_up(connection: Connection) -> None:
    time.sleep(0.3)
    connection.hang_up()


def try_and_half_close(caller: Caller, name: str) -> Connection:
    connection = caller.connect()
    connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)  # The close leaves with the request.
    connection.send(caller.encode("POST", "/v1/leases", {"name": name, "ttl_ms": LONG_MS, "secret": new_secret()}))
    connection.socket.shutdown(socket.SHUT_WR)
    return connection


class Polls(SharedClusterTest):
    def test_a_pause_without_a_connection_makes_no_waiter_absent(self) -> None:
        for caller in (self.leader, self.follower):
            name = new_secret()
            blocker = caller.hold(name=name)
            poll = {"name": name, "owner": "poller", "secret": new_secret(), "wait_ms": LONG_MS, "poll_ms": 50}
            for _ in range(2):
                self.expect(caller.acquire(**poll), "202")
            self.other.queue_up(name, "later")
            time.sleep(ABSENT_AFTER_S)
            self.expect(caller.release(blocker), "200")
            self.assertEqual(caller.holders(name), ["poller"])

    def test_a_hang_up_during_a_later_poll_withdraws(self) -> None:
        self.leader.hold(name=self.name)
        for caller in (self.leader, self.follower):
            poll = {"name": self.name, "owner": "poller", "secret": new_secret(), "poll_ms": LONG_MS}
            first = self.other.queue_up(**poll)
            second = caller.start_wait(**poll)
            self.expect(first.response(), "202")
            second.hang_up()
            self.expect_soon(lambda: self.leader.queue(self.name), [])

    def test_a_grant_keeps_its_at_least_although_a_retry_has_hung_up(self) -> None:
        blocker = self.leader.hold(name=self.name)
        request = {"name": self.name, "owner": "caller", "secret": new_secret(), "at_least_ms": LONG_MS}
        first = self.leader.queue_up(**request)
        time.sleep(1.2)  # The first keep-alive would notice the retry.
        self.leader.start_wait(**request).hang_up()
        time.sleep(0.2)
        self.leader.release(blocker)
        response = first.response()  # On a slow machine, the retry has displaced it.
        grant = response.json if response.status == 201 else self.leader.hold(wait_ms=LONG_MS, **request)
        time.sleep(ABSENT_AFTER_S)
        self.expect(self.leader.release(grant), "200")
        self.assertEqual(self.leader.explain(self.name)["status"], "delayed")


class Outages(ApiTest):
    def test_requests_that_got_503_are_withdrawn_and_count_until_then(self) -> None:
        cluster = Cluster(self, 3, "--api-connections-max=3")
        leader, *followers = cluster.roles()
        caller, other = self.caller(cluster, leader), self.caller(cluster, followers[0])
        blocker = caller.hold(name="a")
        waiters = [caller.start_wait(name="a", at_least_ms=LONG_MS, secret=secret) for secret in (None, None, new_secret())]
        self.expect_soon(lambda: len(other.queue("a")), 3)
        for node in followers:
            cluster.kill(node)
        for waiter in waiters:
            self.expect(waiter.response(), "503 unavailable")
        self.expect(caller.acquire(name="b"), "503 unavailable", "--api-connections-max")
        self.assertTrue(all(waiter.awaits_close() for waiter in waiters))

        cluster.start(followers[0])
        cluster.leader()
        self.expect(other.release(blocker), "200")
        self.expect_soon(lambda: other.explain("a")["status"], "free")
        self.expect_soon(cluster.sessions, [])
        caller.hold(name="a")

    def test_a_delayed_try_is_withdrawn_if_its_caller_has_left(self) -> None:
        """The leader is frozen for less than an election timeout, so the follower sees no error."""
        cluster = Cluster(self, 3, "--election-timeout-min=4s", "--election-timeout-max=6s")
        leader, follower, _ = cluster.roles()
        caller = self.caller(cluster, follower)
        caller.hold(name="before")
        cluster.nodes[leader].send_signal(signal.SIGSTOP)
        patient = try_and_half_close(caller, "patient")
        give_up(caller.start_wait(name="a", wait_ms=0, secret=new_secret()))
        time.sleep(2)
        cluster.nodes[leader].send_signal(signal.SIGCONT)
        self.expect(patient.response(), "201")
        caller.hold(name="b")  # This takes as many commits as the try would.
        self.expect_soon(lambda: caller.holders("a"), [])

    def test_a_try_that_has_waited_in_a_frozen_node_does_not_take_the_lock_again(self) -> None:
        cluster = Cluster(self, 3, "--election-timeout-min=4s", "--election-timeout-max=6s")
        leader, follower, _ = cluster.roles()
        frozen, other = self.caller(cluster, follower), self.caller(cluster, leader)
        frozen.hold(name="before")
        request = {"name": "a", "wait_ms": 0, "secret": new_secret()}
        cluster.nodes[follower].send_signal(signal.SIGSTOP)
        patient = try_and_half_close(frozen, "patient")
        give_up(frozen.start_wait(**request))
        time.sleep(1.5)
        self.expect(other.release(other.hold(**request)), "200")
        cluster.nodes[follower].send_signal(signal.SIGCONT)
        self.expect(patient.response(), "201")
        frozen.hold(name="after")  # This takes as many commits as the try would.
        self.expect_soon(lambda: frozen.holders("a"), [])

    def test_a_try_without_a_secret_is_withdrawn_if_its_caller_has_left_a_frozen_node(self) -> None:
        cluster = Cluster(self, 1)
        caller = self.caller(cluster, 0)
        cluster.nodes[0].send_signal(signal.SIGSTOP)
        patient = caller.start_wait(name="patient", wait_ms=0)
        give_up(caller.start_wait(name="a", wait_ms=0))
        give_up(caller.start_wait(name="b", wait_ms=0, at_least_ms=LONG_MS))
        time.sleep(0.2)
        cluster.nodes[0].send_signal(signal.SIGCONT)
        self.expect(patient.response(), "201")
        caller.hold(name="after")  # This takes as many commits as the tries would.
        self.expect_soon(lambda: caller.holders("a") + caller.holders("b"), [])


if __name__ == "__main__":
    unittest.main()
