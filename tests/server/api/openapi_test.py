"""Validates the OpenAPI document, and a real response for each of its routes and statuses. It needs Node.js."""
import copy
import json
import subprocess
import unittest
from pathlib import Path

from http_api import ApiTest, SecureCluster, new_secret

FOLDER = Path(__file__).resolve().parent
DOCUMENT = json.loads((FOLDER.parents[2] / "server/api/openapi.json").read_text())
OPERATIONS = {operation["operationId"]: (method.upper(), path, operation)
              for path, methods in DOCUMENT["paths"].items() for method, operation in methods.items()}
JSON = "application/json"


def validate(document, checks):
    """Returns the errors of the document, and those of each pair of a schema and a value."""
    request = {"document": document, "checks": [{"schema": schema, "value": value} for schema, value in checks]}
    done = subprocess.run(["node", FOLDER / "validate.mjs"], input=json.dumps(request), stdout=subprocess.PIPE, text=True,
                          check=True)
    verdict = json.loads(done.stdout)
    return verdict["document"], verdict["checks"]


def schema_named(name):
    return {"$ref": f"#/components/schemas/{name}"}


class OpenApi(ApiTest):
    def test_the_validator_finds_mistakes(self):
        broken = copy.deepcopy(DOCUMENT)
        del broken["paths"]["/v1/leases"]["post"]["responses"]["201"]["description"]
        good = {"lease": "x", "token": "1", "fence_floor": "1", "previous": "released", "ttl_ms": 1000}
        values = [good, good | {"token": 1}, good | {"previous": "gone"}, good | {"undocumented": 1}, {"lease": "x"}]
        errors, checks = validate(broken, [(schema_named("Lease"), value) for value in values])
        self.assertTrue(errors)
        self.assertEqual([error is None for error in checks], [True, False, False, False, False])

    def test_the_document_and_real_responses_are_valid(self):
        self.checks, self.seen = [], set()
        self.cluster = SecureCluster(self, 3, "--api-connections-max=30")
        self.cluster.set_policy('[[quota]]\nwho = ["billing-2"]\nrequests_per_s = 1\n')
        self.order = self.cluster.roles()
        self.admin = self.caller(self.cluster, self.order[1], "admin")
        self.use_every_route()
        self.provoke_refusals()
        self.provoke_limits()

        errors, checks = validate(DOCUMENT, self.checks)
        self.assertIsNone(errors)
        self.assertEqual([(error, check) for error, check in zip(checks, self.checks) if error], [])
        self.assertEqual(self.seen, {(name, status) for name, (_, _, operation) in OPERATIONS.items()
                                     for status in operation["responses"]})

    def record(self, name, response):
        """Checks the headers of a response, and notes its body for the validator."""
        responses = OPERATIONS[name][2]["responses"]
        status = str(response.status) if str(response.status) in responses else "default"
        self.seen.add((name, status))
        described = responses[status]
        if "$ref" in described:
            described = DOCUMENT["components"]["responses"][described["$ref"].rpartition("/")[2]]
        if response.status >= 400:
            self.assertIn(f"`{response.json['error']}`", described["description"], f"{name}: {response.text}")
        for header, rule in described.get("headers", {}).items():
            if rule.get("required") or header in response.headers:
                self.assertIn(header, response.headers)
                text = response.headers[header]
                self.checks.append((rule["schema"], int(text) if text.isdigit() else text))
        if response.status == 202:  # With a schema, every caller of a generated client would have to rule it out.
            return
        kind = response.headers.get_content_type()
        self.assertIn(kind, described["content"])
        if kind == JSON:
            self.checks.append((described["content"][JSON]["schema"], response.json))

    def start(self, name, caller, target=None, body=None, headers=None):
        """Sends a request for an operation. By default it is well-formed, and concerns the lock `billing/held`."""
        method, path, _ = OPERATIONS[name]
        default = {"getLock": "/v1/locks/billing/held", "getLockByQuery": "/v1/locks/?name=billing/held",
                   "listLocks": "/v1/locks?prefix=billing/", "watch": "/v1/watch?prefix=billing/"}.get(name, path)
        if body is None and method == "POST":
            body = {"name": "billing/held"} if name == "acquire" else {"lease": self.lease}
        return caller.start(method, target or default, body, headers)

    def call(self, name, status, caller=None, **request):
        connection = self.start(name, caller or self.admin, **request)
        response = connection.response()
        connection.hang_up()
        self.assertEqual(response.status, status, f"{name}: {response.text}")
        self.record(name, response)
        if status < 300 and "body" in request:
            self.checks.append((OPERATIONS[name][2]["requestBody"]["content"][JSON]["schema"], request["body"]))
        return response

    def use_every_route(self):
        self.assertEqual(self.call("getOpenApi", 200).json, DOCUMENT)
        watch = self.start("watch", self.admin)
        self.record("watch", watch.response())
        example = OPERATIONS["acquire"][2]["requestBody"]["content"][JSON]["example"]
        self.call("acquire", 201, body=example)

        # These requests set every optional member of a lock and of an event.
        revoked = {"name": "billing/held", "secret": new_secret(), "ttl_ms": 120_000}
        first = {"lease": self.call("acquire", 201, body=revoked).json["lease"]}
        self.call("renew", 200, body=first)
        self.call("acquire", 409)
        self.use_lease_options()
        self.cluster.ask("unlock", "billing/held")
        self.call("getLock", 200)
        self.call("acquire", 410, body=revoked)
        self.call("renew", 410, body=first)
        self.call("release", 410, body=first)
        second = self.call("acquire", 201, body={"name": "billing/held", "mode": "shared", "lock_delay_ms": 5}).json
        self.call("release", 200, body={"lease": second["lease"]})
        self.lease = self.call("acquire", 201, body={"locks": [{"name": "billing/held", "permits": 2, "of": 3}], "owner": "é",
                                                     "value": "v", "ttl_ms": 120_000, "wait_ms": -1}).json["lease"]
        waiters = [self.admin.queue_up("billing/held", "writer"), self.admin.queue_up("billing/held", "late", of=3)]
        for name in ("getLock", "getLockByQuery", "listLocks"):
            self.call(name, 200)
        self.call("getLock", 200, target="/v1/locks/free%FF")
        for waiter in waiters:
            waiter.hang_up()
        events = [{key: value for key, value in event.items() if key != "id"} for event in watch.events(9)]
        watch.hang_up()
        self.assertEqual({event["event"] for event in events}, {"granted", "ended", "released", "queued", "left"})
        self.checks += [(schema_named("LockEvent"), event) for event in events]

        for number in range(16):
            self.admin.hold(locks=[{"name": f"many/{number}/{each}"} for each in range(128)])
        link = self.call("listLocks", 200, target="/v1/locks?prefix=many/").headers["Link"]
        self.cluster.ask("transfer-leadership")
        self.cluster.leader()
        self.call("listLocks", 410, target=link[1:link.index(">")])

    def use_lease_options(self):
        options = {"confirm_within_ms": 100_000, "at_least_ms": 1000, "max_hold_ms": 200_000, "ttl_ms": 120_000}
        grant = self.call("acquire", 201, body={"name": "options"} | options).json
        self.call("renew", 200, body=grant)
        self.call("acquire", 202, body={"name": "options", "secret": new_secret(), "wait_ms": -1, "poll_ms": 100})
        self.call("release", 200, body=grant | {"unused": True})

    def provoke_refusals(self):
        shop = self.caller(self.cluster, 0, "shop")
        for name, (method, _, operation) in OPERATIONS.items():
            self.call(name, 400, self.caller(self.cluster, 0))
            self.call(name, 401, headers={"Authorization": "Basic eDp5"})
            self.call(name, 421, headers={"Host": "page.example"})
            if "403" in operation["responses"]:
                self.call(name, 403, shop)
            if method == "POST":
                self.call(name, 400, body=b"{")
                self.call(name, 413, body=b" " * 70_000)
                self.call(name, 415, headers={"Content-Type": "text/plain"})

    def provoke_limits(self):
        throttled = self.caller(self.cluster, self.cluster.leader(), "billing-2")
        for name, (_, _, operation) in OPERATIONS.items():
            if "429" in operation["responses"]:
                for connection in [self.start(name, throttled) for _ in range(5)]:
                    self.record(name, connection.response())
                    connection.hang_up()
        full = self.caller(self.cluster, self.order[0], "admin")
        self.expect_soon(lambda: self.admin.queue("billing/held"), [])
        for _ in range(30):
            full.start_wait(name="billing/held")
        self.expect_soon(lambda: len(self.admin.queue("billing/held")), 30)
        for name in OPERATIONS.keys() - {"renew", "release"}:
            self.call(name, 503, full)
        for node in self.order[1:]:
            self.cluster.kill(node)
        for name, connection in [(name, self.start(name, full)) for name in ("renew", "release")]:
            self.record(name, connection.response())


unittest.main()
