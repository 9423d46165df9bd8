"""A client waits for a node that is only slow, and adds no work for it."""
import time

from runner.clusters import TunnelledTlsNode
from runner.scenario import TTL, Run, scenario
from runner.verdicts import Rule, Violation

_DELAY = 3.0
_FIRST_MESSAGE, _END_OF_HANDSHAKE = 0, 1


@scenario(cluster=TunnelledTlsNode, needs=["tls", "dialling"])
def late_accept(run: Run) -> None:
    """The node reads each new connection late."""
    proxy = run.proxy()
    proxy.pause(_FIRST_MESSAGE, _DELAY)
    run.client([proxy.address]).acquire(run.new_lock()).release()


@scenario(cluster=TunnelledTlsNode, needs=["tls", "native"])
def slow_handshake(run: Run) -> None:
    """A new client awaits a handshake that the node has begun to answer. On a busy machine, a few more may start before."""
    proxy = run.proxy()
    proxy.pause(_END_OF_HANDSHAKE, _DELAY)
    hold = run.client([proxy.address]).acquire(run.new_lock())
    if (dials := proxy.accepted()) > 3:
        raise Violation(Rule.WRONG_RESULT, f"{hold} took {dials} connections", 0.5)
    hold.release()


@scenario(cluster=TunnelledTlsNode, needs=["tls", "native"])
def frozen_handshake_behind_balancer(run: Run) -> None:
    """The next six connections of a holder stop in the middle of their handshake. Awaiting each would take too long."""
    balancer, frozen, node = run.proxy(), run.proxy(), run.cluster.endpoints[0]
    frozen.pause(_END_OF_HANDSHAKE, TTL)
    hold = run.client([balancer.address]).acquire(run.new_lock())
    balancer.reconnect(*[frozen.address] * 6, *[node] * 20)
    time.sleep(TTL + 1)
    hold.expect_held()
    hold.release()
