"""HTTP requests pass through the same authentication, policy, quotas and audit log as the binary protocol."""
import re
import signal
import ssl
import unittest

import pki
from http_api import ApiTest, Caller, Cluster, SecureCluster, new_secret
from nodes import eventually


class Access(ApiTest):
    """The policy of the manual: `billing-*` may use the names below `billing/`, and `shop` may do nothing."""

    def start(self, *flags, policy=""):
        self.cluster = SecureCluster(self, 3, *flags)
        self.cluster.set_policy(policy)
        self.order = self.cluster.roles()

    def at_leader_and_follower(self, who):
        return [self.caller(self.cluster, node, who) for node in self.order[:2]]

    def audited(self, event, **fields):
        """Returns the matching audit lines, once there is one."""
        def lines():
            return [line for line in self.cluster.audit(event) if fields.items() <= line.items()]

        self.assertTrue(eventually(lines), self.cluster.audit(event))
        return lines()

    def await_closes(self):
        """Waits until the leader has seen the close of each connection, which counts towards a quota until then."""
        self.expect_soon(lambda: self.cluster.metric(self.order[0], "api_connections"), 0)

    def test_certificates_and_access_tokens_identify_the_caller(self):
        self.start("--audit-grants=on")
        for who in ("billing-1", "billing-cron"):
            for number, caller in enumerate(self.at_leader_and_follower(who)):
                name = f"billing/{who}/{number}"
                watch = caller.watch("prefix=billing/")
                grant = caller.hold(name=name)
                self.assertEqual([each["principal"] for each in self.cluster.sessions()], [who])
                self.audited("granted", principal=who, name=name, token=grant["token"])
                self.assertIn(name, [event["lock_id"] for event in watch.events(1)])
                self.expect(caller.renew(grant), "200")
                self.expect(caller.release(grant), "200")
                self.cluster.leader()

    def test_the_policy_applies_to_every_route(self):
        self.start()
        admin = self.caller(self.cluster, 0, "admin")
        admin.hold(name="shop/1")
        admin.hold(name="billing/1")
        for who in ("billing-1", "billing-cron"):
            for caller in self.at_leader_and_follower(who):
                for response in (caller.acquire(name="shop/2"), caller.acquire(name="shop/1", wait_ms=-1),
                                 caller.acquire(locks=[{"name": "billing/2"}, {"name": "shop/2"}]),
                                 caller.get("/v1/locks/shop/1"), caller.get("/v1/watch?prefix=shop/"), caller.get("/v1/watch")):
                    self.expect(response, "403 denied")
                self.assertEqual([lock["lock_id"] for lock in caller.get("/v1/locks").json], ["billing/1"])
                self.assertEqual([caller.get(f"/v1/locks?prefix={prefix}").headers["Lockd-Filtered"]
                                  for prefix in ("b", "billing/")], ["true", None])
            for line in self.audited("denied", principal=who, verb="lock", name="shop/2"):
                self.assertRegex(line["address"], r"^127\.0\.0\.1:\d+$")
            self.audited("denied", principal=who, verb="read", name="shop/1")
        self.expect_soon(lambda: [each["principal"] for each in self.cluster.sessions()], ["admin"] * 2)

    def test_missing_or_unknown_credentials_get_401(self):
        self.start()
        for who, authorization in (("anonymous", None), ("anonymous", "Bearer " + "x" * 32), ("anonymous", "Basic eDp5"),
                                   ("billing-1", "Bearer " + "x" * 32), ("billing-1", "Bearer")):
            for caller in self.at_leader_and_follower(who):
                for request in (("POST", "/v1/leases", {"name": "billing/1"}), ("GET", "/v1/locks/billing/1"),
                                ("GET", "/v1/watch?prefix=billing/")):
                    with self.subTest(who=who, authorization=authorization, path=request[1]):
                        response = caller.call(*request, headers={"Authorization": authorization})
                        self.expect(response, "401 unauthenticated")
                        self.assertRegex(response.headers["WWW-Authenticate"], "^Bearer")

    def test_each_request_of_a_connection_has_its_own_access_token(self):
        self.start()
        for caller in self.at_leader_and_follower("anonymous"):
            connection = caller.connect()
            for token, outcome in [(self.cluster.token(), "201")] * 2 + [(None, "401 unauthenticated")]:
                connection.send(caller.encode("POST", "/v1/leases", {"name": "billing/1", "mode": "shared"},
                                              {"Authorization": token and f"Bearer {token}"}))
                self.expect(connection.response(), outcome)

    def test_a_lease_and_a_secret_belong_to_their_principal(self):
        self.start()
        request = {"name": "billing/1", "secret": new_secret()}
        owner = self.caller(self.cluster, 0, "billing-1")
        grant = owner.hold(**request)
        for who in ("billing-2", "billing-cron", "admin"):
            for caller in self.at_leader_and_follower(who):
                self.expect(caller.acquire(**request), "409 busy")
                self.expect(caller.renew(grant), "403 denied")
                self.expect(caller.release(grant), "403 denied")
        self.assertEqual(self.caller(self.cluster, 1, "billing-1").hold(**request), grant)

    def test_a_retry_survives_the_rotation_of_an_access_token(self):
        self.start()
        folder = self.cluster.folder
        request = {"name": "billing/1", "secret": new_secret()}
        old = self.caller(self.cluster, self.order[1], "billing-cron")
        grant, watch = old.hold(**request), old.watch("prefix=billing/2")
        (folder / "billing-cron.token").unlink()
        self.cluster.set_policy()
        new = self.caller(self.cluster, self.order[2], "billing-cron")
        self.assertEqual(new.hold(**request), grant)
        self.expect(old.renew(grant), "401 unauthenticated")
        new.hold(name="billing/2")
        self.assertEqual([block.get("event") for block in iter(watch.block, {}) if "data" in block], ["error"])

    def test_quotas_refuse_new_work_but_no_renewal_or_release(self):
        quotas = {"billing-1": "sessions = 1", "billing-2": "locks = 1", "billing-cron": "requests_per_s = 5"}
        self.start(policy="".join(f'[[quota]]\nwho = ["{who}"]\n{quota}\n' for who, quota in quotas.items()))
        for who, quota in quotas.items():
            with self.subTest(quota):
                key = quota.split()[0]
                leader, follower = self.at_leader_and_follower(who)
                grant = follower.hold(name=f"billing/{who}")
                for caller in (leader, follower):
                    burst = [caller.start_wait(name=f"billing/{new_secret()}", wait_ms=0) for _ in range(20)]
                    refusals = [response for response in (each.response() for each in burst) if response.status != 201]
                    self.assertTrue(refusals)
                    for refusal in refusals:
                        self.expect(refusal, "429 limit", key)
                    self.expect(caller.renew(grant), "200")
                self.expect(follower.release(grant), "200")
                self.audited("quota", principal=who, quota=key)

    def test_waiters_values_and_connections_have_quotas_too(self):
        self.start(policy='[[quota]]\nwho = ["billing-1"]\nwaiters = 1\nvalue_bytes = 10\n'
                          '[[quota]]\nwho = ["billing-2"]\nconnections = 2\n')
        admin = self.caller(self.cluster, 0, "admin")
        admin.hold(name="billing/1")
        for caller in self.at_leader_and_follower("billing-1"):
            self.expect(caller.acquire(name="billing/2", value="x" * 11), "429 limit", "value_bytes")
            waiter = caller.queue_up("billing/1", "waiter")
            self.expect(caller.acquire(name="billing/1", wait_ms=-1), "429 limit", "waiters")
            waiter.hang_up()
            self.expect_soon(lambda: admin.queue("billing/1"), [])
        caller = self.at_leader_and_follower("billing-2")[0]
        grant = caller.hold(name="billing/2")
        self.await_closes()
        for count in (1, 2):
            caller.start_wait(name="billing/1")
            self.expect_soon(lambda: len(admin.queue("billing/1")), count)
        self.expect(caller.acquire(name="billing/3"), "429 limit", "connections")
        self.expect(caller.renew(grant), "200")
        self.expect(caller.release(grant), "200")

    def test_a_refused_principal_keeps_no_connection(self):
        self.start(policy='[[quota]]\nwho = ["billing-2"]\nconnections = 1\n')
        caller = self.at_leader_and_follower("billing-2")[0]
        grant = caller.hold(name="billing/1")
        self.await_closes()
        admin = self.caller(self.cluster, self.order[0], "admin")
        caller.start_wait(name="billing/1")  # It uses up the quota.
        self.expect_soon(lambda: len(admin.queue("billing/1")), 1)
        for who, outcome in (("billing-2", "429 limit"), ("nobody", "401 unauthenticated")):
            connection = self.at_leader_and_follower(who)[0].start_wait(name="billing/2")
            response = connection.response()
            self.expect(response, outcome)
            self.assertEqual(response.headers["Connection"], "close")
            self.assertTrue(connection.awaits_close())
        # A renewal passes above the quota. The node then closes its connection long before the idle timeout.
        renewal = caller.start("POST", "/v1/leases/renew", {"lease": grant["lease"]})
        self.expect(renewal.response(), "200")
        renewal.socket.settimeout(40)
        self.assertTrue(renewal.awaits_close())

    def test_logs_contain_no_secret_handle_or_access_token(self):
        self.start("--audit-grants=on", "--log-level=debug")
        hidden, shown = [self.cluster.token()], ""
        for number, caller in enumerate(self.at_leader_and_follower("billing-cron")):
            secret, name = new_secret(), f"billing/{number}"
            grant = caller.hold(name=name, secret=secret)
            lease = grant["lease"]
            hidden += [secret, lease]
            caller.queue_up(name, "waiter", secret=secret).hang_up()
            errors = [caller.acquire(name="shop/1", secret=secret), caller.acquire(name=name, secret=secret * 9),
                      caller.call("POST", "/v1/leases", f'{{"secret":"{secret}'.encode()),
                      caller.call("POST", f"/v1/leases/renew?lease={lease}", {}), caller.get(f"/v1/leases/{lease}"),
                      caller.renew({"lease": lease + "0"}), self.caller(self.cluster, 0, "shop").renew(grant)]
            shown += "".join(response.text for response in errors) + caller.get(f"/v1/locks/{name}").text
            shown += self.cluster.ask("sessions", "--json")
            self.cluster.ask("unlock", "--now", name)
            shown += caller.renew(grant).text + caller.release(grant).text
        for node in self.order[::-1]:
            self.cluster.stop(node)
            shown += "".join((self.cluster.folder / f"{kind}{node}").read_text() for kind in ("log", "audit", "output"))
        self.assertIn('"event":"granted"', shown)
        for text in hidden:
            # The start of a handle may consist of ids that are public.
            self.assertEqual(re.findall(f".*{re.escape(text[-16:])}.*", shown), [])


