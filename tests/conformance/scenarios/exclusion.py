"""Locks exclude each other as their modes require, and tokens increase. The oracle checks every grant."""
import random
from functools import partial

from runner.locks import KINDS, Lock
from runner.scenario import Run, scenario


def exclusion(kind: str, run: Run) -> None:
    """A hold admits exactly the compatible requests, and then passes from client to client in queue order."""
    prefix = run.new_prefix()
    lock = Lock.of_kind(kind, prefix)
    client, rival = run.client(), run.rival()
    hold = client.acquire(lock)

    probes = [Lock.of_kind(other, prefix) for other in KINDS]
    probes += [Lock((prefix + "a",)), Lock((prefix + "b",), "permits", 1)]
    for probe in probes:
        attempt = rival.request(probe, wait=0)
        if probe.fits([lock]):
            attempt.expect_granted()
            attempt.release()
            run.expect_gone(attempt)
        else:
            attempt.expect_failed("timeout")
    run.expect_recorded(hold)

    # Neighbours in the queue must conflict. Requests of the holder's own client wait like any other.
    contenders = [client, *(run.client(adapter=adapter) for adapter in run.others)]
    waiters = []
    for position, contender in enumerate(contenders):
        waiters += run.queue_all(contender, [lock if position % 2 else Lock(lock.names[:1])])
    for waiter in waiters:
        waiter.expect_waiting()
        hold.expect_held()
        hold.release()
        waiter.expect_granted()
        hold = waiter
    hold.release()
    for request in waiters:
        run.expect_gone(request)


for _kind in KINDS:
    scenario(f"exclusion_{_kind}")(partial(exclusion, _kind))


@scenario()
def contention(run: Run) -> None:
    """All adapters compete for the same names at once, with random kinds of lock."""
    generator = random.Random(run.subject.name)
    client = run.client()
    run.group.together(lambda: None)
    for _ in range(20):
        hold = client.acquire(Lock.of_kind(generator.choice(KINDS), run.group.prefix))
        run.expect_recorded(hold)
        hold.expect_held()
        hold.release()
