"""Tests the HTTP port of a real node without a browser: the protocol, and the data that the web UI reads."""
import concurrent.futures
import http.client
import json
import re
import socket
import subprocess
import unittest
import urllib.parse
from pathlib import Path

import lockd
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, TidyClient, eventually, shared_cluster


def exchange(cluster, line, *headers):
    """Sends one raw request, and returns the status, the headers and everything after them."""
    host, port = cluster.sites[0].split(":")
    with socket.create_connection((host, int(port)), TIMEOUT) as connection, connection.makefile("rb") as stream:
        connection.sendall("\r\n".join([line, *headers, "Connection: close", "", ""]).encode())
        return int(stream.readline().split()[1]), http.client.parse_headers(stream), stream.read().decode()


def data(cluster, path, tls=None, **parameters):
    status, text = cluster.get(0, f"{path}?{urllib.parse.urlencode(parameters)}", tls)
    assert status == 200, text
    return json.loads(text)


class ProtocolTest(unittest.TestCase):
    def status(self, line, *headers):
        return exchange(shared_cluster(), line, *headers)[0]

    def test_a_plus_is_a_space_only_in_a_query(self):
        cluster = shared_cluster()
        with lockd.Client(cluster.endpoints) as client, client.lock(["a b", "a+b", ".."]):
            for query, name in (("a+b", "a b"), ("a%2Bb", "a+b")):
                self.assertEqual([lock["lock_id"] for lock in json.loads(cluster.get(0, f"/locks?prefix={query}")[1])], [name])
            self.assertEqual(json.loads(cluster.get(0, "/explain/a+b")[1])["lock_id"], "a+b")
            self.assertEqual(data(cluster, "/explain", name="..")["status"], "held")

    def test_the_absolute_form_overrides_the_host_header(self):
        self.assertEqual(self.status("GET http://localhost:1/locks?prefix=a HTTP/1.1", "Host: other.example"), 200)
        self.assertEqual(self.status("GET HTTP://127.0.0.1 HTTP/1.1", "Host: 127.0.0.1"), 200)
        self.assertEqual(self.status("GET http://other.example/locks HTTP/1.1", "Host: localhost"), 421)

    def test_monitoring_works_while_browsers_hold_all_connections(self):
        cluster = Cluster(self, 1, "--segment-bytes=1MiB")

        def is_port_full():
            browser = http.client.HTTPConnection(cluster.sites[0], timeout=TIMEOUT)
            self.addCleanup(browser.close)
            browser.request("GET", "/page.css")
            response = browser.getresponse()
            response.read()
            return response.status == 503

        self.assertTrue(any(is_port_full() for _ in range(200)))
        for path in ("/health/live", "/health", "/metrics"):
            self.assertEqual(cluster.get(0, path)[0], 200, path)

    def test_methods(self):
        for target in ("*", "/locks"):
            status, headers, body = exchange(shared_cluster(), f"OPTIONS {target} HTTP/1.1", "Host: localhost")
            self.assertEqual((status, headers["Allow"], headers["Content-Length"], body), (204, "GET, HEAD, OPTIONS", None, ""))
        for line, status in (("OPTIONS /nothing", 404), ("PUT /locks", 405), ("BREW /", 501), ("\r\nGET /", 200)):
            self.assertEqual(self.status(f"{line} HTTP/1.1", "Host: localhost"), status, line)
        _, headers, body = exchange(shared_cluster(), "HEAD / HTTP/1.1", "Host: localhost")
        self.assertEqual((int(headers["Content-Length"]), body), (len(shared_cluster().get(0, "/")[1].encode()), ""))
        self.assertRegex(headers["Date"], r"^\w{3}, \d\d \w{3} \d{4} [\d:]{8} GMT$")

    def test_oversized_and_invalid_requests(self):
        self.assertEqual(self.status(f"GET /{'a' * 20_000} HTTP/1.1"), 414)
        self.assertEqual(self.status("GET / HTTP/1.1", f"Cookie: {'a' * 20_000}"), 431)
        for target in ("/data/lock", "/data/lock?name=%", "/data/locks?session=x", "/data/sessions?order=1",
                       "/data/locks?search=" + "a" * 1025):
            self.assertEqual(self.status(f"GET {target} HTTP/1.0"), 400, target)

    def test_only_known_hosts_are_served(self):
        cluster = SecureCluster(self, 1, "--http-hosts=locks.example, second.example", "--tls=optional")
        for host, status in (("LocalHost.:80", 200), ("[::1]:7422", 200), ("192.0.2.1", 200), ("locks.example:443", 200),
                             ("Second.Example", 200), (socket.gethostname(), 200), ("other.example", 421),
                             ("localhost.other.example", 421), ("127.0.0.1.other.example", 421), ("a b", 400), ("[x]", 400)):
            for path in ("/", "/locks", "/data/charts"):
                self.assertEqual(exchange(cluster, f"GET {path} HTTP/1.1", f"Host: {host}")[0], status, host)
            for path in ("/health", "/health/live", "/metrics"):
                self.assertEqual(exchange(cluster, f"GET {path} HTTP/1.1", f"Host: {host}")[0], 200, host)
        self.assertIn("--http-hosts", exchange(cluster, "GET / HTTP/1.1", "Host: other.example")[2])
        self.assertEqual(self.status("GET / HTTP/1.1"), 400)
        self.assertEqual(self.status("GET / HTTP/1.1", "Host: localhost", "Host: localhost"), 400)
        self.assertEqual(self.status("GET / HTTP/1.0"), 200)

    def test_the_names_in_the_certificate_are_served(self):
        class Named(SecureCluster):
            def prepare(self):
                subprocess.run([BIN / "lockd", "certificates", self.folder, "--clients=admin", "--hosts=127.0.0.1,node-a.example"],
                               check=True, capture_output=True)

        self.assertEqual(exchange(Named(self, 1), "GET / HTTP/1.1", "Host: node-a.example")[0], 200)

    def test_a_url_is_not_a_host_name(self):
        done = subprocess.run([BIN / "lockd", "--check-config", "--http-hosts=http://a"], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("without scheme and port", done.stderr)

    def test_every_file_of_the_page_is_embedded_and_names_no_other_site(self):
        for file in (Path(__file__).parents[3] / "server/http/page").iterdir():
            self.assertEqual(shared_cluster().get(0, f"/{file.name}"), (200, file.read_text()))
            self.assertEqual(re.findall(r'https?://(?!www.w3.org/2000/svg)|(?:href|src)="/', file.read_text()), [], file.name)


class DataTest(unittest.TestCase):
    def client(self, cluster, owner="test"):
        return self.enterContext(TidyClient(cluster.endpoints, owner=owner, ttl=TIMEOUT, timeout=TIMEOUT))

    def pages(self, cluster, **parameters):
        entries, after = [], ""
        while True:
            page = data(cluster, "/data/locks", after=after, **parameters)
            entries += [(entry["name"], entry["locks"]) for entry in page["entries"]]
            if not page["has_more"]:
                return entries
            after = entries[-1][0]

    def test_folders_are_sorted_and_counted_across_several_scans(self):
        cluster = Cluster(self, 1)
        client = self.client(cluster)
        # One query scans fewer locks than these, and one reply holds fewer than 50 of the long names.
        names = [f"d{i * 37 % 120:03}/{i}" for i in range(12_000)]
        long = [f"long/{i:02}" + "x" * 1000 for i in range(70)]
        self.locks = [client.lock(names[first:first + 120]) for first in range(0, len(names), 120)]
        self.locks += [client.lock(name) for name in [*long, "d000/", "top"]]
        self.assertEqual(self.pages(cluster),
                         [("d000/", 101), *((f"d{i:03}/", 100) for i in range(1, 120)), ("long/", 70), ("top", 1)])
        self.assertEqual(self.pages(cluster, prefix="long/"), [(name, 1) for name in long])
        self.assertEqual(self.pages(cluster, search="D00"), [(name, 1) for name in sorted([*names, "d000/"]) if "d00" in name])
        folder = data(cluster, "/data/locks", prefix="d000/")
        self.assertEqual((folder["locks"], folder["is_complete"], folder["entries"][0]["lock"]["lock_id"]), (101, True, "d000/"))

    def test_a_timeline_reaches_behind_the_changes_of_other_locks(self):
        cluster = Cluster(self, 1)
        client = self.client(cluster)
        client.lock("a", value="not in events").release()
        for _ in range(80):  # more changes than one query reads
            client.lock([f"other{i}" for i in range(125)]).release()
        with client.lock("a"):
            found = data(cluster, "/data/lock", name="a")
        events = found["timeline"]["events"]
        self.assertEqual([(event["event"], event["value"]) for event in events], [("granted", None), ("released", None), ("granted", None)])
        self.assertEqual(events[0]["timestamp"], found["lock"]["timestamp"])
        self.assertTrue(found["timeline"]["is_complete"])
        timeline = data(cluster, "/data/lock", name="other1")["timeline"]
        self.assertEqual((len(timeline["events"]), timeline["is_complete"]), (100, False))

    def test_sessions_are_paged_and_show_their_locks(self):
        threads = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        cluster = Cluster(self, 1)
        clients = [self.client(cluster, f"Owner-{i}") for i in range(52)]
        self.locks = [client.lock(f"of/{i}") for i, client in enumerate(clients)]
        threads.submit(clients[1].lock, "of/0")
        self.assertTrue(eventually(lambda: cluster.waiters("of/0")))
        first = data(cluster, "/data/sessions")
        second = data(cluster, "/data/sessions", cursor=first["sessions"][-1]["session_id"])
        self.assertEqual((first["count"], first["has_more"], second["has_more"]), (52, True, False))
        self.assertEqual([one["owner_id"] for one in first["sessions"] + second["sessions"]], [f"Owner-{i}" for i in range(52)])
        self.assertEqual(data(cluster, "/data/sessions", search="owner-5")["count"], 3)
        entries = data(cluster, "/data/locks", session=first["sessions"][1]["session_id"])["entries"]
        self.assertEqual([(entry["name"], entry["locks"], entry["waiters"]) for entry in entries], [("of/0", 0, 1), ("of/1", 1, 0)])

    def test_the_node_samples_without_a_visitor(self):
        cluster = Cluster(self, 1)
        client = self.client(cluster)

        def has_sampled_a_grant():
            client.lock("a").release()
            return any(sample["grants_per_s"] > 0 and sample["acquire_p99_us"] for sample in data(cluster, "/data/charts")["samples"])

        self.assertTrue(eventually(has_sampled_a_grant))

    def test_a_scan_slows_down_to_the_request_rate(self):
        cluster = SecureCluster(self, 1)
        cluster.set_policy('[[quota]]\nwho = ["billing-1"]\nrequests_per_s = 1\n[[quota]]\nwho = ["billing-2"]\nrequests_per_s = 0\n')
        admin = cluster.client("admin")
        self.locks = [admin.lock([f"billing/{first + i}".ljust(400, "x") for i in range(50)]) for first in range(0, 200, 50)]
        self.assertEqual(data(cluster, "/data/locks", cluster.tls("billing-1"), search="X")["locks"], 200)  # in two steps
        self.assertEqual(cluster.get(0, "/data/locks", cluster.tls("billing-2"))[0], 429)

    def test_every_route_obeys_the_policy(self):
        cluster = SecureCluster(self, 1)
        cluster.set_policy()
        self.enterContext(cluster.client("admin").lock(["billing/a", "secret/a"]))
        found, = data(cluster, "/data/sessions", cluster.tls("admin"), search="admin")["sessions"]
        self.assertEqual((found["principal"], found["address"].split(":")[0], found["tls"]), ("admin", "127.0.0.1", True))
        session = found["session_id"]
        billing = cluster.tls("billing-1")
        for parameters in ({}, {"search": "/a"}, {"session": session}):
            folder = data(cluster, "/data/locks", billing, **parameters)
            self.assertEqual((folder["locks"], len(folder["entries"]), "secret" in str(folder)), (1, 1, False))
        self.assertEqual(data(cluster, "/data/sessions", billing)["count"], 0)
        self.assertEqual(len(data(cluster, "/data/lock", billing, name="billing/a")["timeline"]["events"]), 1)
        for path in ("/data/lock?name=secret/a", "/data/locks?prefix=secret/"):
            self.assertEqual(cluster.get(0, path, billing)[0], 403, path)
        for path in ("/data/locks", "/data/lock?name=billing/a", "/data/sessions", "/data/charts"):
            statuses = [cluster.get(0, path, tls)[0] for tls in (billing, cluster.tls("anonymous"), cluster.tls("shop"), None)]
            self.assertEqual(statuses, [200, 401, 403, 403], path)


unittest.main()
