"""Leases over HTTP on a healthy cluster: kinds of locks, queues, hang-ups, retries, expiry and revocation."""
import itertools
import json
import random
import socket
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import lockd
from http_api import LONG_MS, SharedClusterTest, new_secret
from nodes import TIMEOUT, eventually

# For each mode, the modes that may hold the lock at the same time, as in docs/concepts.md.
COMPATIBLE = {
    "exclusive": [],
    "shared": ["shared", "update", "intent-shared"],
    "update": ["shared", "intent-shared"],
    "intent-shared": ["shared", "update", "intent-shared", "intent-exclusive", "shared-intent-exclusive"],
    "intent-exclusive": ["intent-shared", "intent-exclusive"],
    "shared-intent-exclusive": ["intent-shared"],
}
SETTLE = 0.7  # seconds in which something that must not happen would have happened


class Kinds(SharedClusterTest):
    def test_any_node_acquires_renews_and_releases(self):
        last_token = 0
        for first, second, third in itertools.permutations(self.everywhere):
            grant = first.hold(name=self.name, ttl_ms=77_000)
            self.assertRegex(grant["token"], r"^\d+$")
            self.assertGreater(int(grant["token"]), last_token)
            last_token = int(grant["token"])
            self.assertEqual((grant["fence_floor"], grant["previous"], grant["ttl_ms"]), (grant["token"], "released", 77_000))
            self.expect(second.acquire(name=self.name), "409 busy")
            self.assertEqual(second.renew(grant).json, {"ttl_ms": 77_000})
            self.expect(third.release(grant), "200")
            self.assertEqual(first.explain(self.name)["status"], "free")

    def test_a_renewal_refuses_a_longer_ttl(self):
        api = self.everywhere[0]
        grant = api.hold(name=self.name, ttl_ms=77_000, confirm_within_ms=60_000)
        for ttl_ms in 77_001, 1e30, "600000":
            self.expect(api.call("POST", "/v1/leases/renew", {**grant, "ttl_ms": ttl_ms}), "400 invalid", "up to 77000")
        for ttl_ms in grant["ttl_ms"], 77_000, None:
            self.assertEqual(api.call("POST", "/v1/leases/renew", {**grant, "ttl_ms": ttl_ms}).json, {"ttl_ms": 77_000})
        self.expect(api.call("POST", "/v1/leases/release", {**grant, "ttl_ms": 600_000}), "200")

    def test_only_the_name_is_required(self):
        grant = self.follower.granted(self.follower.call("POST", "/v1/leases", {"name": self.name}))
        self.assertEqual(grant["ttl_ms"], 10_000)
        self.assertEqual(self.leader.explain(self.name)["mode"], "exclusive")

    def test_modes_exclude_each_other_as_documented(self):
        for held, wanted in itertools.product(COMPATIBLE, repeat=2):
            with self.subTest(held=held, wanted=wanted):
                name = f"{self.name}/{held}/{wanted}"
                self.leader.hold(name=name, mode=held)
                self.expect(self.follower.acquire(name=name, mode=wanted), "201" if wanted in COMPATIBLE[held] else "409 busy")

    def test_readers_get_the_oldest_token_as_their_floor(self):
        first, second = (caller.hold(name=self.name, mode="shared") for caller in (self.leader, self.follower))
        self.assertGreater(int(second["token"]), int(first["token"]))
        self.assertEqual(second["fence_floor"], first["token"])

    def test_a_semaphore_counts_permits(self):
        two = self.leader.hold(locks=[{"name": self.name, "permits": 2, "of": 3}])
        self.expect(self.follower.acquire(name=self.name, permits=2, of=3), "409 busy")
        self.follower.hold(name=self.name, of=3)
        waiter = self.other.queue_up(self.name, "waiter", permits=2, of=3)
        self.expect(self.leader.release(two), "200")
        self.expect(waiter.response(), "201")
        self.assertEqual(self.leader.explain(self.name)["permits_in_use"], 3)

    def test_several_locks_are_granted_together_or_not_at_all(self):
        a, b = f"{self.name}/a", f"{self.name}/b"
        locks = [{"name": b}, {"name": a, "mode": "shared"}]
        blocker = self.leader.hold(name=b)
        self.expect(self.follower.acquire(locks=locks), "409 busy")
        self.assertEqual(self.leader.holders(a), [])
        self.leader.release(blocker)
        grant = self.follower.hold(locks=locks)
        self.assertEqual([(lock["token"], lock["mode"]) for lock in map(self.leader.explain, (a, b))],
                         [(grant["token"], "shared"), (grant["token"], "exclusive")])
        self.expect(self.other.release(grant), "200")
        self.assertEqual(self.leader.holders(a) + self.leader.holders(b), [])

    def test_binary_clients_see_the_same_lock(self):
        name, value = f"{self.name}/ü €", 'a "value" \\ with\n€'
        grant = self.follower.hold(name=name, owner="Zoë", value=value)
        client = self.binary_client("python")
        [holder] = client.get(name).holders
        self.assertEqual((holder.owner, holder.value, holder.token), ("Zoë", value.encode(), int(grant["token"])))
        with self.assertRaises(lockd.TimedOut):
            client.lock(name, wait=0)
        self.enterContext(client.lock(self.name.encode() + b"\xff\\"))
        self.expect(self.leader.acquire(name=self.name + "\\xff\\x5c"), "409 busy")


