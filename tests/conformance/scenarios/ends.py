"""Runs the cells of end_table.py. Each is a scenario, in which all interfaces share a node and its faults.

    request ─► event, and a fault of the connection ─► the program's step ─► repair ─► the next holder

The delays are longer than any test, so the cluster's state shows whether one applies.
"""
import functools
import json
import time
from collections.abc import Callable
from concurrent import futures

import end_table
from end_table import WAITS, Cell
from runner.clients import Client, Request
from runner.clusters import BalancedNode, TunnelledNode, start_proxy
from runner.scenario import TTL, Run, Scenario
from runner.verdicts import TIMEOUT, Inconclusive, Rule, Violation, poll, sleep_until

START_INTERVAL = 0.25  # seconds for each interface of a cell
RUNNING_MAX = 12  # cells; otherwise a slow machine would get ever more work
_CLOSES = ("closed", "wait-closed")
_WAIT_RESULTS = {"cancelled": ["cancelled"], "timed-out": ["timeout", "unavailable"],
                 "wait-closed": ["cancelled", "unavailable", "error"]}
_LONG = 600  # seconds of a delay, and of the rivals' TTL
_MAX_HOLD = 40  # The cluster's margin of 1% is then long enough for a wrong release to arrive.
_WAIT = 6
_FAULT = 1.5  # how long a fault outlasts the start of the program's step
_LINGERING = 2
_PROMPT = 10  # An expiry would take longer.
_STALL = 2.0  # A machine that stalls for longer can change the order of events.


def scenarios(is_sample: bool, has_balancer: bool) -> dict[str, Scenario]:
    cluster = BalancedNode if has_balancer else TunnelledNode
    return {str(cell): Scenario(str(cell), functools.partial(_run_cell, cell), _needs(cell), cluster, own_cluster=_stops_node(cell),
                                own_process=cell.step in ("exits", "killed") or cell.event == "cancelled")
            for cell in (end_table.SAMPLE if is_sample else end_table.cells())}


def _needs(cell: Cell) -> frozenset[str]:
    is_term = cell.form == "election"
    needs = {"mutex": cell.form == "mutex", "once": cell.form == "once", "term": is_term, "hand-on": cell.form == "handed-on",
             "early-close": cell.event in _CLOSES,
             "term-options": is_term and (cell.option != "plain" or cell.event == "max-hold")}
    return frozenset(feature for feature, is_needed in needs.items() if is_needed)


def _stops_node(cell: Cell) -> bool:
    """In an outage with a stalled connection, only the holder is cut off, so the cluster's time keeps running."""
    return cell.connection == "down" or (cell.event == "outage" and cell.connection != "stalled")


def _options(cell: Cell) -> list[str]:
    form = "guard" if cell.form == "pair" else cell.form
    options = {f"form={form}": True, f"{cell.option}={_LONG * 1000}": cell.option != "plain",
               f"max-hold={_MAX_HOLD * 1000}": cell.event == "max-hold", "end=error": cell.event == "fails",
               "end=interrupt": cell.event == "interrupted", "exit=1": cell.step == "exits"}
    return [option for option, is_set in options.items() if is_set]


def _run_cell(cell: Cell, run: Run) -> None:
    trial = _Trial(cell, run)
    if cell.form == "pair":
        trial.end_and_judge_pair()
    else:
        trial.judge(cell, *(trial.give_up_wait() if cell.event in WAITS else trial.end_hold()))


def _open_shared_rival(run: Run) -> Client:
    rival = run.client(ttl=_LONG, adapter=run.others[0])
    run.clients.remove(rival)
    run.group.scope.addCleanup(rival.start_close)
    return rival


class _Connection:
    """The path from the subject to the node. All runs of a cell must call the same methods, because they share the node."""

    def __init__(self, run: Run, fault: str) -> None:
        self._run, self._fault = run, fault
        self.proxy = start_proxy(run.scope, run.cluster.addresses()[0], 0)

    def disturb(self) -> None:
        if self._fault == "down":
            self.stop_node()
        elif self._fault != "healthy":
            self.proxy.cut()

    def repair(self) -> None:
        if self._fault == "down":
            self.start_node()
        elif self._fault == "replaced":  # The bytes that were held back are lost.
            self.proxy.reconnect(self._run.cluster.addresses()[0])
        self.proxy.restore()

    def stop_node(self) -> None:
        self._run.group.together(lambda: self._run.cluster.kill(0))

    def start_node(self) -> None:
        self._run.group.together(lambda: self._run.cluster.revive(0))
        self._run.group.together(self._run.cluster.leader)


