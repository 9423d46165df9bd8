"""Spare connections follow changes of the credentials, the members and their hosts."""
import signal
import time

import pki
from lockctl_runs import run_side_by_side
from nodes import TIMEOUT
from spares_fixture import HOSTS, LONGEST_PAUSE, PORTS, SparesTestCase, run, tcp_sockets


class SparesLifetimeTest(SparesTestCase):
    def spare_ports(self, holder):
        return [holder.ports(node) for node in self.followers]

    def revoke(self, certificate, nodes):
        for node in nodes:
            pki.write(self.hosts.folder / f"crl{node}", self.hosts.ca.crl(certificate))
            self.hosts.nodes[node].send_signal(signal.SIGHUP)
            self.hosts.nodes[node].await_log("reloaded the revocation lists")

    def reboot(self, node, holder):
        """Restarts the node like a host that has lost power: the holder gets neither a FIN nor a reset."""
        spare = holder.ports(node)
        # The firewall swallows the node's FIN, and its reset makes the kernel forget the node's end of the connection.
        run("nft", f"add rule inet faults input tcp sport {PORTS[node]} reject with tcp reset")
        self.hosts.kill(node)
        self.wait_for(lambda: not any(local == PORTS[node] and remote in spare for local, remote, *_ in tcp_sockets()))
        self.assertEqual(holder.ports(node), spare, "the holder has noticed the crash")
        run("nft", "flush chain inet faults input")
        self.hosts.start(node)
        self.assertEqual(self.hosts.leader(), self.leader)

    # Credentials

    def test_a_renewed_certificate_replaces_one_spare_at_a_time(self):
        holder = self.hold_with_spares()
        old, used = self.spare_ports(holder), holder.ports(self.leader)
        self.hosts.ca.client("app").save(self.hosts.folder, "app")

        def replaced():
            ports = self.spare_ports(holder)
            self.assertTrue(all(ports), "a spare was closed before its successor was dialled")
            return sum(now.isdisjoint(before) for now, before in zip(ports, old))

        self.wait_for(replaced, 1)
        first = time.monotonic()
        self.wait_for(replaced, 2)
        self.assertGreater(time.monotonic() - first, 3)  # The checks are at least 10 s apart.
        self.assertEqual(holder.ports(self.leader), used)

        new = self.spare_ports(holder)
        self.revoke(self.hosts.certificate, self.followers)  # This would close a spare that has the old certificate.
        time.sleep(1)
        self.assertEqual((self.spares(), self.spare_ports(holder)), ([1, 1], new))
        holder.finish()

    def test_a_broken_file_leaves_the_spares_alone(self):
        holder = self.hold_with_spares()
        old = self.spare_ports(holder)
        pki.write(self.hosts.folder / "app.crt", b"no certificate\n")
        self.assert_dials_end()
        self.assertEqual((self.spares(), self.spare_ports(holder)), ([1, 1], old))
        holder.finish()

    def test_a_refused_new_certificate_leaves_the_spares_alone_and_causes_no_stream_of_dials(self):
        refused = self.hosts.ca.client("app")
        self.revoke(refused, range(3))
        holder = self.hold_with_spares()
        old, dials = self.spare_ports(holder), self.dials()
        refused.save(self.hosts.folder, "app")
        self.wait_for(lambda: self.dials() > dials)
        self.assert_dials_end()
        self.assertEqual((self.spares(), self.spare_ports(holder)), ([1, 1], old))
        holder.finish()

    def test_spares_outlive_their_certificate_and_carry_a_failover(self):
        certificate = self.hosts.ca.client("app", seconds=12).save(self.hosts.folder, "app")
        holder = self.hold_with_spares()
        old = self.spare_ports(holder)
        time.sleep(max(0, certificate.expiry + LONGEST_PAUSE - time.time()))
        self.assertIn("expired", self.hosts.lockctl("get", "job", "--timeout=2s", who="app").stderr)
        self.assertEqual((self.spares(), self.spare_ports(holder)), ([1, 1], old))
        self.assert_survives_failover(holder)

    def test_a_revocation_closes_the_spares(self):
        holder = self.hold_with_spares()
        self.revoke(self.hosts.certificate, self.followers)  # The leader has no such list yet, so the session continues.
        self.await_spares(holder, 0)
        self.assert_dials_end()
        self.assertEqual(self.spares(), [0, 0])
        holder.finish()

    # Members

    def test_the_spare_of_a_removed_member_is_closed(self):
        holder = self.hold_with_spares(timing=())  # It reads the members with a keep-alive, once a minute.
        removed, other = self.followers
        kept = holder.ports(other)
        self.hosts.nodes[removed].send_signal(signal.SIGSTOP)  # Otherwise its exit would close the spare.
        self.hosts.ask("member", "remove", str(removed + 1), "--endpoints", self.hosts.endpoints[self.leader])
        self.wait_for(lambda: self.spare_ports(holder), [set(), kept], timeout=2 * TIMEOUT)
        dials = self.dials()
        time.sleep(3)  # A lost spare is dialled within 2 s.
        self.assertEqual(self.dials(), dials)
        holder.finish()

    def test_another_cluster_at_a_members_address_gets_no_spare(self):
        hosts, node = self.hosts, self.followers[0]
        holder = self.hold_with_spares()
        self.drop_dials(node)
        hosts.kill(node)
        hosts.start(node, "--peers=", "--cluster-name=other", "--data-dir=other", f"--peer-listen={HOSTS[node]}:7451")
        hosts.ask("lock", "job", "--try", "--endpoints", hosts.endpoints[node], "--", "true")
        dials = self.dials()
        run("nft", "flush chain inet faults input")
        self.wait_for(lambda: self.dials() > dials)
        self.assert_dials_end()
        self.assertEqual((self.spares(), holder.ports(node)), ([0, 1], set()))
        self.assertEqual(hosts.metric(node, "sessions"), 0)
        holder.finish()

    # Hosts

    def test_a_holder_survives_a_failover_to_a_host_that_has_rebooted(self):
        node = self.followers[0]
        self.favour(node)
        holder = self.hold_with_spares(timing=())
        self.reboot(node, holder)
        self.assert_survives_failover(holder)

    def test_the_spare_of_a_host_that_has_rebooted_returns(self):
        holder = self.hold_with_spares()
        self.reboot(self.followers[0], holder)
        self.wait_for(self.spares, [1, 1], timeout=35)  # P15 promises 30 s.
        self.drop_dials(*self.followers)
        self.assert_survives_failover(holder)


run_side_by_side(SparesLifetimeTest)
