"""Holders keep their locks and waiters keep their places while a majority of the nodes is reachable."""
import time
import unittest
from collections.abc import Callable, Sequence

from runner.clusters import Cluster, DistantCluster, TunnelledNode
from runner.scenario import TTL, Run, scenario
from runner.verdicts import Rule, Violation, sleep_until

_DISTANT_FAILOVER_TTL = 10.0  # the default of all clients


def three_nodes(scope: unittest.TestCase) -> Cluster:
    return Cluster(scope, 3)


def survive(run: Run, endpoints: Sequence[str], fault: Callable[[], None], keeps_places: bool = True,
            ttl: float = TTL) -> None:
    """The subject holds and waits for every kind of lock from before the fault until a whole TTL after it."""
    client = run.client(endpoints, ttl=ttl)
    holds = run.hold_all(client, run.new_locks())
    wanted = run.new_locks()
    blocker = run.block_all(wanted)
    waiters = run.queue_all(client, wanted)
    sessions = [run.await_queued(waiter) for waiter in waiters]

    fault()
    # Only a session that was renewed after the fault lives for this long.
    deadline = time.monotonic() + ttl + 1
    run.client(endpoints).acquire(run.new_lock(), wait=0).release()
    for hold in holds:
        hold.expect_held()
    sleep_until(deadline)

    for hold in holds:
        hold.expect_held()
        run.expect_recorded(hold)
    for waiter, session in zip(waiters, sessions):
        if run.await_queued(waiter) != session and keeps_places:
            raise Violation(Rule.GAVE_UP, f"{waiter} lost its place in the queue", TTL / 3)
    run.hand_over(blocker, waiters)
    for hold in holds:
        hold.release()
    for request in holds + waiters:
        run.expect_gone(request)


def survive_node_fault(run: Run, harm: Callable[[int], None], victim_is_leader: bool = True) -> None:
    """Permanently disables one node, which is the first endpoint of the subject."""
    def choose() -> int:
        return (run.cluster.leader() + (0 if victim_is_leader else 1)) % 3

    def fault() -> None:
        leader = run.cluster.leader()
        # The leader can have changed on a busy machine. The role of the victim matters more than its position.
        harm(victim if (victim == leader) == victim_is_leader else choose())
        run.cluster.leader()

    victim = run.group.together(choose)
    survive(run, run.cluster.addresses(victim), lambda: run.group.together(fault))


@scenario(cluster=DistantCluster, own_cluster=True)
def distant_cluster(run: Run) -> None:
    """Clients follow redirects, lock, wait and renew their sessions at a round trip of 300 ms."""
    survive(run, run.cluster.addresses((run.cluster.leader() + 1) % 3), lambda: None)


@scenario(cluster=DistantCluster, own_cluster=True)
def distant_failover(run: Run) -> None:
    """A holder and a waiter find the next leader at that distance, where every attempt to connect takes 0.9 s."""
    lock = run.new_lock()
    hold = run.client(ttl=_DISTANT_FAILOVER_TTL).acquire(lock)
    waiters = run.queue_all(run.client(ttl=_DISTANT_FAILOVER_TTL), [lock])
    run.group.together(lambda: run.cluster.kill(run.cluster.leader()))
    time.sleep(_DISTANT_FAILOVER_TTL + 1)
    hold.expect_held()
    run.hand_over(hold, waiters)


@scenario(cluster=three_nodes, own_cluster=True)
def killed_leader(run: Run) -> None:
    survive_node_fault(run, run.cluster.kill)


@scenario(cluster=three_nodes, own_cluster=True)
def frozen_leader(run: Run) -> None:
    survive_node_fault(run, run.cluster.freeze)


@scenario(cluster=three_nodes, own_cluster=True)
def frozen_follower(run: Run) -> None:
    survive_node_fault(run, run.cluster.freeze, victim_is_leader=False)


@scenario(cluster=three_nodes, own_cluster=True)
def rolling_restart(run: Run) -> None:
    def restart_all() -> None:
        remaining = {0, 1, 2}
        while remaining:
            leader = run.cluster.leader()
            node = leader if leader in remaining else min(remaining)
            remaining.remove(node)
            run.cluster.restart(node)
        run.cluster.leader()

    survive(run, run.cluster.addresses(), lambda: run.group.together(restart_all))


@scenario(needs=["native"], cluster=three_nodes, own_cluster=True)
def no_leader(run: Run) -> None:
    """A holder keeps its connection to the only node that is up."""
    survivor = run.group.together(run.cluster.leader)

    def for_other_nodes(action: Callable[[int], None]) -> None:
        run.group.together(lambda: list(map(action, {0, 1, 2} - {survivor})))

    proxy = run.proxy()
    proxy.balance(run.cluster.endpoints[survivor])
    hold = run.client([proxy.address], ttl=4 * TTL).acquire(run.new_lock())
    for_other_nodes(run.cluster.kill)
    time.sleep(5)  # The proxy could be a balancer, so a client tries it several times at first.
    before = proxy.accepted()
    time.sleep(8)
    dials = proxy.accepted() - before
    for_other_nodes(run.cluster.revive)
    if dials > 12:  # The rule makes about 3, and a dial in each round 32.
        raise Violation(Rule.WRONG_RESULT, f"{hold} made {dials} connections in 8 s to a node without a leader")
    run.group.together(run.cluster.leader)
    hold.expect_held()
    run.hand_over(hold, run.queue_all(run.rival(), [hold.lock]))


@scenario(cluster=TunnelledNode)
def short_outage(run: Run) -> None:
    """A broken connection and two seconds of silence are no reason to report a loss."""
    proxy = run.proxy()

    def interrupt() -> None:
        proxy.cut()
        proxy.reconnect(run.cluster.endpoints[0])
        time.sleep(2)
        proxy.restore()

    # The HTTP API withdraws a waiter whose connection closes, so that waiter has to queue again.
    # The silence comes on top of a stall of the machine, and only a third of the TTL counts for both.
    survive(run, [proxy.address], interrupt, keeps_places=not run.subject.speaks_http, ttl=TTL + 3 * 2)
