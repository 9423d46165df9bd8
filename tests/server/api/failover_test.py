"""Leases and waiters over HTTP while nodes die, freeze and restart."""
import signal
import time
import unittest

from http_api import ApiTest, Cluster, new_secret


class Failover(ApiTest):
    def setUp(self):
        self.cluster = Cluster(self, 3)
        self.order = self.cluster.roles()
        self.leader, self.follower, self.other = (self.caller(self.cluster, node) for node in self.order)

    def test_leases_waiters_and_watches_survive_the_leader(self):
        request = {"name": "a", "secret": new_secret()}
        retried = {"name": "a", "owner": "at-leader", "secret": new_secret()}
        watch = self.other.watch("prefix=a")
        grant = self.leader.hold(**request)
        self.leader.queue_up(**retried)
        at_follower = self.follower.queue_up("a", "at-follower")
        self.cluster.kill(self.order[0])
        self.cluster.leader()

        for caller in (self.follower, self.other):
            self.assertEqual(caller.hold(**request), grant)
            self.expect(caller.renew(grant), "200")
        retry = self.other.start_wait(**retried)
        self.assertEqual(self.other.queue("a"), ["at-leader", "at-follower"])
        self.expect(self.follower.release(grant), "200")
        self.expect(self.follower.release(self.other.granted(retry.response())), "200")
        self.expect(at_follower.response(), "201")
        self.assertEqual([event["event"] for event in watch.events(7)],
                         ["granted", "queued", "queued", "released", "granted", "released", "granted"])

    def test_waiters_follow_a_leadership_transfer_and_can_still_hang_up(self):
        blocker = self.leader.hold(name="a")
        callers = (self.leader, self.follower, self.other) * 2
        waiters = [caller.queue_up("a", f"w{n}", mode="shared", ttl_ms=5000, secret=new_secret()) for n, caller in enumerate(callers)]
        self.cluster.ask("transfer-leadership")
        time.sleep(6)
        self.assertEqual(self.other.queue("a"), [f"w{n}" for n in range(6)])
        for waiter in waiters[:3]:
            waiter.hang_up()
        self.expect_soon(lambda: self.other.queue("a"), ["w3", "w4", "w5"])
        self.expect(self.leader.release(blocker), "200")
        for waiter in waiters[3:]:
            self.expect(self.leader.renew(self.leader.granted(waiter.response())), "200")

    def test_requests_in_flight_take_effect_once(self):
        released = self.follower.hold(name="released")
        self.cluster.nodes[self.order[0]].send_signal(signal.SIGSTOP)
        attempts = [caller.start_wait(name="a", mode="shared", wait_ms=0) for caller in (self.follower, self.other) * 3]
        release = self.other.start("POST", "/v1/leases/release", {"lease": released["lease"]})
        tokens = [self.follower.granted(attempt.response())["token"] for attempt in attempts]
        self.expect(release.response(), "200")
        self.assertCountEqual([holder["token"] for holder in self.other.explain("a")["holders"]], tokens)

    def test_a_frozen_node_does_not_withdraw_what_a_retry_holds(self):
        """The node learns of the hang-up only after the retry at another node has got the lock."""
        for victim in (1, 0):
            order = self.cluster.roles()
            frozen, healthy = self.caller(self.cluster, order[victim]), self.caller(self.cluster, order[2])
            request = {"name": f"lock-{victim}", "owner": "retried", "secret": new_secret()}
            blocker = healthy.hold(name=request["name"])
            old = frozen.queue_up(**request)
            self.cluster.nodes[order[victim]].send_signal(signal.SIGSTOP)
            old.hang_up()
            new = healthy.start_wait(**request)
            self.expect(healthy.release(blocker), "200")
            grant = healthy.granted(new.response())

            self.cluster.nodes[order[victim]].send_signal(signal.SIGCONT)
            self.cluster.leader()
            time.sleep(1.5)
            self.assertEqual(frozen.explain(request["name"])["token"], grant["token"])
            self.expect(frozen.renew(grant), "200")

    def test_an_orderly_stop_keeps_the_place_of_a_request_with_a_secret(self):
        blocker = self.leader.hold(name="a")
        request = {"name": "a", "owner": "with-secret", "secret": new_secret()}
        waiters = [self.follower.queue_up("a", "without-secret"), self.follower.queue_up(**request)]
        self.other.queue_up("a", "later")
        watch = self.follower.watch("prefix=b")
        self.cluster.stop(self.order[1])
        for waiter in waiters:
            self.expect(waiter.response(), "503 unavailable")
        self.assertEqual([block["event"] for block in iter(watch.block, {}) if "data" in block], ["error"])
        self.expect_soon(lambda: self.other.queue("a"), ["with-secret", "later"])
        retry = self.other.start_wait(**request)
        self.other.release(blocker)
        self.expect(retry.response(), "201")

    def test_the_waiter_of_a_dead_node_expires(self):
        self.leader.hold(name="a")
        self.follower.queue_up("a", "waiter", ttl_ms=2000)
        self.cluster.kill(self.order[1])
        self.expect_soon(lambda: self.other.queue("a"), [])

    def test_without_a_majority_nothing_succeeds_and_nothing_is_called_lost(self):
        request = {"name": "a", "secret": new_secret()}
        grant, released = self.leader.hold(**request), self.leader.hold(name="b")
        for node in self.order[1:]:
            self.cluster.kill(node)
        calls = [self.leader.start("POST", "/v1/leases/renew", {"lease": grant["lease"]}),
                 self.leader.start("POST", "/v1/leases/release", {"lease": released["lease"]}),
                 self.leader.start_wait(name="c", wait_ms=0), self.leader.start_wait(name="d"),
                 self.leader.start("GET", "/v1/locks/a"), self.leader.start("GET", "/v1/locks")]
        for call in calls:
            self.expect(call.response(), "503 unavailable")
        self.expect(self.leader.get("/v1/openapi.json"), "200")

        # The lease also survives a restart of every node.
        self.cluster.kill(self.order[0])
        for node in self.order:
            self.cluster.start(node)
        self.cluster.leader()
        self.assertEqual(self.other.hold(**request), grant)
        self.expect(self.follower.renew(grant), "200")

    def test_another_cluster_does_not_accept_the_handle(self):
        elsewhere = self.caller(Cluster(self, 1), 0)
        request = {"name": "a", "secret": new_secret()}
        grant, theirs = self.leader.hold(**request), elsewhere.hold(**request)
        self.expect(elsewhere.renew(grant), "410 lost")
        self.expect(elsewhere.release(grant), "410 lost")
        self.expect(elsewhere.renew(theirs), "200")


unittest.main()
