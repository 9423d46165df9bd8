"""Spare connections cost few handshakes, and harm neither their process nor its calls. spares_test.py runs these scenarios."""
import contextlib
import socket
import threading
import time
import unittest
from collections.abc import Callable, Sequence

from lockd import lock_pb2 as pb
from lockd.core import wire
from runner.clients import Request
from runner.programs import HOSTS, LONGEST_PAUSE, NODES, OUTAGE_TOLERATED, AddressedCluster, Program, spare_scenario
from runner.scenario import TTL
from runner.verdicts import TIMEOUT, Rule, Violation

_SPARES_MAX = 64  # of one process
_SPARE_DELAY_MAX = 3.0  # A client dials the spares that it wants within 2 s.
_DIAL_STEP = 0.25  # After this time without a reply, a search may dial again.
_EXIT_TIME_MAX = 1.0  # less than any timeout of a dial
_QUOTA = 3
_FEATURE_SPARE = 64


class QuotaCluster(AddressedCluster):
    """Limits the connections of each principal `limited-*`."""

    def __init__(self, scope: unittest.TestCase) -> None:
        super().__init__(scope, "--hello-timeout=10m")
        (self.folder / "policy.toml").write_text(
            'rule = [{who = ["admin", "limited-*"], may = ["lock", "read", "policy"], names = [""]}]\n'
            f'quota = [{{who = ["limited-*"], connections = {_QUOTA}}}]\n')
        self.ask("policy", "set", "policy.toml")
        self.leader()


def small_nodes(scope: unittest.TestCase) -> AddressedCluster:
    return AddressedCluster(scope, "--client-connections-max=24", "--hello-timeout=10m")


def connect(program: Program, node: int) -> socket.socket:
    """Returns a connection of the runner, which lasts until the end of the scenario."""
    return program.run.group.scope.enterContext(socket.create_connection((HOSTS[node], program.cluster.port(node)), TIMEOUT))


def keep_full(program: Program, node: int) -> None:
    """Uses up the node's sockets until the end of the scenario. Further connections take any room that a dial has left."""
    def trickle() -> None:
        with contextlib.ExitStack() as connections:
            while not stopped.wait(0.5):
                connections.enter_context(socket.create_connection((HOSTS[node], program.cluster.port(node)), TIMEOUT))

    for _ in range(150):
        connect(program, node)
    stopped, thread = threading.Event(), threading.Thread(target=trickle)
    thread.start()
    program.run.group.scope.addCleanup(thread.join)
    program.run.group.scope.addCleanup(stopped.set)


def cycle(hold: Request) -> Request:
    """Releases the lock, and acquires it again."""
    hold.release()
    return hold.client.acquire(hold.lock)


def keep_cycling(holds: Sequence[Request], seconds: float) -> list[Request]:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        time.sleep(1)
        holds = [cycle(hold) for hold in holds]
    return list(holds)


def expect_prompt_exit(program: Program, hold: Callable[[Program], Request], closes: bool) -> None:
    """Times a release, an optional close, and the exit. A loaded machine can delay any process, so the best attempt counts."""
    times: list[float] = []
    while len(times) < 6:
        attempt = program.another()
        held = hold(attempt)
        started = time.monotonic()
        held.release()
        if closes:
            held.client.close()
        attempt.exit()
        times.append(round(time.monotonic() - started, 1))
        if times[-1] < _EXIT_TIME_MAX:
            return
    raise Violation(Rule.LATE, f"{program.adapter.name} needed {times} s to exit", OUTAGE_TOLERATED)


# Limits of the process


@spare_scenario(needs=["one-process"], own_cluster=True)
def lack_of_descriptors(program: Program) -> None:
    """The process has descriptors for its clients, but not for their spares. It gives those up, and no call fails."""
    program.refuse_dials(*program.followers)
    holds = [program.hold(program.leader_only()) for _ in range(8)]
    program.limit_descriptors(free=10)
    program.allow_dials()
    holds = keep_cycling(holds, LONGEST_PAUSE)
    if "descriptor-limit" not in program.adapter.unsupported:
        program.expect_connections([len(holds), 0, 0], _SPARE_DELAY_MAX)
        program.release(program.hold(program.leader_only()))
        program.expect_empty_log()
    program.kill_leader()  # The dials of the searches may use up the descriptors too, which a client may log.
    for hold in holds:
        program.release(cycle(hold))


@spare_scenario(needs=["one-process"])
def limit_of_the_process(program: Program) -> None:
    """A process keeps 64 spares. Holders take them from waiters, which get them back when the holders close."""
    share, latecomers = _SPARES_MAX // 2, 4

    def expect_full_share(clients: int) -> list[set[int]]:
        program.expect_connections([clients, share, share])
        time.sleep(_SPARE_DELAY_MAX)
        program.expect_connections([clients, share, share])
        return program.spares()

    # With only the leader as an endpoint, every connection to a follower is a spare.
    blocker = program.another().client().acquire(program.run.new_lock())
    for _ in range(share):
        program.run.await_queued(program.client(program.leader_only(), TTL).request(blocker.lock))
    of_waiters = expect_full_share(share)

    holds = [program.hold(program.leader_only()) for _ in range(latecomers)]
    program.expect("whether the holders have spares",
                   lambda: all(len(now - old) >= latecomers for now, old in zip(program.spares(), of_waiters)), True)
    expect_full_share(share + latecomers)

    for hold in holds:
        hold.release()
        hold.client.close()
    expect_full_share(share)


# Limits of the nodes


