"""Reads and watches over HTTP, and the separation of the API from the monitoring port."""
import json
import re
import signal
import subprocess
import tempfile
import unittest
from urllib.parse import quote

from http_api import Caller, Cluster, SharedClusterTest
from nodes import BIN, TIMEOUT, free_address

# These depend on the moment of the read.
VARYING = {"applied_index", "waiting_ms", "timestamp", "expiration_time", "last_ends_after_index"}


def parse_stable(text):
    return json.loads(text, object_hook=lambda members: members | dict.fromkeys(VARYING & members.keys()))


class Reads(SharedClusterTest):
    def test_the_json_is_that_of_lockctl(self):
        self.leader.release(self.leader.hold(name=self.name))
        self.leader.hold(name=self.name, owner="Zoë", value="v1", mode="shared")
        self.leader.hold(name=self.name + "/pool", permits=2, of=3)
        self.follower.queue_up(self.name, "waiter")
        for path, words in ((f"/{self.name}", ["explain", self.name]), ("/unused", ["explain", "unused"]),
                            (f"?prefix={self.name}", ["list", self.name]), ("?prefix=unused", ["list", "unused"])):
            expected = parse_stable(self.cluster.ask(*words, "--json"))
            for caller in self.everywhere:
                self.assertEqual(parse_stable(caller.get("/v1/locks" + path).text), expected)

    def test_a_read_at_a_follower_sees_every_acknowledged_change(self):
        for _ in range(30):
            grant = self.leader.hold(name=self.name)
            self.assertEqual(self.follower.explain(self.name)["token"], grant["token"])
            self.leader.release(grant)
            self.assertEqual(self.other.get(f"/v1/locks?prefix={self.name}").json, [])

    def test_any_name_can_be_read(self):
        for suffix in ("/a/b/", "//", "/../x", " +&=?#%", "%41", "€", '"<b>', "\r\nX: y", "\\x00\\xff\\x5c"):
            with self.subTest(suffix):
                name = self.name + suffix
                token = self.leader.hold(name=name)["token"]
                shown = self.follower.explain(quote(name))
                self.assertEqual(shown["token"], token)
                self.assertEqual(self.follower.get(f"/v1/locks/?name={quote(shown['lock_id'], safe='')}").json["token"], token)
                self.assertIn(token, [lock["token"] for lock in self.follower.get(f"/v1/locks?prefix={quote(name)}").json])

    def test_a_repeated_parameter_is_refused(self):
        for path in ("locks?prefix=a&prefix=x", "locks?prefix&%70refix=x", "locks/?name=a&name=x", "watch?name=a&name=x"):
            self.expect(self.follower.get(f"/v1/{path}"), "400 invalid", "appears twice")

    def test_the_pages_of_a_long_list_contain_each_lock_once(self):
        names = [f"{self.name}/ &{number:04}" for number in range(20 * 128)]
        for start in range(0, len(names), 128):
            self.leader.hold(locks=[{"name": name} for name in names[start:start + 128]])
        path, pages = f"/v1/locks?prefix={self.name}/%20%26", []
        while path:
            response = self.everywhere[len(pages) % 3].get(path)
            self.expect(response, "200")
            pages.append([lock["lock_id"] for lock in response.json])
            path = response.headers["Link"] and re.fullmatch(r'<(.*)>; rel="next"', response.headers["Link"])[1]
        self.assertGreater(len(pages), 1)
        self.assertEqual(sorted(sum(pages, [])), names)


