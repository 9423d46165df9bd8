"""No lock stays with a caller that is gone. The TTLs are so long that no expiry can pass for that."""
import time

from runner.clients import Request
from runner.clusters import TunnelledNode
from runner.scenario import SHORT_CALL_TIMEOUT, SHORT_TTL, Run, scenario
from runner.verdicts import TIMEOUT, Rule, Violation, poll

_LONG_TTL = 600
_GRACE = 8


@scenario(own_process=True)
def killed_waiter(run: Run) -> None:
    """The lock goes to the next waiter, and a dead one reserves no names."""
    lock = run.new_lock("several")
    blocker = run.rival().acquire(lock.blocker())
    [waiter] = run.queue_all(run.client(ttl=_LONG_TTL), [lock])
    successors = run.queue_all(run.rival(), [lock])
    run.clients.remove(waiter.client)
    run.subject.kill()
    if not poll(lambda: all(entry.get("is_absent") for entry in run.entries(waiter, "queue"))):
        raise Violation(Rule.LEFTOVER, f"{waiter} still competes {TIMEOUT} s after its death", TIMEOUT / 4)
    run.hand_over(blocker, successors)


@scenario(cluster=TunnelledNode, needs=["at-least"])
def late_request(run: Run) -> None:
    """The network delivers a try long after it has failed. It must not delay the name."""
    proxy = run.proxy()
    client = run.client([proxy.address], SHORT_TTL, SHORT_CALL_TIMEOUT)
    client.acquire(run.new_lock()).release()  # The connection is now open.
    proxy.cut()
    request = client.request(run.new_lock(), wait=0, options=[f"at-least={_LONG_TTL * 1000}"])
    request.expect_failed("unavailable", "timeout")
    time.sleep(SHORT_TTL + 4)  # The client's attempts to undo the request end too.
    void = run.proxy()
    void.cut()
    proxy.balance(void.address)  # A real network delivers nothing of a connection that never came about.
    proxy.restore()
    time.sleep(2)
    proxy.reconnect(run.cluster.endpoints[0])
    run.expect_gone(request)
    run.rival().acquire(request.lock, wait=SHORT_TTL).release()


def expect_blocked(run: Run, hold: Request, reason: str) -> None:
    attempt = run.rival().request(hold.lock, wait=0)
    if attempt.await_result() == "granted":
        raise Violation(Rule.EARLY, f"{hold} has passed on although {reason}")
    attempt.expect_failed("timeout")


@scenario(needs=["grace", "recovery"], own_cluster=True)
def lost_session_is_given_back(run: Run) -> None:
    """A lost session expires as soon as the program has dropped its last hold, and not before.

    The grace period ends the sessions for their clients. A node that has crashed sees no connection close, so it would
    keep them for the TTL.
    """
    busy, idle = (run.client(ttl=_LONG_TTL, grace=_GRACE) for _ in range(2))
    delayed = busy.acquire(run.new_lock(), options=[f"lock-delay={_LONG_TTL * 1000}"])
    last, only = busy.acquire(run.new_lock()), idle.acquire(run.new_lock())
    run.group.together(lambda: run.cluster.kill(0))
    for hold in delayed, last, only:
        hold.expect_lost()
    for hold in delayed, only:
        hold.release(is_lost=True)
    run.group.together(lambda: run.cluster.revive(0))
    run.group.together(run.cluster.leader)

    # A client that works in the background connects although it has no other request.
    (idle if "background" in run.subject.unsupported else run.rival()).acquire(only.lock).release()
    bystander = busy.acquire(run.new_lock())
    time.sleep(1)  # A client may give a session back on another connection.
    expect_blocked(run, last, "its guard is still running")
    last.release(is_lost=True)
    busy.acquire(last.lock).release()
    expect_blocked(run, delayed, "it has a lock-delay")
    bystander.release()
