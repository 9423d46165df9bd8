"""The lock options mean the same in every client."""
import time

from runner.clients import Request
from runner.clusters import TunnelledNode, start_proxy
from runner.proxy import Proxy
from runner.scenario import SHORT_TTL, Run, scenario
from runner.verdicts import Rule, Violation, sleep_until

from .losses import expect_taken_over
from .relays import PrivateCluster, followers

_DURATION = 8  # of each option, in seconds
_SUCCESSOR_WAIT = 2 * _DURATION


def acquire_with(run: Run, option: str) -> Request:
    return run.client().acquire(run.new_lock(), options=[f"{option}={_DURATION * 1000}"])


def expect_blocked_for(seconds: float, hold: Request, successor: Request) -> None:
    """Counts from the request of the hold, so a slow machine can only make the time longer."""
    successor.expect_granted()
    elapsed = successor.started + successor.duration - hold.started
    if elapsed < 0.99 * seconds:
        raise Violation(Rule.EARLY, f"{hold} passed on after {elapsed:.1f} s instead of {seconds} s")


def expect_grace(run: Run, endpoint: str) -> None:
    """A connected holder outlasts its grace period. A disconnected one loses its lock long before the TTL."""
    proxy = start_proxy(run.scope, endpoint, 0)
    hold = run.client([proxy.address], ttl=600, grace=_DURATION).acquire(run.new_lock())
    time.sleep(_DURATION + 1)
    hold.expect_held()
    expect_grace_after_cut(run, proxy, endpoint, hold)


def expect_grace_after_cut(run: Run, proxy: Proxy, endpoint: str, hold: Request) -> None:
    proxy.cut()
    proxy.reconnect(endpoint)
    successor = run.rival().request(hold.lock, _SUCCESSOR_WAIT)
    expect_taken_over([hold], [successor])
    proxy.restore()
    hold.release(is_lost=True)
    successor.release()


@scenario(cluster=TunnelledNode, needs=["grace"])
def grace(run: Run) -> None:
    expect_grace(run, run.cluster.endpoints[0])


@scenario(cluster=PrivateCluster, own_cluster=True, needs=["grace"])
def grace_through_follower(run: Run) -> None:
    expect_grace(run, followers(run)[0])


@scenario(cluster=TunnelledNode, needs=["grace"])
def grace_after_attach(run: Run) -> None:
    """The client pings as soon as it has attached its session again. Otherwise only the TTL would free its lock."""
    proxy = run.proxy()
    client = run.client([proxy.address], ttl=600, grace=_DURATION)
    earlier = client.acquire(run.new_lock())
    proxy.reconnect(run.cluster.endpoints[0])
    hold = client.acquire(run.new_lock())
    earlier.release()
    expect_grace_after_cut(run, proxy, run.cluster.endpoints[0], hold)


@scenario(cluster=TunnelledNode)
def lock_delay(run: Run) -> None:
    """The name stays blocked after the holder's session has expired."""
    proxy = run.proxy()
    hold = run.client([proxy.address], SHORT_TTL).acquire(run.new_lock(), options=[f"lock-delay={_DURATION * 1000}"])
    proxy.cut()
    successor = run.rival().request(hold.lock)
    expect_blocked_for(SHORT_TTL + _DURATION, hold, successor)
    proxy.restore()
    hold.release(is_lost=True)
    successor.release()


@scenario(needs=["max-hold"])
def max_hold(run: Run) -> None:
    """The hold ends although its session lives, and the holder knows first."""
    hold = acquire_with(run, "max-hold")
    successor = run.rival().request(hold.lock, _SUCCESSOR_WAIT)
    sleep_until(hold.started + _DURATION / 4)
    if not hold.await_check(hold.send_check()) and time.monotonic() < hold.started + _DURATION / 2:
        raise Violation(Rule.FALSE_LOSS, f"{hold} was lost in the first half of its maximum hold time")
    expect_taken_over([hold], [successor])
    hold.release(is_lost=True)
    successor.release()


@scenario(needs=["at-least"])
def at_least(run: Run) -> None:
    """The name stays blocked after a release."""
    hold = acquire_with(run, "at-least")
    hold.release()
    successor = run.rival().request(hold.lock)
    expect_blocked_for(_DURATION, hold, successor)
    successor.release()