class Watches(SharedClusterTest):
    def test_events_arrive_in_order_at_every_node(self):
        watches = [caller.watch(f"prefix={self.name}/") for caller in self.everywhere]
        one_name = self.follower.watch(f"name={self.name}/a")
        name = f"{self.name}/a"
        self.leader.hold(name=self.name)
        grant = self.leader.hold(name=name, owner="first", value="line\n\ndata: forged")
        self.follower.queue_up(name, "impatient").hang_up()
        self.expect_soon(lambda: self.leader.queue(name), [])
        self.leader.release(grant)
        self.leader.hold(name=name + "b", owner="other")
        self.leader.hold(name=name, owner="second", ttl_ms=1000)
        expected = [("granted", "first"), ("queued", "impatient"), ("left", "impatient"), ("released", "first"),
                    ("granted", "other"), ("granted", "second"), ("ended", "second")]
        for watch in watches:
            events = watch.events(len(expected))
            self.assertEqual([(event["event"], event["owner_id"]) for event in events], expected)
            self.assertEqual((events[0]["token"], events[0]["value_text"], events[-1]["reason"]),
                             (grant["token"], "line\n\ndata: forged", "expired"))
        self.assertEqual([event["lock_id"] for event in one_name.events(6)], [name] * 6)

    def test_a_watch_resumes_after_any_event_at_any_node(self):
        query = f"prefix={self.name}"
        watch = self.leader.watch(query)
        for _ in range(2):  # Each log entry has three events.
            self.leader.release(self.leader.hold(locks=[{"name": self.name + suffix} for suffix in "abc"]))
        events = watch.events(12)
        self.assertEqual(len({event["id"] for event in events}), 12)
        for seen, position in enumerate([watch.position] + [event["id"] for event in events[:-1]]):
            self.assertEqual(self.everywhere[seen % 3].watch(query, position).events(12 - seen), events[seen:])
        resumed = self.other.watch(query, events[-1]["id"])
        token = self.leader.hold(name=self.name)["token"]
        self.assertEqual(resumed.events(1)[0]["token"], token)

    def test_a_malformed_position_is_refused(self):
        for position in ("x", "-1", "1.", "1.2.3", "1@", "1@0", "@1", "1@2.3", "9" * 30):
            self.expect(self.follower.call("GET", "/v1/watch", headers={"Last-Event-ID": position}), "400 invalid")

    def test_a_position_beyond_the_log_is_a_gap(self):
        for caller, position in ((self.leader, "99999999"), (self.follower, "99999999.2")):
            watch = caller.watch(f"name={self.name}", position)
            gap = watch.events(1)[0]
            self.assertEqual((gap["event"], gap["id"].split("@")[0]), ("gap", str(gap["index"])))
            self.assertLess(gap["index"], 99999999)
            grant = self.leader.hold(name=self.name)
            self.assertEqual(watch.events(1)[0]["token"], grant["token"])
            self.leader.release(grant)
            self.name += "x"

    def test_a_position_from_before_a_restore_is_a_gap(self):
        cluster = Cluster(self, 1)
        caller = self.caller(cluster, 0)
        self.expect_soon(lambda: "@" in caller.watch("name=a").position, True)
        cluster.ask("snapshot", "save", "backup")
        caller.hold(name="a")
        position = caller.watch("name=a").position
        index = position.split("@")[0]
        cluster.restore(0, "backup")
        while caller.explain("a")["applied_index"] <= int(index):
            caller.release(caller.hold(name="b"))
        watch = caller.watch("name=a", position)
        token = caller.hold(name="a")["token"]
        gap = watch.events(1)[0]
        self.assertEqual(gap["event"], "gap")
        # A caller that has received only the first block must not miss the gap either.
        self.assertEqual(caller.watch("name=a", watch.position).events(1)[0]["event"], "gap")
        for resumed in (watch, caller.watch("name=a", gap["id"]), caller.watch("name=a", index)):
            self.assertEqual(resumed.events(1)[0]["token"], token)

    def test_a_node_that_lags_reports_no_gap(self):
        cluster = Cluster(self, 3)
        leader, follower, _ = self.callers(cluster)
        process = cluster.nodes[cluster.apis.index(follower.address)]
        watch = leader.watch("name=a")
        process.send_signal(signal.SIGSTOP)
        self.addCleanup(process.send_signal, signal.SIGCONT)
        for number in range(50):
            leader.hold(name=f"other/{number}")
        grant = leader.hold(name="a")
        resumed = follower.start("GET", "/v1/watch?name=a", headers={"Last-Event-ID": watch.events(1)[0]["id"]})
        process.send_signal(signal.SIGCONT)
        self.assertEqual(resumed.response().status, 200)
        leader.release(grant)
        self.assertEqual(resumed.events(1)[0]["event"], "released")

    def test_a_watch_reports_events_that_the_node_has_forgotten(self):
        cluster = Cluster(self, 1)
        caller = self.caller(cluster, 0)
        position = caller.watch("prefix=").position
        caller.release(caller.hold(name="a"))
        cluster.ask("snapshot", "save", "backup")
        cluster.stop(0)
        cluster.start(0)
        cluster.leader()
        watch = caller.watch("prefix=", position)
        self.assertEqual(watch.events(1)[0]["event"], "gap")
        token = caller.hold(name="b")["token"]
        self.assertEqual(watch.events(1)[0]["token"], token)


class Ports(SharedClusterTest):
    def test_the_monitoring_port_stays_read_only(self):
        grant = self.leader.hold(name=self.name)
        for site in self.cluster.sites:
            monitoring = Caller(self, site)
            for response in (monitoring.acquire(name=self.name + "2"), monitoring.renew(grant), monitoring.release(grant),
                             monitoring.get("/v1/leases"), monitoring.get("/v1/watch")):
                self.assertIn(response.status, (400, 404, 405, 413), response.text)
        self.assertEqual([lock["token"] for lock in self.leader.get(f"/v1/locks?prefix={self.name}").json], [grant["token"]])

    def test_a_port_in_use_stops_the_node(self):
        listeners = [f"--{kind}-listen={free_address(self)}" for kind in ("client", "peer")]
        done = subprocess.run([BIN / "lockd", *listeners, f"--api-listen={self.leader.address}", "--segment-bytes=1MiB"],
                              cwd=self.enterContext(tempfile.TemporaryDirectory()), capture_output=True, text=True,
                              check=False, timeout=TIMEOUT)
        self.assertEqual(done.returncode, 13, done.stderr)
        self.assertIn(self.leader.address, done.stderr)

    def test_the_api_port_has_only_its_routes(self):
        for path in ("/", "/metrics", "/locks", "/v1", "/v2/leases", "/v1/leases/other"):
            self.expect(self.follower.get(path), "404 not_found")
        for method, path, allowed in (("GET", "/v1/leases", "POST"), ("GET", "/v1/leases/release", "POST"),
                                      ("PUT", "/v1/leases/renew", "POST"), ("DELETE", "/v1/locks/a", "GET, HEAD")):
            response = self.follower.call(method, path)
            self.expect(response, "405 method_not_allowed")
            self.assertEqual(response.headers["Allow"], allowed)


unittest.main()
