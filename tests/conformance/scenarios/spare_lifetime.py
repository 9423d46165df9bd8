"""Spare connections follow changes of the members, their hosts and the credentials. spares_test.py runs these scenarios."""
import fcntl
import signal
import time
from typing import BinaryIO

import pki
from nodes import free_address
from runner.clients import Request
from runner.episodes import DEFAULT_TTL
from runner.programs import (HOSTS, LONGEST_PAUSE, NODES, OUTAGE_TOLERATED, SPARE_RETURN_MAX, AddressedCluster, Program, nft, sockets,
                             spare_scenario)
from runner.verdicts import TIMEOUT, Inconclusive, Rule, Violation, poll

_MEMBERS_INTERVAL = 60.0  # between two requests for the list of members
_CERTIFICATE_LIFETIME = 15.0
_PAUSE = 3.0


def expect_failover_without_dial(program: Program, hold: Request) -> None:
    program.drop_dials(*NODES)
    program.kill_leader()
    program.finish(hold)


def takes_lease(file: BinaryIO) -> bool:
    """A lease makes other processes wait in open(). It cannot be taken while one of them has the file open."""
    try:
        return fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK) == 0
    except BlockingIOError:
        return False


def reboot(cluster: AddressedCluster, node: int) -> None:
    """Restarts the node like a host that has lost power: its clients get neither a FIN nor a reset."""
    port = cluster.port(node)

    def client_ports() -> set[int]:
        return {each.local_port for each in sockets() if (each.state, each.remote_port) == ("ESTAB", port)}

    before = client_ports()
    # The firewall swallows each FIN, and its reset makes the kernel forget the node's end of the connection.
    nft(f"table inet reboot{port} {{ chain input {{ type filter hook input priority 0; tcp sport {port} reject with tcp reset; }}; }}")
    try:
        cluster.kill(node)
        cluster.nodes[node].wait()
        if not poll(lambda: all(each.local_port != port for each in sockets())):
            raise RuntimeError("the kernel keeps connections of a node that was killed")
        if not before <= client_ports():
            raise Inconclusive("a client has closed its spare during the reboot")
    finally:
        nft(f"delete table inet reboot{port}")
    cluster.revive(node)
    cluster.leader()


def expect_new_spare(program: Program, old: set[int]) -> None:
    """Expects the first follower, which has just returned, to get a spare that can carry a failover."""
    program.expect("new spares", lambda: len(program.spares()[0] - old), 1, SPARE_RETURN_MAX)
    program.expect_connections([1, 1, 1])
    program.await_handshakes()


# Members


@spare_scenario(own_cluster=True)
def removed_member(program: Program) -> None:
    """The client closes its spare, and does not dial it again."""
    cluster, removed = program.cluster, program.followers[0]

    def remove() -> None:
        cluster.freeze(removed)  # Otherwise its exit would close the spare.
        cluster.ask("member", "remove", str(removed + 1), "--endpoints", *program.leader_only())

    hold = program.hold_with_spares(ttl=2 * DEFAULT_TTL)  # The request for the members may wait for a keep-alive.
    kept = program.spares()[1]
    program.run.group.together(remove)
    program.expect("ports of the spares", program.spares, [set(), kept], _MEMBERS_INTERVAL + TIMEOUT / 2)
    dials = program.dials()
    time.sleep(3)  # A lost spare is dialled within 2 s.
    program.expect("dials", program.dials, dials, 0)
    program.finish(hold)


@spare_scenario(own_cluster=True)
def other_cluster_at_members_address(program: Program) -> None:
    """It gets no spare, no session, and no stream of dials."""
    cluster, node = program.cluster, program.followers[0]

    def replace() -> None:
        cluster.kill(node)
        cluster.nodes[node].wait()
        peer = free_address(cluster.scope).replace("127.0.0.1", HOSTS[node])
        cluster.start(node, f"--peers={node + 1}={peer}", "--cluster-name=other", "--data-dir=other", f"--peer-listen={peer}")
        cluster.ask("lock", "formed", "--try", "--endpoints", cluster.endpoints[node], "--", "true")

    hold = program.hold_with_spares()
    program.refuse_dials(node)  # A node that is still forming its cluster names no cluster id.
    program.run.group.together(replace)
    program.allow_dials()
    program.expect_dials_to_end()
    program.expect_connections([1, 0, 1], 1)
    program.expect("sessions in the other cluster", lambda: cluster.metric(node, "sessions"), 0, 0)
    program.finish(hold)


# Credentials


