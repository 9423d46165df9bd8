"""A hold belongs to one guard, and to the thread or task that acquired it."""
import time

from runner.clients import Request
from runner.scenario import TTL, Run, scenario
from runner.verdicts import Rule, Violation, poll

from .signals import WARNING_DELAY


def revoke(run: Run, hold: Request) -> None:
    hold.allow_overlap()
    run.cluster.ask("unlock", "--now", f"--token={hold.token}", hold.lock.names[0])
    hold.expect_lost()


@scenario(needs=["ownership"])
def handed_on_hold(run: Run) -> None:
    """After a thread has handed its hold on, its next request waits like any other."""
    hold, waiter = run.client().acquire_and_repeat(run.new_lock(), "hand-on")
    run.await_queued(waiter)
    time.sleep(WARNING_DELAY + 1)
    hold.expect_held()
    run.hand_over(hold, [waiter])


@scenario(needs=["ownership"])
def wait_for_own_hold(run: Run) -> None:
    """The nested request fails, and leaves the hold as it was."""
    hold, nested = run.client().acquire_and_repeat(run.new_lock(), "nested")
    nested.expect_failed("deadlock")
    hold.expect_held()
    run.expect_recorded(hold)
    hold.release()
    run.expect_gone(nested)


@scenario()
def guard_keeps_its_hold(run: Run) -> None:
    """The guard of a lost hold neither shows nor releases the client's next hold of that name."""
    client = run.client()
    old = client.acquire(run.new_lock())
    revoke(run, old)
    new = client.request(old.lock)
    poll(lambda: new.result, 5)  # A mutex that both requests share may admit the second only after the unlock.
    old.expect_lost()
    old.release(is_lost=True)
    new.expect_granted()
    run.rival().request(new.lock, wait=0).expect_failed("timeout")
    run.expect_recorded(new)
    new.release()


@scenario(needs=["election"])
def candidate_stays(run: Run) -> None:
    """A leader whose task fails after a lost term is elected again."""
    first, second = run.client().acquire_and_repeat(run.new_lock(), "next-term")
    revoke(run, first)
    first.release(is_lost=True)
    if not poll(lambda: second.result, TTL / 2):
        raise Violation(Rule.GAVE_UP, f"{first} was not followed by a second term", TTL / 6)
    second.expect_granted()
    second.release()
    run.expect_gone(second)


@scenario(needs=["exit"], own_process=True)
def exit_with_running_guard(run: Run) -> None:
    """After the process has exited, the lock of an ended guard is free, and that of a running guard is not."""
    client = run.client(ttl=600)
    running, ended = run.hold_all(client, [run.new_lock(), run.new_lock()])
    ended.release()
    run.clients.remove(client)
    run.subject.exit()
    run.expect_gone(ended)
    run.rival().acquire(ended.lock).release()  # The cluster has now applied all that the process has sent.
    if not run.entries(running, "holders"):
        raise Violation(Rule.EARLY, f"{running} was released at exit, although its guard was still running")
