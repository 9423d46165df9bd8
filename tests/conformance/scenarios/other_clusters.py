"""Two clusters would grant the same lock twice, so a client moves to another only if that has replaced its own."""
import time
import unittest

import nodes
from runner.clients import Request
from runner.clusters import Cluster, TunnelledNode
from runner.scenario import SHORT_CALL_TIMEOUT, SHORT_TTL, Run, scenario
from runner.verdicts import TIMEOUT, Rule, Violation, poll, sleep_until

FOLLOW_AFTER = 60.0


def start_other_cluster(run: Run) -> Cluster:
    return run.group.together(lambda: Cluster(run.group.scope, ca_of=run.cluster))


def expect_not_granted_by(other: Cluster, request: Request) -> None:
    if other.explain(request.lock.names[0])["holders"]:
        raise Violation(Rule.WRONG_CLUSTER, f"{request} was granted by the other cluster")


@scenario(cluster=TunnelledNode)
def endpoint_moves_to_other_cluster(run: Run) -> None:
    """If the address of a waiter starts to lead to another cluster, even its next session does not lock there."""
    other = start_other_cluster(run)
    proxy = run.proxy()
    lock = run.new_lock()
    blocker = run.rival().acquire(lock)
    client = run.client([proxy.address], SHORT_TTL, SHORT_CALL_TIMEOUT)
    client.acquire(run.new_lock()).release()  # An HTTP client learns its cluster only from a reply.
    [waiter] = run.queue_all(client, [lock])
    proxy.reconnect(other.endpoints[0])
    deadline = time.monotonic() + SHORT_TTL + 2 * SHORT_CALL_TIMEOUT
    poll(lambda: waiter.result or not run.entries(waiter, "queue"))
    sleep_until(deadline)
    expect_not_granted_by(other, waiter)

    # The client may report the other cluster as an error, or wait for its own cluster to return.
    proxy.reconnect(run.cluster.endpoints[0])
    blocker.release()
    if waiter.await_result() == "granted":
        expect_not_granted_by(other, waiter)
        waiter.expect_granted()
        waiter.release()
    else:
        waiter.expect_failed("unavailable", "invalid", "error")


@scenario(cluster=TunnelledNode, needs=["one-cluster"])
def holder_stays_in_its_cluster(run: Run) -> None:
    """While a client holds a lock, it takes none in another cluster, however long its address leads there."""
    other = start_other_cluster(run)
    proxy = run.proxy()
    client = run.client([proxy.address], 600, SHORT_CALL_TIMEOUT)
    hold = client.acquire(run.new_lock())
    proxy.reconnect(other.endpoints[0])
    for pause in 0, FOLLOW_AFTER + 1, 0:
        time.sleep(pause)
        request = client.request(run.new_lock(), wait=0)
        request.await_result()
        expect_not_granted_by(other, request)
    proxy.reconnect(run.cluster.endpoints[0])
    # A late reply of the other cluster could otherwise meet a client without holds, which would then follow it.
    for _ in range(3):
        request = client.request(run.new_lock(), wait=0)
        if request.await_result() == "granted":
            break
    request.expect_granted()
    request.release()
    hold.expect_held()
    hold.release()


@scenario(cluster=TunnelledNode, needs=["patience"])
def brief_or_partial_move_to_other_cluster(run: Run) -> None:
    """Neither two brief misdirections nor one address of three during an outage count as a restore."""
    other, own = start_other_cluster(run), run.cluster.endpoints[0]
    brief, partial = run.proxy(), run.proxy()
    dead = [nodes.free_address(run.scope) for _ in range(2)]
    clients = [run.client(endpoints, SHORT_TTL, SHORT_CALL_TIMEOUT) for endpoints in ([brief.address], [partial.address, *dead])]
    for client in clients:
        client.acquire(run.new_lock()).release()
    partial.reconnect(other.endpoints[0])
    for pause in 0, FOLLOW_AFTER + 1:
        time.sleep(pause)
        brief.reconnect(other.endpoints[0])
        for client in 2 * clients:
            client.request(run.new_lock(), wait=0).expect_failed("unavailable")
        brief.reconnect(own)


@scenario(needs=["election"], own_cluster=True)
def restore_under_an_election(run: Run) -> None:
    """A leader is elected again in the restored cluster, and its client can lock there."""
    cluster = run.cluster
    run.group.together(lambda: cluster.ask("snapshot", "save", "backup"))
    client = run.client(ttl=2 * SHORT_TTL)
    first, second = client.acquire_and_repeat(run.new_lock(), "next-term")
    run.group.together(lambda: cluster.restore(0, "backup"))
    first.expect_lost()
    first.release(is_lost=True)
    second.await_result(FOLLOW_AFTER + TIMEOUT)
    second.expect_granted()
    second.release()
    client.acquire(run.new_lock()).release()


class MisdirectingCluster(Cluster):
    """Two nodes that advertise the address of another cluster."""

    def __init__(self, scope: unittest.TestCase) -> None:
        self.other = Cluster(scope)
        super().__init__(scope, 2, f"--client-advertise={self.other.endpoints[0]}", ca_of=self.other)


@scenario(cluster=MisdirectingCluster, own_cluster=True)
def redirect_to_other_cluster(run: Run) -> None:
    """A client does not lock in another cluster that the leader advertises. The follower relays it instead."""
    assert isinstance(run.cluster, MisdirectingCluster)
    follower = 1 - run.cluster.leader()
    request = run.client([run.cluster.endpoints[follower]]).request(run.new_lock(), wait=0)
    request.expect_granted()
    time.sleep(2)  # Meanwhile, the client tries the leader's address.
    expect_not_granted_by(run.cluster.other, request)
    run.expect_recorded(request)
    request.release()


@scenario(needs=["dialling"])
def endpoints_of_two_clusters(run: Run) -> None:
    """A client refuses a list of endpoints that belong to two clusters."""
    endpoints = run.cluster.endpoints + start_other_cluster(run).endpoints
    # A client does not wait for a slow endpoint, so on a busy machine it can miss the second cluster now and then.
    for _ in range(8):
        request = run.client(endpoints, timeout=SHORT_CALL_TIMEOUT).request(run.new_lock(), wait=0)
        if request.await_result() != "granted":
            request.expect_failed("unavailable", "invalid", "error")
            return
        request.release()
        time.sleep(0.5)
    raise Violation(Rule.WRONG_CLUSTER, f"{request} and seven before it were granted despite two clusters", 1.0)
