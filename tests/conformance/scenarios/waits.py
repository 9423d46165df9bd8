"""A wait lasts until its own limit, and leaves nothing behind if it ends without the lock."""
import time

from runner.clients import Request
from runner.clusters import TunnelledNode
from runner.locks import Lock
from runner.scenario import SHORT_CALL_TIMEOUT, SHORT_TTL, Run, scenario
from runner.verdicts import Inconclusive, Rule, Violation, poll, sleep_until

_LATENESS_MAX = 5.0


def expect_timeout(request: Request, wait: float) -> None:
    request.expect_failed("timeout")
    if request.duration < 0.99 * wait - 0.01:  # Clock rates may differ, and times are rounded to milliseconds.
        raise Violation(Rule.GAVE_UP, f"{request} timed out after {request.duration:.2f} s instead of {wait} s")


def await_expiry(run: Run, request: Request) -> None:
    """Waits until the cluster has dropped a request whose client is unreachable."""
    if not poll(lambda: not run.entries(request, "queue") and not run.entries(request, "holders")):
        raise RuntimeError(f"the session of {request} did not expire")


def finish_race(run: Run, request: Request, *reasons: str) -> None:
    """The caller either gets the lock or an error. After an error, the client must return the grant by itself."""
    if request.await_result() == "granted":
        request.expect_granted()
        request.release()
    else:
        request.expect_failed(*reasons)
    run.expect_gone(request)


@scenario(cluster=TunnelledNode)
def waiter_outlives_session(run: Run) -> None:
    """Waiters queue again after an outage that is longer than their session and than the client's call timeout."""
    proxy = run.proxy()
    client = run.client([proxy.address], SHORT_TTL, SHORT_CALL_TIMEOUT)
    locks = run.new_locks()
    blocker = run.block_all(locks)
    waiters = run.queue_all(client, locks[::2]) + run.queue_all(client, locks[1::2], wait=600)
    proxy.cut()
    if run.subject.speaks_http:  # The node keeps an HTTP waiter alive until its connection closes.
        proxy.reconnect(run.cluster.endpoints[0])
    deadline = time.monotonic() + SHORT_TTL + 2 * SHORT_CALL_TIMEOUT
    for waiter in waiters:
        await_expiry(run, waiter)
    sleep_until(deadline)
    proxy.restore()
    for waiter in waiters:
        run.await_queued(waiter)
    run.hand_over(blocker, waiters)


@scenario(needs=["requeue"])
def waiter_keeps_its_limit(run: Run) -> None:
    """A new session neither ends the wait nor restarts its limit."""
    wait = 3 * _LATENESS_MAX
    lock = run.new_lock()
    blocker = run.rival().acquire(lock)
    waiter = run.client().request(lock, wait)
    session = run.await_queued(waiter)
    queued = time.monotonic()  # The client has started its limit by now, however long it took to start.
    sleep_until(queued + wait / 2)
    ending = run.cluster.lockctl("session", "end", "--now", session)
    if ending.returncode != 0 or time.monotonic() > waiter.started + wait:
        raise Inconclusive("the wait was over before its session could be ended")
    expect_timeout(waiter, wait)
    lateness = waiter.started + waiter.duration - (queued + wait)
    if lateness > _LATENESS_MAX:
        raise Violation(Rule.LATE, f"{waiter} timed out {lateness:.1f} s after its limit of {wait} s", lateness / 4)
    run.expect_gone(waiter)
    blocker.release()


@scenario(own_process=True)
def paused_waiter(run: Run) -> None:
    """A grant that expired while the process was paused does not start the guarded code. The wait continues."""
    lock = run.new_lock()
    rival = run.rival()
    blocker = rival.acquire(lock)
    [waiter] = run.queue_all(run.client(ttl=SHORT_TTL), [lock])
    run.subject.pause()
    blocker.release()
    successor = rival.acquire(lock)
    run.subject.resume()
    run.await_queued(waiter)
    run.hand_over(successor, [waiter])


@scenario(cluster=TunnelledNode)
def failures_differ(run: Run) -> None:
    """A try shows whether the lock is busy, the request is invalid, or the cluster is unreachable."""
    lock = run.new_lock()
    blocker = run.rival().acquire(lock)
    client = run.client()
    client.request(lock, wait=0).expect_failed("timeout")
    client.request(Lock((run.new_prefix().ljust(2000, "x"),)), wait=0).expect_failed("invalid")
    blocker.release()
    proxy = run.proxy()
    proxy.cut()
    run.client([proxy.address], SHORT_TTL, SHORT_CALL_TIMEOUT).request(lock, wait=0).expect_failed("unavailable")


@scenario()
def timed_out_wait(run: Run) -> None:
    wait = 1.0
    client = run.client()
    bystander = client.acquire(run.new_lock())
    locks = run.new_locks()
    blocker = run.block_all(locks)
    waiters = [client.request(lock, wait) for lock in locks]
    for waiter in waiters:
        expect_timeout(waiter, wait)
        run.expect_gone(waiter)
    blocker.release()
    bystander.release()


@scenario(needs=["cancel"], own_process=True)
def cancelled_wait(run: Run) -> None:
    """A cancelled request leaves the queue and frees its reserved names. The client keeps its other locks."""
    client = run.client()
    bystander = client.acquire(run.new_lock())
    locks = run.new_locks()
    blocker = run.block_all(locks)
    for lock in locks:
        waiter = client.request(lock, cancellable=True)
        run.await_queued(waiter)
        waiter.cancel()
        waiter.expect_failed("cancelled")
        run.expect_gone(waiter)
    blocker.release()
    run.expect_recorded(bystander)
    bystander.release()


@scenario(cluster=TunnelledNode, needs=["cancel"], own_process=True)
def cancel_at_any_moment(run: Run) -> None:
    """Cancels requests for free locks while the client connects, opens its session, and waits for the grant."""
    round_trip = 0.04
    proxy = run.proxy(round_trip)
    requests = []
    for step in range(10):
        requests.append(run.client([proxy.address]).request(run.new_lock(), cancellable=True))
        time.sleep(step * round_trip / 2)
        requests[-1].cancel()
        finish_race(run, requests[-1], "cancelled")
    time.sleep(1)  # A request that the client failed to withdraw may have been in flight.
    for request in requests:
        run.expect_gone(request)


def race_with_grant(run: Run, wait: float | None) -> None:
    """The cluster grants the lock, but the wait ends before the grant reaches the client."""
    proxy = run.proxy()
    lock = run.new_lock("several")
    blocker = run.rival().acquire(lock.blocker())
    waiter = run.client([proxy.address]).request(lock, wait, cancellable=wait is None)
    poll(lambda: waiter.result or run.entries(waiter, "queue"))
    proxy.cut()
    blocker.release()
    run.expect_gone(blocker)
    if not any(entry["token"] for entry in run.entries(waiter, "holders")):
        raise Inconclusive("the wait was over before the cluster granted the lock")
    if wait is None:
        waiter.cancel()
    sleep_until(max(time.monotonic(), waiter.started + (wait or 0)) + 1)
    proxy.restore()
    finish_race(run, waiter, *(["cancelled"] if wait is None else ["timeout", "unavailable"]))


@scenario(cluster=TunnelledNode, needs=["cancel"], own_process=True)
def cancel_races_grant(run: Run) -> None:
    race_with_grant(run, None)


@scenario(cluster=TunnelledNode)
def timeout_races_grant(run: Run) -> None:
    race_with_grant(run, 5.0)