class Waits(SharedClusterTest):
    def test_http_and_binary_waiters_are_served_in_order_of_arrival(self):
        blocker = self.leader.hold(name=self.name)
        threads = self.enterContext(ThreadPoolExecutor(8))
        owners = ["http-0", "binary-1", "http-2", "http-3", "binary-4", "http-5"]

        def take_turn(owner, caller, client):
            if owner.startswith("binary"):
                with client.lock(self.name, wait=TIMEOUT) as lock:
                    return lock.token
            grant = caller.hold(name=self.name, owner=owner, wait_ms=LONG_MS)
            self.expect(caller.release(grant), "200")
            return int(grant["token"])

        turns = []
        for owner, caller in zip(owners, itertools.cycle(self.everywhere)):
            turns.append(threads.submit(take_turn, owner, caller, self.binary_client(owner)))
            self.expect_soon(lambda: self.leader.queue(self.name), owners[:len(turns)])
        self.leader.release(blocker)
        tokens = [turn.result() for turn in turns]
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_a_reader_does_not_overtake_a_waiting_writer(self):
        self.leader.hold(name=self.name, mode="shared")
        self.follower.queue_up(self.name, "writer")
        self.expect(self.other.acquire(name=self.name, mode="shared"), "409 busy")

    def test_a_wait_that_runs_out_leaves_nothing(self):
        self.leader.hold(name=self.name)
        started = time.monotonic()
        self.expect(self.follower.acquire(name=self.name, owner=self.name, wait_ms=500), "409 busy")
        self.assertGreater(time.monotonic() - started, 0.49)
        self.expect(self.leader.acquire(name=self.name, owner=self.name), "409 busy")
        self.assertEqual(self.leader.queue(self.name), [])
        self.expect_soon(lambda: [each for each in self.cluster.sessions() if each["owner_id"] == self.name], [])

    def test_the_node_keeps_a_waiter_alive_beyond_its_ttl(self):
        blocker = self.leader.hold(name=self.name)
        waiters = [caller.queue_up(self.name, owner, mode="shared", ttl_ms=3000, wait_ms=wait_ms)
                   for caller, owner, wait_ms in ((self.leader, "a", LONG_MS), (self.follower, "b", -1))]
        time.sleep(4.5)
        self.assertEqual(self.leader.queue(self.name), ["a", "b"])
        self.leader.release(blocker)
        for waiter in waiters:
            self.expect(self.other.renew(self.other.granted(waiter.response())), "200")
        # After the grant, the node renews nothing, although the connections are still open.
        self.expect_soon(lambda: self.leader.holders(self.name), [])

    def test_a_hang_up_withdraws_the_waiter_and_its_reservations(self):
        first, last = f"{self.name}/a", f"{self.name}/b"
        blocker = self.leader.hold(name=last)
        for caller, more in itertools.product((self.leader, self.follower), ({}, {"secret": new_secret()})):
            waiter = caller.start_wait(locks=[{"name": first}, {"name": last}], owner=self.name, **more)
            self.expect_soon(lambda: self.leader.queue(last), [self.name])
            waiter.hang_up()
            self.expect_soon(lambda: self.leader.queue(last) + self.leader.holders(first), [])
        self.leader.release(blocker)
        self.assertEqual(self.leader.holders(last), [])
        self.expect_soon(lambda: [each for each in self.cluster.sessions() if each["owner_id"] == self.name], [])

    def test_a_hang_up_right_after_the_request_withdraws_it_too(self):
        self.leader.hold(name=self.name)
        for caller in self.everywhere * 10:
            caller.start_wait(name=self.name, secret=new_secret()).hang_up()
        time.sleep(SETTLE)
        self.expect_soon(lambda: self.leader.queue(self.name), [])

    def test_a_half_close_withdraws_only_a_wait(self):
        attempt = self.follower.start_wait(name=self.name, wait_ms=0)
        attempt.socket.shutdown(socket.SHUT_WR)
        self.expect(attempt.response(), "201")
        waiter = self.follower.queue_up(self.name, "waiter")
        waiter.socket.shutdown(socket.SHUT_WR)
        self.expect(waiter.response(), "400 withdrawn")
        self.expect_soon(lambda: self.leader.queue(self.name), [])

    def test_a_lease_outlives_its_connection(self):
        blocker = self.leader.hold(name=self.name)
        waiter = self.follower.queue_up(self.name, "waiter")
        self.leader.release(blocker)
        grant = self.follower.granted(waiter.response())
        waiter.hang_up()
        time.sleep(SETTLE)
        self.expect(self.other.renew(grant), "200")
        self.assertEqual([each["grace_ms"] or 0 for each in self.cluster.sessions() if each["owner_id"] == "waiter"], [0])

    def test_a_waiter_learns_that_its_session_was_ended(self):
        self.leader.hold(name=self.name)
        for caller in (self.leader, self.follower):
            waiter = caller.queue_up(self.name, "waiter")
            self.cluster.ask("session", "end", "--now", self.leader.explain(self.name)["queue"][0]["session_id"])
            self.expect(waiter.response(), "410 lost")


