"""A client warns of jeopardy and of a possible deadlock, and logs each loss."""
import re
import time

from runner.clients import Request
from runner.clusters import TunnelledNode
from runner.scenario import SHORT_CALL_TIMEOUT, SHORT_TTL, TTL, Run, scenario
from runner.verdicts import Rule, Violation, poll, sleep_until

WARNING_DELAY = 10.0
_LOG_TIMEOUT = 10.0


def logged(request: Request, words: str) -> list[str]:
    return [line for line in request.client.adapter.log if request.lock.names[0] in line and words in line]


def expect_logged_once(request: Request, words: str) -> str:
    lines = poll(lambda: logged(request, words), _LOG_TIMEOUT) or []
    if len(lines) != 1:
        raise Violation(Rule.WARNING, f"{request}: expected one line with {words!r}, got {lines}", _LOG_TIMEOUT / 2)
    return lines[0]


@scenario(cluster=TunnelledNode, needs=["jeopardy", "recovery"])
def jeopardy_passes(run: Run) -> None:
    """If the network returns after the jeopardy signal, the holder keeps its lock."""
    proxy = run.proxy()
    hold = run.client([proxy.address]).acquire(run.new_lock())
    proxy.cut()
    deadline = time.monotonic() + TTL + 1
    hold.expect_jeopardy()
    proxy.restore()
    hold.expect_held()
    sleep_until(deadline)
    hold.expect_held()
    hold.release()


@scenario(cluster=TunnelledNode, needs=["jeopardy"])
def jeopardy_precedes_loss(run: Run) -> None:
    """The signal comes only in an outage, and leaves the holder time to stop."""
    ttl = 2 * SHORT_TTL
    proxy = run.proxy()
    hold = run.client([proxy.address], ttl).acquire(run.new_lock())
    time.sleep(0.75 * ttl)
    if hold.was_in_jeopardy:
        raise Violation(Rule.WARNING, f"{hold} signalled jeopardy on a healthy connection", ttl / 12)
    proxy.cut()
    hold.expect_jeopardy()
    time.sleep(0.5)
    if not hold.await_check(hold.send_check()):
        raise Violation(Rule.WARNING, f"{hold} was lost right after its jeopardy signal", 0.5)
    hold.expect_lost()
    proxy.restore()
    hold.release(is_lost=True)


@scenario(needs=["log", "ownership"])
def long_wait_warns(run: Run) -> None:
    """Further reads queue behind a writer, which waits for the client's first read. Together they log one warning."""
    client = run.client()
    hold = client.acquire(run.new_lock("shared"))
    [writer] = run.queue_all(run.client(), [hold.lock.blocker()])
    readers = run.queue_all(client, [hold.lock] * 5)
    time.sleep(2)  # Some clients look for long waits once a second.
    readers += run.queue_all(client, [hold.lock] * 5)
    time.sleep(WARNING_DELAY + 1)
    expect_logged_once(readers[0], "this client")
    for reader in readers:
        reader.expect_waiting()
    run.hand_over(hold, [writer])
    for reader in readers:
        reader.expect_granted()
    for reader in readers:
        reader.release()


@scenario(cluster=TunnelledNode, needs=["log"])
def loss_is_logged(run: Run) -> None:
    """The log distinguishes a revocation from an outage, and does not call a release a loss."""
    proxy = run.proxy()
    cut_off = run.client([proxy.address], SHORT_TTL).acquire(run.new_lock())
    proxy.cut()
    released, revoked = run.hold_all(run.client(), [run.new_lock(), run.new_lock()])
    released.release()
    run.cluster.ask("unlock", revoked.lock.names[0])
    causes = set()
    for hold in revoked, cut_off:
        hold.expect_lost()
        causes.add(re.sub(r"\d", "", expect_logged_once(hold, "lost")))
    if len(causes) == 1:
        raise Violation(Rule.WARNING, f"{revoked} and {cut_off} logged the same cause: {causes}")
    if logged(released, "lost"):
        raise Violation(Rule.WARNING, f"{released} logged a loss")
    proxy.restore()
    for hold in revoked, cut_off:
        hold.release(is_lost=True)


@scenario(needs=["future"])
def unfinished_future(run: Run) -> None:
    """If the guarded function returns work that is still running, the client keeps the lock for it, or the guard fails."""
    hold = run.client().acquire(run.new_lock(), options=["form=future"])
    if poll(lambda: not run.entries(hold, "holders"), 2):
        hold.expect_refused_work()
    hold.release()
    run.expect_gone(hold)


def _expect_outage_warning(run: Run) -> None:
    def lines() -> list[str]:
        return [line for line in run.subject.log if re.search("still waiting|trying again", line)]

    poll(lines, 2 * WARNING_DELAY + _LOG_TIMEOUT)
    time.sleep(WARNING_DELAY + 2)
    if len(lines()) != 1 or not re.search("127.0.0.1|no lockd node replies", lines()[0]):
        raise Violation(Rule.WARNING, f"{run.subject.name}: expected one warning with the cause, got {lines()}", _LOG_TIMEOUT / 2)


@scenario(cluster=TunnelledNode, needs=["log"], own_process=True)
def outage_warns(run: Run) -> None:
    """If the cluster falls silent during a long wait, the client warns once, even if its TTL and timeout are long."""
    proxy, lock = run.proxy(), run.new_lock()
    blocker = run.rival().acquire(lock)
    [waiter] = run.queue_all(run.client([proxy.address], 600, 600), [lock])
    time.sleep(WARNING_DELAY + 1)
    proxy.cut()
    _expect_outage_warning(run)
    proxy.restore()
    run.hand_over(blocker, [waiter])


@scenario(cluster=TunnelledNode, needs=["log", "election"], own_process=True)
def election_without_a_cluster_warns(run: Run) -> None:
    proxy = run.proxy()
    proxy.cut()
    term = run.client([proxy.address], timeout=SHORT_CALL_TIMEOUT).request(run.new_lock(), options=["form=election"])
    _expect_outage_warning(run)
    proxy.restore()
    term.expect_granted()
    term.release()
