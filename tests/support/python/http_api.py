"""Clusters that serve the HTTP API, and a caller that uses only the standard library."""
import http.client
import json
import secrets
import select
import socket
import ssl
import unittest
from typing import NamedTuple

import lockd
import nodes
from nodes import TIMEOUT, eventually

LONG_MS = 120_000  # a TTL or a wait that no test outlasts


def new_secret():
    return secrets.token_hex(16)


class Response(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    text: str

    @property
    def json(self):
        return json.loads(self.text)

    @property
    def outcome(self):
        """Returns the status, followed by the code if it is an error, such as "409 busy"."""
        return f"{self.status} {self.json['error']}" if self.status >= 400 else str(self.status)


class Connection:
    def __init__(self, test, address, tls):
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), TIMEOUT)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self._file = self.socket.makefile("rb")
        self._stream = b""
        test.addCleanup(self.hang_up)

    def send(self, data):
        self.socket.sendall(data)
        return self

    def response(self, has_body=True):
        """Reads the next response. The body of an event stream is left to `block`."""
        line = self._file.readline()
        if not line:
            raise ConnectionResetError("the node closed the connection without a response")
        headers = http.client.parse_headers(self._file)
        body = self._file.read(int(headers["Content-Length"] or 0) if has_body else 0)
        return Response(int(line.split()[1]), headers, body.decode())

    def block(self):
        """Returns the fields of the next block of an event stream, which are empty at its end."""
        while b"\n\n" not in self._stream:
            size = int(self._file.readline() or b"0", 16)
            self._stream += self._file.read(size + 2)[:size]
            if size == 0:
                return {}
        block, self._stream = self._stream.split(b"\n\n", 1)
        return dict(line.split(": ", 1) for line in block.decode("ascii").split("\n"))

    def events(self, count):
        """Returns the data of the next events, each with its "id"."""
        events = []
        while len(events) < count:
            block = self.block()
            assert block and "event" not in block, f"the stream ended with {block} after {events}"
            if "data" in block:
                events.append(json.loads(block["data"]) | {"id": block["id"]})
        return events

    def is_silent(self, seconds=0.0):
        """Only for connections without TLS."""
        return not select.select([self.socket], [], [], seconds)[0]

    def awaits_close(self):
        """Returns whether the node closes the connection without sending anything more."""
        try:
            return self._file.read(1) == b""
        except ConnectionResetError:
            return True

    def hang_up(self):
        self._file.close()
        self.socket.close()


class Caller:
    """Sends each request on a new connection to one node."""

    def __init__(self, test, address, tls=None, token=""):
        self.address = address
        self._test = test
        self._tls = tls
        self._headers = {"Host": address, "Authorization": f"Bearer {token}" if token else None}

    def connect(self):
        return Connection(self._test, self.address, self._tls)

    def encode(self, method, path, body=None, headers=None):
        """Returns a request. A body that is not bytes is sent as JSON, and a header that is None is left out."""
        data = b"" if body is None else body if isinstance(body, bytes) else json.dumps(body).encode()
        content = {} if body is None else {"Content-Type": "application/json", "Content-Length": len(data)}
        lines = [f"{name}: {value}\r\n" for name, value in (self._headers | content | (headers or {})).items()
                 if value is not None]
        return f"{method} {path} HTTP/1.1\r\n{''.join(lines)}\r\n".encode() + data

    def start(self, *request, **more):
        return self.connect().send(self.encode(*request, **more))

    def call(self, *request, **more):
        connection = self.start(*request, **more)
        try:
            return connection.response()
        finally:
            connection.hang_up()

    def get(self, path):
        return self.call("GET", path)

    def acquire(self, **body):
        return self.call("POST", "/v1/leases", {"ttl_ms": LONG_MS} | body)

    def renew(self, grant):
        return self.call("POST", "/v1/leases/renew", {"lease": grant["lease"]})

    def release(self, grant):
        return self.call("POST", "/v1/leases/release", {"lease": grant["lease"]})

    def hold(self, **body):
        """Acquires a lock that must be available, and returns the grant."""
        return self.granted(self.acquire(**body))

    def granted(self, response):
        self._test.assertEqual(response.status, 201, response.text)
        return response.json

    def start_wait(self, **body):
        return self.start("POST", "/v1/leases", {"ttl_ms": LONG_MS, "wait_ms": LONG_MS} | body)

    def queue_up(self, name, owner, **body):
        """Starts a wait, and returns its connection when the cluster has queued it."""
        connection = self.start_wait(name=name, owner=owner, **body)
        self._test.assertTrue(eventually(lambda: owner in self.queue(name)), self.explain(name))
        return connection

    def explain(self, name):
        response = self.get(f"/v1/locks/{name}")
        self._test.assertEqual(response.status, 200, response.text)
        return response.json

    def queue(self, name):
        return [waiter["owner_id"] for waiter in self.explain(name)["queue"]]

    def holders(self, name):
        return [holder["owner_id"] for holder in self.explain(name)["holders"]]

    def watch(self, query, after=None):
        """Returns the connection of a watch that is established. Its `position` is the id of the first block."""
        connection = self.start("GET", f"/v1/watch?{query}", headers={"Last-Event-ID": after})
        response = connection.response()
        self._test.assertEqual((response.status, response.headers.get_content_type()), (200, "text/event-stream"),
                               response.text)
        connection.position = connection.block()["id"]
        return connection