class Retries(SharedClusterTest):
    def test_a_retry_at_any_node_returns_the_same_lease(self):
        request = {"name": self.name, "secret": new_secret()}
        grant = self.follower.hold(**request)
        for caller in self.everywhere:
            self.assertEqual(caller.hold(**request), grant)
            self.expect(caller.renew(grant), "200")
        self.assertEqual(self.leader.hold(**dict(reversed(request.items()))), grant)
        self.assertEqual(self.leader.explain(self.name)["holds"], 1)

    def test_a_retry_returns_a_grant_that_came_after_a_wait(self):
        request = {"name": self.name, "owner": "waiter", "secret": new_secret(), "wait_ms": LONG_MS}
        blocker = self.leader.hold(name=self.name)
        waiter = self.follower.queue_up(**request)
        self.leader.release(blocker)
        grant = self.follower.granted(waiter.response())
        for caller in self.everywhere:
            self.expect(caller.renew(grant), "200")
            self.assertEqual(caller.hold(**request), grant)

    def test_simultaneous_retries_share_one_lease(self):
        request = {"name": self.name, "mode": "shared", "secret": new_secret(), "wait_ms": 0}
        attempts = [caller.start_wait(**request) for caller in self.everywhere * 4]
        responses = [attempt.response() for attempt in attempts]
        grant = self.leader.hold(**request)
        for response in responses:
            if response.outcome != "503 superseded":
                self.assertEqual(response.json, grant)
        self.assertEqual(self.leader.explain(self.name)["holds"], 1)

    def test_a_retry_counts_as_a_renewal(self):
        request = {"name": self.name, "secret": new_secret()}
        self.leader.hold(**request)
        for caller in (self.leader, self.follower):
            before = self.leader.explain(self.name)["expiration_time"]
            time.sleep(SETTLE)
            caller.hold(**request)
            self.assertGreater(self.leader.explain(self.name)["expiration_time"], before + 500 * SETTLE)

    def test_another_secret_or_request_is_another_lease(self):
        request = {"name": self.name, "mode": "shared", "secret": new_secret()}
        changes = [{}, {"secret": new_secret()}, {"name": self.name + "2"}, {"mode": "update"}, {"owner": "other"},
                   {"ttl_ms": LONG_MS + 1}, {"value": "other"}]
        grants = [self.follower.hold(**request | change) for change in changes]
        grants += [self.follower.hold(name=self.name, mode="shared") for _ in range(2)]
        for key in ("lease", "token"):
            self.assertEqual(len({grant[key] for grant in grants}), len(grants))

    def test_a_secret_starts_anew_after_a_refusal_or_a_release(self):
        request = {"name": self.name, "secret": new_secret()}
        blocker = self.leader.hold(name=self.name)
        self.expect(self.follower.acquire(**request), "409 busy")
        self.leader.release(blocker)
        first = self.other.hold(**request)
        self.expect(self.other.release(first), "200")
        second = self.follower.hold(**request)
        self.assertGreater(int(second["token"]), int(first["token"]))
        # The old handle has no power over the new lease, although both come from one secret.
        self.expect(self.leader.renew(first), "410 lost")
        self.expect(self.leader.release(first), "410 lost")
        self.expect(self.leader.renew(second), "200")

    def test_short_secrets_are_refused(self):
        for secret in ("", "x", "x" * 15):
            self.expect(self.follower.acquire(name=self.name, secret=secret), "400 invalid", "secret")
        self.follower.hold(name=self.name, secret="x" * 16)

    def test_a_retry_keeps_the_place_and_the_old_request_cannot_withdraw_it(self):
        for number, (first, second) in enumerate([(self.follower, self.other), (self.follower, self.leader),
                                                  (self.leader, self.follower), (self.leader, self.leader)]):
            request = {"name": f"{self.name}/{number}", "owner": "retried", "secret": new_secret()}
            blocker = self.leader.hold(name=request["name"])
            old = first.queue_up(**request)
            self.leader.queue_up(request["name"], "later")
            new = second.start_wait(**request)
            self.expect(old.response(), "503 superseded")
            old.hang_up()
            self.assertTrue(new.is_silent(SETTLE / 2))
            self.assertEqual(self.leader.queue(request["name"]), ["retried", "later"])
            self.leader.release(blocker)
            self.expect(first.renew(second.granted(new.response())), "200")

    def test_a_retry_may_have_another_wait(self):
        request = {"name": self.name, "owner": "retried", "secret": new_secret()}
        blocker = self.leader.hold(name=self.name)
        for caller, wait_ms in itertools.product((self.leader, self.other), (0, 300)):
            old = self.follower.queue_up(**request)
            self.expect(caller.acquire(**request, wait_ms=wait_ms), "409 busy")
            self.expect(old.response(), "503 superseded")
            self.assertEqual(self.leader.queue(self.name), [])
        old = self.follower.queue_up(**request)
        self.leader.release(blocker)
        grant = self.follower.granted(old.response())
        for caller, wait_ms in itertools.product(self.everywhere, (0, 1, -1)):
            self.assertEqual(caller.hold(**request, wait_ms=wait_ms), grant)

    def test_the_newest_request_can_withdraw_the_wait(self):
        request = {"name": self.name, "owner": "retried", "secret": new_secret()}
        self.leader.hold(name=self.name)
        old = self.follower.queue_up(**request)
        new = self.other.start_wait(**request)
        self.expect(old.response(), "503 superseded")
        time.sleep(SETTLE)
        new.hang_up()
        self.expect_soon(lambda: self.leader.queue(self.name), [])

    def test_a_late_duplicate_that_hangs_up_does_not_free_the_lease(self):
        request = {"name": self.name, "secret": new_secret(), "wait_ms": LONG_MS}
        grant = self.leader.hold(**request)
        for caller, pause in itertools.product(self.everywhere, (0, 0.0002, 0.001, 0.003, 0.01)):
            duplicate = caller.start_wait(**request)
            time.sleep(pause)
            duplicate.hang_up()
        time.sleep(SETTLE)
        self.assertEqual(self.leader.explain(self.name)["token"], grant["token"])
        self.expect(self.follower.renew(grant), "200")

    def test_a_granted_lease_survives_any_race_of_retries_and_hang_ups(self):
        def race(seed):
            """Duplicates come and go while the lock becomes free. Returns the grant of the one that the caller keeps."""
            generator = random.Random(seed)
            request = {"name": f"{self.name}/{seed}", "secret": new_secret()}
            blocker = self.leader.hold(name=request["name"])
            duplicates = []

            def duplicate():
                wait_ms = generator.choice((0, 2, LONG_MS, LONG_MS))
                duplicates.append(generator.choice(self.everywhere).start_wait(**request, wait_ms=wait_ms))

            def hang_up():
                if duplicates:
                    duplicates.pop(generator.randrange(len(duplicates))).hang_up()

            steps = [duplicate] * 4 + [hang_up] * 2
            steps.append(lambda: self.leader.start("POST", "/v1/leases/release", {"lease": blocker["lease"]}))
            for step in generator.sample(steps, len(steps)):
                step()
                time.sleep(generator.choice((0, 0, 0.001, 0.005, 0.02)))
            for _ in range(20):
                response = generator.choice(self.everywhere).acquire(**request, wait_ms=LONG_MS)
                if response.outcome not in ("503 superseded", "409 busy", "410 lost"):
                    break
            while duplicates:
                hang_up()
            return self.leader.granted(response)

        with ThreadPoolExecutor(4) as threads:
            grants = list(threads.map(race, range(100)))
        time.sleep(SETTLE)
        held = self.leader.get(f"/v1/locks?prefix={self.name}/").json
        self.assertEqual({lock["lock_id"]: lock["token"] for lock in held},
                         {f"{self.name}/{seed}": grant["token"] for seed, grant in enumerate(grants)})

    def test_simultaneous_renewals_never_report_a_loss(self):
        grant = self.leader.hold(name=self.name)
        renewals = [caller.start("POST", "/v1/leases/renew", {"lease": grant["lease"]}) for caller in self.everywhere * 4]
        outcomes = {renewal.response().outcome for renewal in renewals}
        self.assertIn("200", outcomes)
        self.assertLessEqual(outcomes, {"200", "503 superseded"})