@spare_scenario()
def renewed_certificate(program: Program) -> None:
    """The client replaces one spare at a time, and keeps the connection that it uses."""
    hold = program.hold_with_spares()
    used, *old = program.ports()
    unchanged_at = time.monotonic()  # A sample can take seconds, so the interval begins with the last one that showed no change.

    def replaced() -> int:
        nonlocal unchanged_at
        asked_at = time.monotonic()
        count = sum(len(now) == 1 and now != before for now, before in zip(program.spares(), old))
        if count == 0:
            unchanged_at = asked_at
        return count

    program.install(program.issue())
    program.expect("whether it has replaced a spare", lambda: replaced() > 0, True)
    program.expect("replaced spares", replaced, 2)
    if (interval := time.monotonic() - unchanged_at) < 5:  # The checks of the files are at least 10 s apart.
        # A stall of the client alone can start a search that replaces a spare. A real fault fails each repetition.
        raise Violation(Rule.EARLY, f"{hold} has replaced both spares within {interval:.1f} s", tolerance=0)
    new = program.spares()
    program.cluster.revoke(program.certificate, program.followers)  # This would close a spare that has the old certificate.
    time.sleep(1)
    program.expect("ports", program.ports, [used, *new], 1)
    program.finish(hold)


@spare_scenario()
def refused_certificate(program: Program) -> None:
    """If the nodes refuse a renewed certificate, the spares stay, and no stream of dials follows."""
    refused = program.issue()
    program.cluster.revoke(refused, NODES)
    hold = program.hold_with_spares()
    spares, dials = program.spares(), program.dials()
    program.install(refused)
    program.expect_dial(dials)
    program.expect_dials_to_end()
    program.expect_same_spares(spares)
    program.finish(hold)


@spare_scenario(own_cluster=True)
def expired_certificate(program: Program) -> None:
    """Spares outlive their certificate, and carry a failover."""
    expiry = program.install(program.issue(_CERTIFICATE_LIFETIME)).expiry
    try:
        hold = program.hold_with_spares()
    except Violation as violation:
        # A slow start can outlast the certificate. A client that never keeps spares fails all attempts.
        raise Inconclusive(str(violation)) from violation
    spares = program.spares()
    time.sleep(max(0.0, expiry + LONGEST_PAUSE - time.time()))
    program.expect_same_spares(spares)
    expect_failover_without_dial(program, hold)


@spare_scenario()
def broken_certificate_file(program: Program) -> None:
    """The spares stay."""
    hold = program.hold_with_spares()
    spares = program.spares()
    pki.write(program.cluster.folder / f"{program.principal}.crt", b"no certificate\n")
    program.expect_dials_to_end()
    program.expect_same_spares(spares)
    program.finish(hold)


@spare_scenario()
def hanging_certificate_file(program: Program) -> None:
    """A holder keeps its lock while the files cannot be opened, as on a network file system whose server is gone."""
    hold = program.hold_with_spares(ttl=2 * DEFAULT_TTL)
    with open(program.cluster.folder / f"{program.principal}.crt", "rb+") as file:
        fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # Another process's open() sends it, and it is ignored by default.
        if not poll(lambda: takes_lease(file)):
            raise RuntimeError("the kernel grants no lease on the certificate")
        time.sleep(LONGEST_PAUSE + 2 * DEFAULT_TTL)  # The kernel ends a lease 45 s after an open().
    program.finish(hold)


@spare_scenario()
def certificate_renewed_after_refusal(program: Program) -> None:
    """The spares return without the long pause that follows a refusal."""
    hold = program.hold_with_spares()
    dials = [program.dials(node) for node in program.followers]
    program.cluster.revoke(program.certificate, program.followers)
    for node, before in zip(program.followers, dials):
        program.expect_dial(before, node)
    program.expect_connections([1, 0, 0])
    program.install(program.issue())
    program.expect_connections([1, 1, 1], 3 * LONGEST_PAUSE)
    program.finish(hold)


@spare_scenario(needs=["one-process"])
def certificate_renewed_while_relayed(program: Program) -> None:
    """A client without spares moves to a leader that accepts only its new certificate."""
    program.refuse_dials(program.leader, program.followers[1])
    hold = program.hold([program.cluster.endpoints[program.followers[0]]], ttl=DEFAULT_TTL)
    program.limit_descriptors(free=10)
    program.expect_dial(program.dials(program.leader), program.leader)
    relay = program.spares()[0]
    program.cluster.revoke(program.certificate, [program.leader])
    program.install(program.issue())
    program.allow_dials()
    program.expect("whether it is still relayed", lambda: relay <= program.spares()[0], False, 3 * LONGEST_PAUSE)
    program.release(hold)