class Transport(ApiTest):
    def test_the_metrics_count_the_handshakes_of_the_api_port(self):
        cluster = SecureCluster(self, 1)
        before = cluster.metric(0, "tls_handshakes_total")
        for _ in range(20):
            self.expect(self.caller(cluster, 0, "admin").get("/v1/locks/a"), "200")
        self.assertTrue(eventually(lambda: cluster.metric(0, "tls_handshakes_total") - before >= 20))

    def test_a_node_with_tls_refuses_plain_http_and_callers_without_a_trusted_certificate(self):
        cluster = SecureCluster(self, 3, "--client-certificates=required")
        foreign = SecureCluster(self, 1)
        self.expect(self.caller(cluster, 0).acquire(name="a"), "400 tls_required")
        self.expect(self.caller(cluster, 0, "anonymous").acquire(name="a"), "401 unauthenticated")
        tls = ssl.create_default_context(cafile=cluster.folder / "authority.crt")
        tls.load_cert_chain(foreign.folder / "admin.crt", foreign.folder / "admin.key")
        with self.assertRaises((ssl.SSLError, ConnectionError)):
            Caller(self, cluster.apis[0], tls).acquire(name="a")
        self.caller(cluster, 0, "shop").hold(name="a")

    def test_a_stalled_handshake_is_cut_off(self):
        cluster = SecureCluster(self, 1, "--api-request-timeout=2s")
        stalled = [self.caller(cluster, 0).connect().send(start) for start in (b"", b"\x16", b"\x16\x03\x01\x02\x00\x01")]
        self.caller(cluster, 0, "shop").hold(name="a")
        for connection in stalled:
            self.assertTrue(connection.awaits_close())

    def test_a_revoked_certificate_ends_a_wait(self):
        ca = pki.Authority()
        certificates = {name: ca.client(name) for name in ("admin", "shop")} | {"node": ca.node()}

        class RevokingCluster(SecureCluster):
            def prepare(self):
                pki.write(self.folder / "authority.crt", ca.pem)
                pki.write(self.folder / "authority.crl", ca.crl())
                for name, certificate in certificates.items():
                    certificate.save(self.folder, name)

        cluster = RevokingCluster(self, 1, "--crl=authority.crl")
        admin, shop = (self.caller(cluster, 0, who) for who in ("admin", "shop"))
        admin.hold(name="a")
        waiter = shop.queue_up("a", "waiter")
        pki.write(cluster.folder / "authority.crl", ca.crl(certificates["shop"]))
        cluster.nodes[0].send_signal(signal.SIGHUP)
        self.expect_soon(lambda: admin.queue("a"), [])
        for attempt in (waiter.response, lambda: shop.acquire(name="b")):
            self.assertRaises((ssl.SSLError, ConnectionError), attempt)

    def test_an_access_token_needs_tls(self):
        caller = Caller(self, Cluster(self, 1).apis[0], token="x" * 32)
        self.expect(caller.acquire(name="a"), "400 invalid", "TLS")


unittest.main()