@spare_scenario(cluster=small_nodes, own_cluster=True)
def full_node(program: Program) -> None:
    """A node that runs out of sockets closes the spare. No stream of dials follows."""
    hold = program.hold_with_spares()
    program.run.group.together(lambda: keep_full(program, program.followers[0]))
    program.expect_connections([1, 0, 1])
    program.expect_dials_to_end()
    program.finish(cycle(hold))


@spare_scenario(cluster=QuotaCluster)
def full_quota(program: Program) -> None:
    """A node declines the spare, because the principal has its quota of them there. No stream of dials follows."""
    program.use_principal("limited")
    full = program.followers[0]
    hello = pb.ClientHello(magic=wire.MAGIC, version_min=1, version_max=1, features=wire.FEATURE_POLL | _FEATURE_SPARE)
    for _ in range(_QUOTA):
        spare = program.cluster.tls(program.principal).wrap_socket(connect(program, full), server_hostname=HOSTS[full])
        program.run.scope.enterContext(spare).sendall(wire.frame(wire.HELLO, 0, hello.SerializeToString()))
        spare.recv(1)
    hold = program.hold(program.leader_only())
    program.expect_dial(0, full)
    program.expect_connections([1, 0, 1])
    program.expect_dials_to_end()
    program.expect_connections([1, 0, 1], 1)
    program.finish(cycle(hold))


# Firewalls


@spare_scenario()
def member_refuses_tcp(program: Program) -> None:
    """The client dials it less and less often."""
    refusing = program.followers[0]
    program.refuse_dials(refusing)
    hold = program.hold()
    program.expect_connections([1, 0, 1])
    time.sleep(10)
    before, started = program.dials(refusing), time.monotonic()
    time.sleep(10)
    dials, seconds = program.dials(refusing) - before, time.monotonic() - started
    if dials > 1 + seconds / 3:  # By now, each pause lasts at least 5 s, less the time that the search took.
        raise Violation(Rule.WRONG_RESULT, f"{hold} made {dials} refused dials in {seconds:.0f} s", OUTAGE_TOLERATED)
    program.finish(cycle(hold))


@spare_scenario()
def member_drops_tcp(program: Program) -> None:
    """No call fails while dials time out, and a dial in progress does not delay the exit."""
    hidden = program.followers[0]

    def hold_while_dialling(attempt: Program) -> Request:
        attempt.drop_dials(hidden)
        hold = attempt.hold(attempt.leader_only())
        attempt.expect("whether a dial is in progress", lambda: bool(attempt.ports("SYN-SENT")[1]), True)
        return hold

    program.drop_dials(hidden)
    steady = program.hold()
    program.expect_connections([1, 0, 1])
    program.finish(steady, *keep_cycling([program.hold(program.leader_only())], 10))
    for closes in True, False:
        expect_prompt_exit(program, hold_while_dialling, closes)


# Handshakes


@spare_scenario()
def one_spare_at_each_follower(program: Program) -> None:
    """A holder has one connection to each node, whatever its endpoints are, until it closes."""
    cluster = program.cluster
    forms = (cluster.endpoints, program.leader_only(), [cluster.endpoints[program.followers[0]]],
             [f"localhost:{cluster.port(node)}" for node in NODES])
    holds = []
    for endpoints in forms:
        holds.append(program.hold(endpoints))
        program.expect_connections([len(holds)] * 3)
    program.expect_dials_to_end()
    program.expect_connections([len(holds)] * 3, 1)
    while holds:
        hold = holds.pop()
        hold.release()
        hold.client.close()
        program.expect_connections([len(holds)] * 3, _SPARE_DELAY_MAX)
    program.finish()


@spare_scenario()
def probes_become_spares(program: Program) -> None:
    """A holder with all endpoints dials each node once. A slow machine can cause a further dial, so the best attempt counts."""
    counts = []
    while len(counts) < 6:
        before = program.dials()
        hold = program.hold()
        time.sleep(_SPARE_DELAY_MAX)
        program.expect_connections([1, 1, 1])
        counts.append(program.dials() - before)
        hold.release()
        hold.client.close()
        if counts[-1] == len(NODES):
            return program.finish()
    raise Violation(Rule.WRONG_RESULT, f"the holders of {program.adapter.name} made {counts} dials", OUTAGE_TOLERATED)


@spare_scenario()
def short_lived_clients(program: Program) -> None:
    """A program with a new client for each request dials each endpoint once for each, leaves nothing open, and exits at once."""
    def is_within_limit(endpoints: Sequence[str]) -> bool:
        before, started = program.dials(), time.monotonic()
        hold = program.hold(endpoints)
        hold.release()
        hold.client.close()
        seconds, dials = time.monotonic() - started, program.dials() - before
        if dials > len(endpoints) and seconds < _DIAL_STEP:
            raise Violation(Rule.WRONG_RESULT, f"{hold} made {dials} dials to {len(endpoints)} endpoints in {seconds:.2f} s")
        return dials <= len(endpoints)

    for endpoints in program.leader_only(), program.cluster.endpoints:
        good = 0
        for _ in range(30):  # A slow machine can cause further dials.
            if (good := good + is_within_limit(endpoints)) == 6:
                break
        else:
            raise Violation(Rule.WRONG_RESULT, f"only {good} of 30 clients of {program.adapter.name} dialled each endpoint "
                                               "at most once", OUTAGE_TOLERATED)
    dials = program.dials()
    time.sleep(_SPARE_DELAY_MAX)
    program.expect("dials", program.dials, dials, 0)
    program.expect_connections([0, 0, 0], 0)
    program.finish()
    expect_prompt_exit(program, Program.hold, closes=True)