@spare_scenario()
def revoked_certificate(program: Program) -> None:
    """The spares end, and no stream of dials follows."""
    hold = program.hold_with_spares()
    program.cluster.revoke(program.certificate, program.followers)  # The leader has no such list yet, so the session continues.
    program.expect_connections([1, 0, 0])
    program.expect_dials_to_end()
    program.expect_connections([1, 0, 0], 1)
    program.finish(hold)


# Hosts


@spare_scenario(own_cluster=True)
def rebooted_host(program: Program) -> None:
    """The client notices that its spare is dead, although it sends nothing on it, and replaces it."""
    hold = program.hold_with_spares()
    old = program.spares()[0]
    program.run.group.together(lambda: reboot(program.cluster, program.followers[0]))
    expect_new_spare(program, old)
    expect_failover_without_dial(program, hold)


@spare_scenario(own_cluster=True)
def failover_to_rebooted_host(program: Program) -> None:
    """A holder with default settings survives a failover in which all its spares turn out to be dead."""
    hold = program.hold_with_spares(ttl=0)
    hold.client.tolerated_outage = DEFAULT_TTL / 3
    program.run.group.together(lambda: [reboot(program.cluster, node) for node in program.followers])
    program.kill_leader()
    time.sleep(DEFAULT_TTL + 1)  # Only a session that was renewed after the fault lives for this long.
    program.release(hold)


@spare_scenario(own_cluster=True)
def restarted_node(program: Program) -> None:
    """It gets its spare back."""
    cluster, node = program.cluster, program.followers[0]
    hold = program.hold_with_spares()
    old, dials = program.spares()[0], program.dials(node)
    program.run.group.together(lambda: cluster.kill(node))
    program.expect_dial(dials, node)  # So the client has to try again.
    program.run.group.together(lambda: (cluster.revive(node), cluster.leader()))
    expect_new_spare(program, old)
    expect_failover_without_dial(program, hold)


@spare_scenario(own_cluster=True)
def all_nodes_stopped(program: Program) -> None:
    """A holder with default settings survives 3 s of stopped nodes on the connections that it has."""
    def pause() -> None:
        for number, wait in (signal.SIGSTOP, _PAUSE), (signal.SIGCONT, DEFAULT_TTL + 1):
            for node in NODES:
                program.cluster.nodes[node].send_signal(number)
            time.sleep(wait)

    hold = program.hold_with_spares(ttl=0)
    hold.client.tolerated_outage = _PAUSE + 2
    program.drop_dials(*NODES)
    program.run.group.together(pause)
    program.release(hold)


@spare_scenario(own_cluster=True)
def dials_while_all_nodes_are_stopped(program: Program) -> None:
    """A holder dials only a majority of them. In a crowd, more dials would take the CPU that the renewals need."""
    def send(number: int) -> float:
        sent_at = time.monotonic()
        for node in NODES:
            program.cluster.nodes[node].send_signal(number)
        return sent_at

    hold = program.hold_with_spares()
    hold.client.tolerated_outage = _PAUSE + 2
    program.run.group.together(lambda: None)  # The other adapters may need seconds to get here.
    before = program.dials()
    stopped_at = program.run.group.together(lambda: send(signal.SIGSTOP))
    dials = 0
    try:
        sample = program.dials()
        while time.monotonic() < stopped_at + _PAUSE:  # The third dial is due after 3.5 s, so a later sample does not count.
            dials, sample = sample - before, program.dials()
    finally:
        program.run.group.together(lambda: send(signal.SIGCONT))
    if dials > 2:
        raise Violation(Rule.WRONG_RESULT, f"{hold} has dialled {dials} times in a pause of {_PAUSE:g} s", OUTAGE_TOLERATED)
    program.release(hold)


@spare_scenario(own_cluster=True)
def failover_to_unreachable_member(program: Program) -> None:
    """Each of two holders with default settings reaches only one follower, so one of them needs its spare as a relay."""
    programs, holds = [program, program.another()], []
    for each, hidden, counts in zip(programs, program.followers, ([1, 0, 1], [1, 1, 0])):
        each.drop_dials(hidden)
        holds.append(each.hold(each.leader_only(), ttl=0))
        holds[-1].client.tolerated_outage = DEFAULT_TTL / 3
        each.expect_connections(counts)
    program.kill_leader()
    time.sleep(DEFAULT_TTL + 1)
    for each, hold in zip(programs, holds):
        each.release(hold)