class Ends(SharedClusterTest):
    def test_a_lease_expires_but_not_before_its_deadline(self):
        sent = time.monotonic()
        grant = self.follower.hold(name=self.name, ttl_ms=1000)
        successor = self.other.hold(name=self.name, wait_ms=LONG_MS)
        self.assertGreater(time.monotonic(), sent + 1)
        self.assertEqual(successor["previous"], "expired")
        self.expect(self.leader.renew(grant), "410 lost")
        self.expect(self.leader.release(grant), "410 lost")
        self.expect(self.leader.renew(successor), "200")

    def test_renewals_keep_a_lease_beyond_its_ttl(self):
        grant = self.leader.hold(name=self.name, ttl_ms=3000)
        for caller in self.everywhere * 3:
            time.sleep(0.45)
            self.expect(caller.renew(grant), "200")
        self.assertEqual(self.leader.explain(self.name)["token"], grant["token"])

    def test_a_renewal_never_opens_a_session(self):
        grant = self.leader.hold(name=self.name, secret=new_secret())
        self.expect(self.leader.release(grant), "200")
        before = {each["session_id"] for each in self.cluster.sessions()}
        for caller in self.everywhere:
            self.expect(caller.renew(grant), "410 lost")
            self.expect(caller.release(grant), "410 lost")
        self.assertLessEqual({each["session_id"] for each in self.cluster.sessions()}, before)
        self.assertEqual(self.leader.holders(self.name), [])

    def test_a_revoked_hold_cannot_be_renewed_and_passes_on_at_its_release(self):
        request = {"name": self.name, "secret": new_secret()}
        grant = self.follower.hold(**request)
        successor = self.other.queue_up(self.name, "successor")
        self.cluster.ask("unlock", self.name)
        for caller in self.everywhere:
            self.expect(caller.renew(grant), "410 lost")
            self.expect(caller.acquire(**request), "410 lost")
        self.assertTrue(successor.is_silent(SETTLE), "the holder may still be working")
        self.expect(self.leader.release(grant), "410 lost")
        self.assertEqual(self.other.granted(successor.response())["previous"], "revoked")

    def test_failed_renewals_do_not_keep_a_revoked_hold_alive(self):
        grant = self.follower.hold(name=self.name, ttl_ms=3000)
        self.cluster.lockctl("unlock", self.name)

        def is_free_after_renewal():
            self.expect(self.follower.renew(grant), "410 lost")
            time.sleep(0.3)
            return not self.leader.holders(self.name)

        self.assertTrue(eventually(is_free_after_renewal))

    def test_every_way_of_ending_a_hold_fails_the_renewal(self):
        for words in (["unlock", "--now"], ["session", "end"], ["session", "end", "--now"]):
            with self.subTest(words):
                request = {"name": f"{self.name}/{'-'.join(words)}", "secret": new_secret()}
                grant = self.follower.hold(**request)
                session = self.leader.explain(request["name"])["session_id"]
                self.cluster.ask(*words, request["name"] if words[0] == "unlock" else session)
                for caller in self.everywhere:
                    self.expect(caller.renew(grant), "410 lost")
                self.assertNotEqual(self.other.acquire(**request).json.get("token"), grant["token"])
                self.expect(self.other.release(grant), "410 lost")

    def test_a_lock_delay_follows_an_expiry(self):
        self.follower.hold(name=self.name, ttl_ms=1000, lock_delay_ms=LONG_MS)
        self.expect_soon(lambda: self.leader.explain(self.name)["status"], "delayed")
        self.expect(self.other.acquire(name=self.name), "409 busy")

    def test_public_data_is_no_handle(self):
        grant = self.leader.hold(name=self.name)
        shown = self.leader.explain(self.name)
        self.assertNotIn(grant["lease"], json.dumps(shown))
        altered = [grant["lease"][:at] + ("0" if grant["lease"][at] != "0" else "1") + grant["lease"][at + 1:]
                   for at in range(0, len(grant["lease"]), 7)]
        for lease in ("", shown["session_id"], shown["token"], grant["lease"][:-1], grant["lease"] + "0", *altered):
            self.expect(self.follower.release({"lease": lease}), "400 invalid")
        self.expect(self.follower.renew(grant), "200")


unittest.main()