class Cluster(nodes.ApiCluster):
    def __init__(self, test, size, *flags):
        super().__init__(test, size, "--segment-bytes=1MiB", *flags)

    def roles(self):
        """Returns the leader and then the followers."""
        leader = self.leader()
        return [(leader + step) % len(self.apis) for step in range(len(self.apis))]

    def sessions(self):
        return json.loads(self.ask("sessions", "--json"))


class SecureCluster(Cluster, nodes.SecureCluster):
    pass


class ApiTest(unittest.TestCase):
    def callers(self, cluster, who=None):
        """Returns a caller for each node, starting with the leader."""
        return [self.caller(cluster, node, who) for node in cluster.roles()]

    def caller(self, cluster, node, who=None):
        if who is None:
            return Caller(self, cluster.apis[node])
        files = cluster.identity(who)
        tls = ssl.create_default_context(cafile=files["LOCKD_AUTHORITY"])
        if "LOCKD_CERTIFICATE" in files:
            tls.load_cert_chain(files["LOCKD_CERTIFICATE"], files["LOCKD_KEY"])
        token = (cluster.folder / f"{who}.token").read_text().strip() if "LOCKD_TOKEN_FILE" in files else ""
        return Caller(self, cluster.apis[node], tls, token)

    def expect(self, response, outcome, mentions=""):
        self.assertEqual(response.outcome, outcome, response.text)
        self.assertIn(mentions, response.text)
        self.assertEqual(response.headers.get_content_type(), "application/json")
        if response.status in (429, 503):
            self.assertGreaterEqual(int(response.headers["Retry-After"]), 1)

    def expect_soon(self, probe, expected):
        eventually(lambda: probe() == expected)
        self.assertEqual(probe(), expected)


class SharedClusterTest(ApiTest):
    """The tests of a class share three nodes. Each test has a lock `name` of its own, which is also a prefix."""

    flags = ()

    @classmethod
    def setUpClass(cls):
        owner = unittest.TestCase()
        cls.addClassCleanup(owner.doCleanups)
        cls.cluster = Cluster(owner, 3, *cls.flags)
        cls.order = cls.cluster.roles()

    def setUp(self):
        self.name = secrets.token_hex(4)
        self.everywhere = [self.caller(self.cluster, node) for node in self.order]
        self.leader, self.follower, self.other = self.everywhere

    def binary_client(self, owner):
        return self.enterContext(lockd.Client(self.cluster.endpoints, ttl=TIMEOUT, owner=owner))