class _Trial:
    """One cell in one interface."""

    def __init__(self, cell: Cell, run: Run) -> None:
        self._cell, self._run = cell, run
        self._allowed = end_table.allowed_in(run.subject.name, cell)
        self._connection = _Connection(run, cell.connection)
        self._client = run.client([self._connection.proxy.address])
        run.scope.addCleanup(self._client.start_close)  # After a failure, it would keep dialling.
        self._lock = run.new_lock()
        self._name = self._lock.names[0]
        self._threads = futures.ThreadPoolExecutor()
        run.scope.addCleanup(self._threads.shutdown, wait=False)
        if cell.step in ("closes", "exits", "killed") or cell.event in _CLOSES:
            run.clients.remove(self._client)
        self._rival = run.group.together(lambda: _open_shared_rival(run))  # This also waits until all processes have started.

    def end_hold(self, *lost_with_it: Request) -> tuple[Request, Request]:
        """Returns the subject's request and that of the next holder."""
        hold = self._client.acquire(self._lock, options=_options(self._cell))
        [successor] = self._run.queue_all(self._rival, [self._lock])
        self._cause_event(hold, *lost_with_it)
        if self._cell.step == "lingers":
            self._connection.repair()
            self._linger(self._cell, hold, successor)
        else:
            hold.allow_overlap()
            if is_killed := self._cell.step == "killed":
                hold.await_check(hold.send_check())  # The oracle's earlier checks have then been answered too.
            step = self._start_step(lambda: None if is_killed else hold.release(self._allowed.is_told))
            self._connection.repair()
            step.result()
        return hold, successor

    def end_and_judge_pair(self) -> None:
        """A second hold of the client works until the first has left its guard. Only a loss of the session affects both."""
        are_both_lost = self._cell.event in ("outage", "closed")
        cell = self._cell if are_both_lost else self._cell._replace(event="ends")
        second = self._client.acquire(self._run.new_lock(), options=_options(cell))
        [successor] = self._run.queue_all(self._rival, [second.lock])
        if are_both_lost:
            first = self.end_hold(second)
            self._linger(cell, second, successor)
            self.judge(self._cell, *first)
        else:
            self.judge(self._cell, *self.end_hold())
            time.sleep(TTL)  # The client must keep renewing its session.
            self._linger(cell, second, successor)
        self.judge(cell, second, successor)

    def give_up_wait(self) -> tuple[Request, Request]:
        is_cancelled, has_limit = self._cell.event == "cancelled", self._cell.event == "timed-out"
        blocker = self._rival.acquire(self._lock)
        self._run.cluster.ask("unlock", self._name)  # The lock passes on when the blocker confirms this with its release.
        blocker.expect_lost()
        earlier = self._client.acquire(self._run.new_lock())  # A client cannot treat the whole session as unused then.
        waiter = self._client.request(self._lock, _WAIT if has_limit else None, is_cancelled, _options(self._cell))
        if not poll(lambda: self._run.entries(waiter, "queue"), _WAIT):
            raise Inconclusive(f"{waiter} was not seen in the queue")
        [successor] = self._run.queue_all(self._rival, [self._lock])
        earlier.release()
        # The reply that opens the session must arrive first. Without it, a client cannot withdraw its request.
        sleep_until(waiter.started + _WAIT - 1 if has_limit else time.monotonic() + _STALL)
        self._connection.disturb()
        if is_cancelled:
            waiter.cancel()
        elif has_limit:
            sleep_until(waiter.started + _WAIT)
        else:
            self._client.start_close()

        def end_wait() -> None:
            waiter.expect_failed(*_WAIT_RESULTS[self._cell.event])
            if (self._cell.connection, self._cell.step) == ("healthy", "killed"):
                # The call may return before the client's thread sends the withdrawal. An exit waits for that, but SIGKILL cannot.
                poll(lambda: not self._run.entries(waiter, "queue"), _STALL)

        step = self._start_step(end_wait)
        # If the call has returned during the fault, the cluster grants the lock before it hears of that.
        is_early = bool(waiter.result) and self._cell.connection != "down"
        if is_early:
            blocker.release(is_lost=True)
        self._connection.repair()
        step.result()
        if not is_early:
            blocker.release(is_lost=True)
        return waiter, successor

    def judge(self, cell: Cell, request: Request, successor: Request) -> None:
        allowed, cluster, name = end_table.allowed_in(self._run.subject.name, cell), self._run.cluster, request.lock.names[0]
        limit = _PROMPT if allowed.is_prompt else TTL + _PROMPT
        if not poll(lambda: self._has_ended(successor), limit):
            raise Violation(Rule.LEFTOVER, f"{request} still blocks its lock after {limit} s", self._tolerance())
        if is_delayed := self._is_delayed(request):
            successor.expect_waiting()
            cluster.ask("unlock", name)
        successor.expect_granted()
        previous = successor.previous
        successor.release()
        if previous not in allowed.previous or is_delayed != end_table.is_delayed(cell, previous):
            raise Violation(Rule.WRONG_RESULT, f"after {request}, the next holder was told '{previous}', "
                            f"{'after' if is_delayed else 'without'} a delay; allowed: {sorted(allowed.previous)}",
                            self._tolerance())
        if cell.form == "once":
            [job] = json.loads(cluster.lockctl("jobs", name, "--json").stdout) or [{"state": "missing"}]
            if job["state"] not in allowed.jobs:
                raise Violation(Rule.WRONG_RESULT, f"the job of {request} is '{job['state']}'; allowed: {sorted(allowed.jobs)}")
        subject = self._run.subject
        if allowed.is_told and cell.step != "killed" and "log" not in subject.unsupported:
            if not poll(lambda: any(name in line and "lost" in line for line in subject.log), _PROMPT):
                raise Violation(Rule.WARNING, f"the loss of {request} was not logged")

    def _linger(self, cell: Cell, hold: Request, successor: Request) -> None:
        allowed = end_table.allowed_in(self._run.subject.name, cell)
        time.sleep(_LINGERING)
        if allowed.is_kept and self._has_ended(successor):
            raise Violation(Rule.OVERLAP, f"{hold} has passed on while its guard was open", self._tolerance())
        hold.release(allowed.is_told)

    def _cause_event(self, hold: Request, *lost_with_it: Request) -> None:
        """Returns when the program knows of the event, and the connection has its fault."""
        event, connection = self._cell.event, self._connection
        if event == "revoked":
            self._run.cluster.ask("unlock", self._name)
            self._await_signal(hold)
        elif event == "max-hold":
            sleep_until(hold.started + _MAX_HOLD - 3)
        elif event == "outage" and self._cell.connection in ("healthy", "replaced"):
            connection.stop_node()
            self._await_signal(hold, *lost_with_it)
            connection.start_node()
        connection.disturb()
        if event == "closed":
            self._client.start_close()
            if not poll(lambda: not any(each.await_check(each.send_check()) for each in (hold, *lost_with_it))):
                raise Violation(Rule.HIDDEN_LOSS, f"{hold} is reported as held after its client was closed")
        elif self._allowed.is_told:
            self._await_signal(hold, *lost_with_it)

    def _await_signal(self, *holds: Request) -> None:
        """A delay keeps the next holder out, so this compares the holder's claim with the cluster's state too."""
        deadline = time.monotonic() + TIMEOUT
        for hold in holds:
            while not hold.is_stopped_within(0.25):
                if time.monotonic() > deadline:
                    raise Violation(Rule.HIDDEN_LOSS, f"{hold} got no signal within {TIMEOUT} s")
                if not _stops_node(self._cell) and self._is_delayed(hold) and hold.await_check(hold.send_check()):
                    raise Violation(Rule.OVERLAP, f"{hold} is reported as held after the cluster has ended it")

    def _start_step(self, end_request: Callable[[], None]) -> "futures.Future[None]":
        """Lets the program end its request and take its step. A client may wait for the repair during either."""
        def take_step() -> None:
            end_request()
            steps = {"closes": self._client.close, "exits": self._run.subject.exit, "killed": self._run.subject.kill}
            steps.get(self._cell.step, lambda: None)()

        step = self._threads.submit(take_step)
        futures.wait([step], _FAULT)
        return step

    def _has_ended(self, successor: Request) -> bool:
        return bool(successor.result) or self._is_delayed(successor)

    def _is_delayed(self, request: Request) -> bool:
        return bool(self._run.cluster.explain(request.lock.names[0])["status"] == "delayed")

    def _tolerance(self) -> float:
        """If the cell stops the node, the runner cannot tell that from a stall, which then excuses nothing."""
        return float("inf") if _stops_node(self._cell) else _STALL
