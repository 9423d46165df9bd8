"""Confirmation, polling, limits of a hold, and leases that pass between HTTP and lockctl."""
import json
import unittest

from http_api import LONG_MS, ApiTest, Cluster, SharedClusterTest, new_secret


class OptionsTest(SharedClusterTest):
    def remaining_ms(self):
        return next(it["remaining_ms"] for it in self.cluster.sessions() if it["owner_id"] == self.name)

    def lockctl(self, status, *words):
        done = self.cluster.lockctl(*words, f"--lease-file={self.name}")
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout

    def store(self, grant):
        (self.cluster.folder / self.name).write_text(grant["lease"] + "\n")

    def acquire_with_lockctl(self, *words):
        self.lockctl(0, "acquire", self.name, "--ttl=2m", *words)
        return {"lease": (self.cluster.folder / self.name).read_text()}

    def test_a_lost_lease_expires_with_its_delay(self):
        grant = self.leader.hold(name=self.name, lock_delay_ms=LONG_MS)
        self.expect(self.follower.call("POST", "/v1/leases/renew", grant | {"lost": True}), "400 invalid", "release")
        self.expect(self.follower.call("POST", "/v1/leases/release", grant | {"lost": 1}), "400 invalid", "lost")
        for outcome in "200", "410 lost":
            self.expect(self.follower.call("POST", "/v1/leases/release", grant | {"lost": True}), outcome)
        lock = self.other.explain(self.name)
        self.assertEqual((lock["status"], lock["previous"]), ("delayed", "expired"))

    def test_a_lease_that_is_not_lost_or_was_not_used_is_released(self):
        for flags in {"lost": False}, {"lost": True, "unused": True}, {}:
            grant = self.leader.hold(name=self.name, lock_delay_ms=LONG_MS)
            self.assertEqual(grant["previous"], "released")
            self.expect(self.leader.call("POST", "/v1/leases/release", grant | flags), "200")

    def test_only_an_acquire_is_refused_for_arriving_late(self):
        def post(path, body, not_after):
            return self.follower.call("POST", f"/v1/leases{path}", body, {"Lockd-Not-After": str(not_after)})

        body = {"name": self.name, "ttl_ms": LONG_MS}
        self.expect(post("", body, "soon"), "400 invalid", "Lockd-Not-After")
        self.expect(late := post("", body, 1), "408 timeout")
        grant = self.follower.granted(post("", body, int(late.headers["Lockd-Time"]) + LONG_MS))
        for path in "/renew", "/release":
            self.expect(post(path, grant, 1), "200")

    def test_responses_name_the_cluster_and_a_request_for_another_has_no_effect(self):
        [own] = {caller.call("GET", path).headers["Lockd-Cluster"]
                 for caller in (self.leader, self.follower) for path in ("/v1/openapi.json", "/health", "/nothing")}
        for cluster, outcome in ("7", "503 unavailable"), (own, "201"):
            self.expect(self.follower.call("POST", "/v1/leases", {"name": self.name}, {"Lockd-Cluster": cluster}), outcome)

    def test_only_a_renewal_confirms(self):
        body = {"name": self.name, "owner": self.name, "secret": new_secret(), "ttl_ms": 600_000}
        grant = self.follower.hold(**body, confirm_within_ms=60_000)
        self.assertEqual(grant["ttl_ms"], 60_000)
        self.assertEqual(self.other.hold(**body, confirm_within_ms=60_000), grant)
        self.expect(self.other.acquire(**body), "409 busy")  # It would count on the whole TTL.
        self.assertLess(self.remaining_ms(), 61_000)
        self.assertEqual(self.leader.renew(grant).json, {"ttl_ms": 600_000})
        self.assertGreater(self.remaining_ms(), 300_000)

    def test_a_confirmation_never_lengthens_the_ttl(self):
        self.assertEqual(self.leader.hold(name=self.name, confirm_within_ms=2 * LONG_MS)["ttl_ms"], LONG_MS)

    def test_bad_options_are_named(self):
        for key, value in (("confirm_within_ms", 5), ("poll_ms", 5), ("max_hold_ms", -1), ("at_least_ms", 10**11)):
            self.expect(self.follower.acquire(name=self.name, **{key: value}), "400 invalid", key)
        self.expect(self.leader.call("POST", "/v1/leases/release", {"lease": "", "unused": 1}), "400 invalid", "unused")

    def test_the_whole_grant_renews_and_releases(self):
        grant = self.leader.hold(name=self.name)
        self.assertEqual(self.follower.call("POST", "/v1/leases/renew", grant | {"ttl_ms": 1}).json, {"ttl_ms": LONG_MS})
        self.expect(self.follower.call("POST", "/v1/leases/release", grant), "200")

    def test_polls_keep_their_place_without_an_error(self):
        blocker = self.leader.hold(name=self.name)
        body = {"name": self.name, "owner": "first", "secret": new_secret(), "wait_ms": LONG_MS, "ttl_ms": LONG_MS}
        displaced = self.other.queue_up(**body, poll_ms=LONG_MS)
        self.leader.queue_up(self.name, "second")
        connections = {caller: caller.connect() for caller in self.everywhere}
        for caller in (self.follower, self.follower, self.leader, self.leader, self.other, self.follower):
            response = connections[caller].send(caller.encode("POST", "/v1/leases", body | {"poll_ms": 50})).response()
            self.assertEqual((response.status, response.json), (202, {"waiting": True}))
        self.expect(displaced.response(), "202")
        self.assertEqual(self.leader.queue(self.name), ["first", "second"])
        self.leader.release(blocker)
        self.expect(connections[self.follower].send(self.follower.encode("POST", "/v1/leases", body)).response(), "201")

    def test_a_poll_without_a_wait_leaves_the_queue(self):
        self.leader.hold(name=self.name)
        body = {"name": self.name, "secret": new_secret(), "poll_ms": 1}
        self.expect(self.follower.acquire(**body, wait_ms=-1), "202")
        self.expect(self.other.acquire(**body, wait_ms=0), "409 busy")
        self.assertEqual(self.leader.queue(self.name), [])

    def test_at_least_applies_unless_the_lease_was_unused(self):
        for unused, status in ((True, "free"), (False, "delayed")):
            grant = self.leader.hold(name=self.name, at_least_ms=LONG_MS)
            self.expect(self.follower.call("POST", "/v1/leases/release", grant | {"unused": unused}), "200")
            self.assertEqual(self.leader.explain(self.name)["status"], status)

    def test_nothing_succeeds_after_the_maximum_hold(self):
        body = {"name": self.name, "secret": new_secret(), "max_hold_ms": 100}
        grant = self.follower.hold(**body)
        self.assertEqual(grant["ttl_ms"], 100)
        self.expect_soon(lambda: self.leader.holders(self.name), [])
        self.store(grant)
        self.lockctl(122, "renew")
        for response in (self.other.renew(grant), self.other.acquire(**body), self.other.release(grant)):
            self.expect(response, "410 lost", "maximum hold")

    def test_lockctl_takes_a_lease_of_the_api(self):
        grant = self.leader.hold(name=self.name, max_hold_ms=90_000)
        self.store(grant)
        shown = json.loads(self.lockctl(0, "renew", "--json"))
        self.assertEqual((shown["ttl_ms"], shown["token"]), (LONG_MS, None))
        self.assertIn(shown["valid_ms"], range(1, 90_000))
        self.lockctl(2, "acquire", "other")
        self.assertIn("not its content", self.cluster.lockctl("renew", f"--lease-file={grant['lease']}").stderr)
        self.lockctl(0, "release")
        self.expect(self.leader.renew(grant), "410 lost")
        self.store(grant)
        self.acquire_with_lockctl()
        self.store({"lease": "lease_time = 5"})
        self.lockctl(2, "acquire", "other")

    def test_the_api_takes_a_lease_of_lockctl(self):
        grant = self.acquire_with_lockctl("--max-hold=90s")
        self.assertIn(self.follower.renew(grant).json["ttl_ms"], range(1, 90_000))
        self.expect(self.follower.renew({"lease": grant["lease"][:-9]}), "400 invalid")
        self.expect(self.other.release(grant), "200")
        self.lockctl(122, "renew")


class UpgradeTest(ApiTest):
    def test_a_higher_minimum_ttl_names_the_option_that_it_refuses(self):
        cluster = Cluster(self, 1)
        cluster.ask("settings", "set", "session_ttl_ms_min=20000")
        [caller] = self.callers(cluster)
        self.expect(caller.acquire(name="a", confirm_within_ms=10_000), "400 invalid", "confirm_within_ms")
        caller.hold(name="a", max_hold_ms=LONG_MS, at_least_ms=1)


if __name__ == "__main__":
    unittest.main()
