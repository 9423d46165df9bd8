"""A holder learns of a loss before the next grant. The oracle asks the old holder as soon as that grant arrives."""
import contextlib
from collections.abc import Sequence
from pathlib import Path

from runner.clients import Request
from runner.clusters import TunnelledNode
from runner.scenario import SHORT_TTL, Run, scenario
from runner.verdicts import Rule, Violation


def queue_successors(run: Run, holds: Sequence[Request]) -> list[Request]:
    return run.queue_all(run.rival(), [hold.lock.blocker() for hold in holds])


def expect_taken_over(holds: Sequence[Request], successors: Sequence[Request]) -> None:
    for successor in successors:
        successor.expect_granted()
    for hold in holds:
        hold.expect_lost()


def expect_no_jobs(holds: Sequence[Request]) -> None:
    """A pause of the adapter does not stop a job that has a process group of its own. Its environment has its token."""
    variables = {f"LOCKD_TOKEN={hold.token}".encode(): hold for hold in holds}
    for process in Path("/proc").iterdir():
        with contextlib.suppress(OSError):
            for variable in variables.keys() & (process / "environ").read_bytes().split(b"\0"):
                raise Violation(Rule.OVERLAP, f"the job of {variables[variable]} still runs beside the next holder")


def expect_recovery(run: Run, holds: Sequence[Request], successors: Sequence[Request]) -> None:
    """The client can lock again, its lost holds stay lost, and releasing them does not harm the new holders."""
    holds[0].client.acquire(run.new_lock()).release()
    for hold in holds:
        hold.expect_lost()
        hold.release(is_lost=True)
    for successor in successors:
        run.expect_recorded(successor)
        successor.release()
    for hold in run.hold_all(holds[0].client, [lost.lock for lost in holds]):
        hold.release()


@scenario(cluster=TunnelledNode)
def cut_off_holder(run: Run) -> None:
    """A holder reports the loss by its own clock, without the network."""
    proxy = run.proxy()
    holds = run.hold_all(run.client([proxy.address], SHORT_TTL), run.new_locks())
    successors = queue_successors(run, holds)
    proxy.cut()
    expect_taken_over(holds, successors)
    proxy.restore()
    expect_recovery(run, holds, successors)


@scenario(cluster=TunnelledNode, needs=["pause"], own_process=True)
def paused_holder(run: Run) -> None:
    """After a pause that outlasts the session, the very first check reports the loss."""
    proxy = run.proxy()
    holds = run.hold_all(run.client([proxy.address], SHORT_TTL), run.new_locks())
    successors = queue_successors(run, holds)
    proxy.cut()
    run.subject.pause()
    for successor in successors:
        successor.await_result()  # The oracle's checks now wait in the adapter's input.
    expect_no_jobs(holds)
    run.subject.resume()
    expect_taken_over(holds, successors)
    proxy.restore()
    expect_recovery(run, holds, successors)


@scenario()
def operator_unlock(run: Run) -> None:
    """`lockctl unlock` ends one hold. The holder knows first, and keeps its other locks."""
    client = run.client()
    bystander, *holds = run.hold_all(client, [run.new_lock(), *run.new_locks()])
    successors = queue_successors(run, holds)
    for hold in holds:
        run.cluster.ask("unlock", hold.lock.names[0])
    expect_taken_over(holds, successors)
    expect_recovery(run, holds, successors)
    run.expect_recorded(bystander)
    bystander.release()


@scenario()
def operator_unlock_now(run: Run) -> None:
    """`lockctl unlock --now` does not wait for the holder, which must still report the loss."""
    holds = run.hold_all(run.client(), [run.new_lock()])
    successors = queue_successors(run, holds)
    holds[0].allow_overlap()
    run.cluster.ask("unlock", "--now", holds[0].lock.names[0])
    expect_taken_over(holds, successors)
    expect_recovery(run, holds, successors)


@scenario()
def operator_ends_session(run: Run) -> None:
    holds = run.hold_all(run.client(ttl=SHORT_TTL), [run.new_lock()])
    successors = queue_successors(run, holds)
    for entry in run.entries(holds[0], "holders"):
        run.cluster.ask("session", "end", entry["session_id"])
    expect_taken_over(holds, successors)
    expect_recovery(run, holds, successors)
