"""With TLS and default settings, a client connects to all nodes in advance, so that a failover needs no handshake."""
import functools
import time
import unittest
from collections.abc import Callable

import nodes
from runner import api_ports
from runner.clients import Request
from runner.clusters import Cluster, HiddenCluster, start_balancer, start_proxy
from runner.episodes import DEFAULT_TTL
from runner.scenario import Run, scenario
from runner.verdicts import Rule, Violation, poll

_HOLDERS = 20  # of each adapter; their 40 spares are within the limit of one process
_HANDSHAKES_MAX = 2
_BALANCER_PAUSE = 6.0  # The first dial for a spare has begun by then.
_SESSION_AGE_MIN = 3.0  # A younger session may have its spares, but not yet know the members.
_OUTAGE_TOLERATED = 1.0  # An election takes less. If a stalled node does not answer a spare, the client dials again.


class MutualTlsCluster(Cluster):
    """Three nodes that require client certificates."""

    has_tls = True

    def __init__(self, scope: unittest.TestCase) -> None:
        super().__init__(scope, 3, "--client-certificates=required")
        self._http_tls = self.tls("admin")


def count_handshakes(cluster: Cluster, holders: int, harm: Callable[[Cluster, int], None]) -> tuple[int, str]:
    """Disables the leader. Returns the handshakes that the other nodes complete within a TTL, and a report.

    The nodes have connected to each other before, and they do not count the port from which the runner reads.
    """
    def followers() -> set[int]:
        return {0, 1, 2} - {cluster.leader()}

    def read(metric: str, among: set[int]) -> list[int]:
        return [int(cluster.metric(node, metric)) for node in among]

    time.sleep(_SESSION_AGE_MIN)
    poll(lambda: min(read("spare_connections", followers())) >= holders)
    survivors = followers()
    spares, before = read("spare_connections", survivors), sum(read("tls_handshakes_total", survivors))
    harm(cluster, *{0, 1, 2} - survivors)
    cluster.leader()
    time.sleep(DEFAULT_TTL + 1)  # Only a session that was renewed after the fault lives for this long.
    handshakes = sum(read("tls_handshakes_total", survivors)) - before
    return handshakes, f"the failover of {holders} holders took {handshakes} handshakes; the followers had {spares} spares"


def fail_over(run: Run, harm: Callable[[Cluster, int], None], endpoint_count: int) -> None:
    """The nodes count the handshakes of all adapters together. To find the cause of a failure, run each adapter alone."""
    all_holds: list[Request] = run.group.together(list)
    holds = [run.client(run.cluster.addresses(number % 3)[:endpoint_count], ttl=0, timeout=0).acquire(run.new_lock())
             for number in range(_HOLDERS)]
    all_holds += holds
    handshakes, report = run.group.together(lambda: count_handshakes(run.cluster, len(all_holds), harm))
    for hold in holds:
        hold.expect_held()
        run.expect_recorded(hold)
    # About a third of the holders reach the leader through a balancer. If a follower still names that leader, they take its
    # relay at once, and later replace that spare (rule 5 of "Finding the cluster" in docs/reference/protocol.md).
    if handshakes > (len(all_holds) // 2 if run.has_balancer else _HANDSHAKES_MAX):
        raise Violation(Rule.WRONG_RESULT, report, _OUTAGE_TOLERATED)
    for hold in holds:
        hold.release()


for fault, harm in (("killed", Cluster.kill), ("frozen", Cluster.freeze)):
    for form, endpoint_count in (("all_endpoints", 3), ("one_endpoint", 1)):
        scenario(f"spares_{fault}_leader_{form}", needs=["tls", "native"], cluster=MutualTlsCluster, own_cluster=True,
                 own_process=True)(functools.partial(fail_over, harm=harm, endpoint_count=endpoint_count))


class HiddenTlsCluster(HiddenCluster):
    has_tls = True


def survive_killed_leader(run: Run, hold: Request) -> None:
    run.group.together(lambda: run.cluster.kill(run.cluster.leader()))
    time.sleep(DEFAULT_TTL + 1)
    hold.expect_held()
    run.expect_recorded(hold)
    hold.release()
    run.expect_gone(hold)


@scenario(needs=["tls", "native"], cluster=HiddenTlsCluster, own_cluster=True, own_process=True)
def spare_through_balancer(run: Run) -> None:
    """A holder at the leader gets a spare at a follower, which carries a failover in which no dial succeeds."""
    leader = run.group.together(run.cluster.leader)
    follower = (leader + 1) % 3
    balancer = start_proxy(run.scope, run.cluster.endpoints[leader], 0)
    all_holds: list[Request] = run.group.together(list)
    hold = run.client([balancer.address], ttl=0, timeout=0).acquire(run.new_lock())
    all_holds.append(hold)
    balancer.balance(run.cluster.endpoints[follower])
    if not run.group.together(lambda: poll(lambda: run.cluster.metric(follower, "spare_connections") >= len(all_holds))):
        raise Violation(Rule.WRONG_RESULT, f"not all of {len(all_holds)} holders have a spare", _OUTAGE_TOLERATED)
    nowhere = nodes.free_address(run.scope)
    api_ports.reserve(run.scope, nowhere)
    balancer.balance(nowhere)
    survive_killed_leader(run, hold)


@scenario(needs=["tls", "native"], cluster=HiddenTlsCluster, own_cluster=True, own_process=True)
def full_balancer(run: Run) -> None:
    """A holder for whose spare HAProxy has no room keeps its lock, also when its node is killed."""
    endpoints = run.cluster.addresses(run.group.together(run.cluster.leader))
    hold = run.client([start_balancer(run.scope, endpoints, maxconn=1)], ttl=0, timeout=0).acquire(run.new_lock())
    time.sleep(_BALANCER_PAUSE)
    survive_killed_leader(run, hold)
