"""A client works through any node that it can reach."""
import time
import unittest
from collections.abc import Callable, Sequence

from runner.clusters import Cluster, ProxiedCluster
from runner.scenario import TTL, Run, scenario
from runner.verdicts import Inconclusive, Rule, Violation


class PrivateCluster(ProxiedCluster):
    """Only nodes can reach the advertised addresses. Rivals use the addresses behind them."""

    def __init__(self, scope: unittest.TestCase) -> None:
        super().__init__(scope)
        for proxy in self.proxies.values():
            proxy.hide()

    def addresses(self, first: int = 0) -> list[str]:
        return Cluster.addresses(self, first)


def followers(run: Run) -> list[str]:
    return run.cluster.addresses(run.cluster.leader())[1:]


def expect_full_service(run: Run, endpoints: Sequence[str], fault: Callable[[], None]) -> None:
    """A hold and a place in a queue outlast the fault by a TTL. Grants, revocations and new clients still work."""
    client = run.client(endpoints)
    hold = client.acquire(run.new_lock())
    blocker = run.rival().acquire(run.new_lock())
    waiter = client.request(blocker.lock)
    session = run.await_queued(waiter)
    run.group.together(fault)
    time.sleep(TTL + 1)

    hold.expect_held()
    if run.await_queued(waiter) != session:
        raise Violation(Rule.GAVE_UP, f"{waiter} lost its place in the queue", TTL / 3)
    run.hand_over(blocker, [waiter])
    successors = run.queue_all(run.client(endpoints), [hold.lock])
    run.cluster.ask("unlock", hold.lock.names[0])
    hold.expect_lost()
    hold.release(is_lost=True)
    successors[0].expect_granted()
    successors[0].release()


@scenario(cluster=ProxiedCluster, own_cluster=True)
def hidden_leader(run: Run) -> None:
    """The network drops all packets between the clients and the leader. The nodes still reach each other."""
    assert isinstance(run.cluster, ProxiedCluster)
    leader = run.group.together(run.cluster.leader)
    expect_full_service(run, run.cluster.addresses(leader), run.cluster.proxies[leader].hide)
    if run.cluster.leader() != leader:
        raise Inconclusive("the hidden node did not stay the leader")


@scenario(cluster=PrivateCluster, own_cluster=True)
def load_balancer(run: Run) -> None:
    """The only endpoint is a TCP load balancer that uses all nodes in turn, from a follower on. The leader dies."""
    balancer = run.proxy()
    balancer.balance(*run.cluster.addresses((run.cluster.leader() + 1) % 3))
    expect_full_service(run, [balancer.address], lambda: run.cluster.kill(run.cluster.leader()))


@scenario(cluster=PrivateCluster, own_cluster=True)
def frozen_node_behind_balancer(run: Run) -> None:
    """The client's node freezes, and gets the next ten connections too. A client that waits for each one is too late."""
    victim = run.group.together(run.cluster.leader)
    frozen, *others = run.cluster.addresses(victim)
    balancer = run.proxy()
    balancer.balance(frozen)
    hold = run.client([balancer.address]).acquire(run.new_lock())
    balancer.balance(*[frozen] * 10, *others)
    run.group.together(lambda: run.cluster.freeze(victim))
    time.sleep(TTL + 1)

    hold.expect_held()
    balancer.balance(*others)
    run.hand_over(hold, run.queue_all(run.rival(), [hold.lock]))
