"""The background thread of a client. It is the only thread that touches the core and the sockets.

Both front ends use it. So neither KeyboardInterrupt nor a cancelled task can leave the protocol state half updated, and
a blocked event loop does not stop renewals.
"""
import os
import sys
import threading
import time
from collections import deque
from collections.abc import Callable

from . import callbacks, clock, exits
from .core.machine import Machine
from .core.operations import NEVER, Acquire, Call, Config, Drain, Failure, Operation, Release
from .errors import Deadlock, TimedOut, Unavailable
from .holds import Callback, Hold, HoldTable, nobody
from .identity import Identity
from .network import Network

_WAIT_CHECK_INTERVAL = 2.0  # In this time, another task can release a hold that it got without `hand_on`.
_LONG_WAIT = 10.0
_WARNING_INTERVAL = 60.0
_FIRST_SLEEP = 0.02
_BATCH_WAIT = 0.001
_SLEEP_MAX = 1.0  # Waits are short, because their timeouts do not count while the machine sleeps.
_CLOSED = Failure(Unavailable, "the client was closed")
_CLOSED_WHILE_HELD = "its client was closed; release every lock before you close its client"
_EXITING = Failure(SystemExit, "the interpreter is exiting")  # ends a daemon thread without a traceback


class Close(Drain):
    """Cancels all requests, and ends the driver once it has no locks.

    Code may still run under a lock that the program has not released, so that lock is only marked as lost, and no longer
    renewed. When the last of them is released, the driver gives the session back as lost.
    """


class _Exit(Drain):
    """Releases all locks at the interpreter's exit, except those that a block or a daemon thread may still use."""


class Flush(Operation):
    """Completes when the callbacks of all losses up to now have been started."""


class _Notice(Operation):
    """Informs the driver. No caller waits for it, and it never completes."""


class Warn(_Notice):
    """Logs a warning for a finalizer, which may have interrupted a log handler."""

    def __init__(self, message: str) -> None:
        self.message = message


class _NewUser(_Notice):
    """Records that a hold was handed on or taken over."""

    def __init__(self, hold: Hold) -> None:
        self.hold = hold


class _Abandon(_Notice):
    """Ends the driver once it has no locks, because the application has dropped the client."""


class Driver:
    def __init__(self, config: Config, identity: Identity, parent: "Driver | None" = None) -> None:
        """`parent` is the same client's driver in the process that this one was forked from."""
        self._process = os.getpid()
        self._config = config
        self._machine = Machine(config, os.urandom(32))
        self._network = Network(self._machine, config.endpoints, identity)
        self._inbox: deque[Operation] = deque()
        self._is_asleep = False
        self._end: Failure | None = None  # set when the thread has ended
        self._thread = threading.Thread(target=self._run, name="lockd", daemon=True)
        self._holds = HoldTable()

        # Only the driver's thread uses the rest.
        self._pending: set[Operation] = set()
        self._names_of_parent: set[bytes] = set(parent._holds.granted_at) if parent else set()
        self._waits: deque[tuple[float, Hold]] = deque()  # queued requests, each with the time of its next check
        self._wait_warnings: set[str] = set()
        self._repeat_warnings_at = 0.0
        self._revoked: deque[tuple[float, Hold]] = deque()  # each with a time when any `remaining` it reported is over
        self._is_closed = self._is_abandoned = self._is_exiting = False
        self._last_drain: Drain | None = None

        self._thread.start()
        _DRIVERS.add(self)

    # ---- For any thread

    def is_inherited(self) -> bool:
        """Returns whether this process is a fork of the one that created the driver."""
        return os.getpid() != self._process

    def can_wait(self) -> bool:
        """Returns whether the caller may block until an operation is complete.

        It must not if it is a finalizer that runs in the driver's thread, or if the exiting interpreter has stopped
        that thread. After the driver has shut down, the result is True, because operations then fail at once.
        """
        return threading.get_ident() != self._thread.ident and not sys.is_finalizing() or self._end is not None

    def own_holds(self, request: Hold) -> set[Hold]:
        """Returns the holds that the request's thread or task has of its names, through any client of the cluster."""
        return {hold for driver in list(_DRIVERS)
                if driver._machine.cluster_id == self._machine.cluster_id and not driver.is_inherited()
                for name, _ in request.spec.claims for hold in driver._holds.used_by(request.owner, name)
                if not hold.is_release_started and not hold.loss}

    def submit(self, operation: Operation) -> None:
        """Hands an operation to the driver's thread, which calls the operation's `notify` on completion.

        Never blocks. Raises Unavailable in a forked process, where only a closed client keeps its parent's driver.
        """
        if self.is_inherited():
            raise Unavailable(_CLOSED.message)
        self._inbox.append(operation)
        if self._end:
            self._reject_inbox(self._end)
        elif self._is_asleep:
            self._is_asleep = False
            self._network.wake()

    def discard(self, hold: Hold, is_unused: bool) -> None:
        """Cancels or releases a hold without waiting. It is safe after an interrupted call, and in any state."""
        if not self.is_inherited():
            hold.is_given_up = hold.is_release_started = True
            self.submit(Release(hold, is_unused))
            self._network.wake()  # An interrupted `submit` may have cleared `_is_asleep` without waking the thread.

    def on_new_user(self, hold: Hold) -> None:
        if not self.is_inherited():
            self.submit(_NewUser(hold))

    def abandon(self) -> None:
        if not self.is_inherited():
            self.submit(_Abandon())

    def wait(self, operation: Operation, check: Callback | None = None) -> None:
        """Submits an operation and blocks until it is complete. Meanwhile, it calls `check` now and then.

        If `can_wait` is false, a Release or Drain is only submitted, and any other operation raises Unavailable.
        """
        gate = threading.Lock()  # An Event has Python code that KeyboardInterrupt can leave in a locked state.
        gate.acquire()
        operation.notify = gate.release
        if self.can_wait():
            try:
                self.submit(operation)
                # Without a timeout, signal handlers would not run on Windows, or if another thread got the signal.
                timeout = _FIRST_SLEEP
                while not gate.acquire(True, timeout):
                    if check:
                        check()
                    timeout = min(2 * timeout, _SLEEP_MAX)
            except BaseException:
                if not self.is_inherited():
                    self._network.wake()
                raise
        elif isinstance(operation, (Release, Drain)):
            self.submit(operation)
        else:
            raise Unavailable("the client cannot be used in a finalizer")

    def wait_for_callbacks(self) -> None:
        """Waits up to `callbacks.WAIT_MAX` for the `on_lost` callbacks of the locks that were lost so far."""
        if self.can_wait() and not sys.is_finalizing():
            self.wait(Flush())
            callbacks.join(self, clock.now() + callbacks.WAIT_MAX)

    def close(self) -> None:
        """Performs a Close. Then waits up to `callbacks.WAIT_MAX` for the blocks of daemon threads, which an exit cuts off."""
        def is_awaited(hold: Hold) -> bool:
            block = hold.block
            user = block.owner() if block else None
            return user is not threading.current_thread() and getattr(user, "daemon", False)

        awaited = list(filter(is_awaited, list(self._holds)))
        self.wait(Close())
        deadline = clock.now() + callbacks.WAIT_MAX
        while self.can_wait() and not self._end and clock.now() < deadline and any(hold in self._holds for hold in awaited):
            time.sleep(callbacks.POLL_INTERVAL)

    def _reject_inbox(self, failure: Failure) -> None:
        while True:
            try:
                operation = self._inbox.popleft()
            except IndexError:
                return
            operation.failure, operation.is_done = failure, True
            self._notify(operation)

    # ---- The thread

    def _run(self) -> None:
        end = _CLOSED
        try:
            self._loop()
        except BaseException as error:
            end = Failure(Unavailable, f"the client's background thread has ended with {error!r}")
            if not self.is_inherited():
                raise
        finally:
            _DRIVERS.discard(self)
            if not self.is_inherited():
                self._shut_down(end)

    def _loop(self) -> None:
        machine, network = self._machine, self._network
        now, wake_at, submitted = 0.0, NEVER, 0
        while not (self._last_drain and self._last_drain.is_done):
            if submitted > 1:
                # Several threads are busy, so a reply will probably end this wait. Until then, `submit` does not wake
                # this thread, and new requests form one batch. That saves context switches and system calls.
                readable = network.wait(min(wake_at - now, _BATCH_WAIT))
            else:
                self._is_asleep = True
                readable = network.wait(0 if self._inbox else None if wake_at == NEVER else min(wake_at - now, _SLEEP_MAX))
                self._is_asleep = False
            if self.is_inherited():  # With gevent or eventlet, this loop survives a fork.
                return
            submitted = len(self._inbox)  # Counted before `now` is read, so no operation is newer than `now`.
            now = clock.now()
            network.receive(readable, now)
            for _ in range(submitted):
                self._accept(self._inbox.popleft(), now)
            while self._waits and self._waits[0][0] <= now:
                self._check_wait(self._waits.popleft()[1], now, is_new=False)
            while self._revoked and self._revoked[0][0] <= now:
                if not (hold := self._revoked.popleft()[1]).block:  # The application may never release it.
                    machine.submit(Release(hold), now)
            review_at = network.spares.review(bool(self._holds), now)
            wake_at = machine.step(now)
            if wake_at == NEVER:  # Otherwise, the loop runs once a second anyway.
                wake_at = review_at
            network.execute(now)
            if self._report(now):
                wake_at = now
            for timers in (self._waits, self._revoked):
                if timers:
                    wake_at = min(wake_at, timers[0][0])

    def _accept(self, operation: Operation, now: float) -> None:
        if isinstance(operation, _Notice):
            self._on_notice(operation)
            return
        self._pending.add(operation)
        if isinstance(operation, (Hold, Call)):
            exits.at_end_of_worker(_close_idle_sessions, self._process)
            if self._is_closed:
                self._machine.outputs.complete(operation, _CLOSED)
                return
            if self._is_exiting and isinstance(operation, Hold) and operation.thread.daemon:
                self._machine.outputs.complete(operation, _EXITING)
                return
        elif isinstance(operation, Flush):
            self._machine.outputs.complete(operation)
            return
        elif isinstance(operation, Close):
            self._close(operation, now)
        elif isinstance(operation, _Exit):
            self._exit(now)
        self._machine.submit(operation, now)

    def _on_notice(self, notice: _Notice) -> None:
        if isinstance(notice, Warn):
            self._machine.outputs.warnings.append(notice.message)
        elif isinstance(notice, _NewUser):
            self._holds.update_user(notice.hold)
        else:
            self._is_abandoned = True

    def _close(self, close: Close, now: float) -> None:
        self._is_closed = True
        self._fail_waiters(_CLOSED, now)
        lost, has_open_holds = [], False
        for hold in list(self._holds):
            if hold.is_release_started:  # Its Release may reach the inbox only after the driver has ended.
                self._machine.submit(Release(hold), now)
                continue
            has_open_holds = True
            if not hold.loss:
                hold.loss, hold.lost_until_ms = _CLOSED_WHILE_HELD, NEVER
                self._machine.stop_renewals(hold)
                self._wake_observers(hold)
                lost.append(hold)
        callbacks.log_losses(lost, self)
        if not has_open_holds and not self._last_drain:
            self._last_drain = close

    def _exit(self, now: float) -> None:
        self._is_exiting = True
        self._fail_waiters(_EXITING, now)
        running = set(threading.enumerate())
        for hold in list(self._holds):
            thread = hold.thread
            # The green threads of eventlet are not listed, and are not instances of Thread.
            is_in_use = thread.daemon and (thread in running or not isinstance(thread, threading.Thread))
            # A finalizer can still run code in an open block. The claim keeps a daemon thread from starting one now.
            if not is_in_use and hold.owner is not nobody and hold.claim(None):
                if not hold.is_release_started:
                    hold.loss = hold.loss or "it was released because the interpreter is exiting"
                self._machine.submit(Release(hold), now)

    def _fail_waiters(self, failure: Failure, now: float) -> None:
        for operation in list(self._pending):
            if isinstance(operation, Acquire) or (isinstance(operation, Call) and failure is _CLOSED):
                self._machine.fail(operation, failure)
        self._report(now)

    def _report(self, now: float) -> bool:
        """Passes the core's results to the application. Returns whether the core has received new input."""
        outputs = self._machine.outputs
        has_input = False
        while outputs.queued:
            if isinstance(request := outputs.queued.pop(), Hold):
                self._check_wait(request, now, is_new=True)
                has_input |= request.is_done
        if outputs.warnings:
            callbacks.warn(outputs.warnings, self)
            outputs.warnings = []
        if outputs.in_jeopardy:
            callbacks.report_jeopardy([hold for hold in outputs.in_jeopardy if isinstance(hold, Hold)], self)
            outputs.in_jeopardy = []
        if outputs.lost:  # This precedes the completions, so that close() knows which callbacks to wait for.
            lost = [hold for hold in outputs.lost if isinstance(hold, Hold)]
            outputs.lost = []
            callbacks.report_losses(lost, self)
            for hold in lost:
                self._wake_observers(hold)
                # A revoked hold is not released yet. The release would confirm the operator's unlock, and the next
                # waiter would get the lock while the application still relies on an earlier `remaining`.
                if hold.lease:
                    self._revoked.append((now + self._config.ttl, hold))
        completed, outputs.completed = outputs.completed, []
        for operation in completed:
            if isinstance(operation, Hold):
                self._on_acquire_done(operation, now)
            if operation is not self._last_drain:  # Its caller also waits for the sockets to be closed.
                self._pending.discard(operation)
                self._notify(operation)
        while outputs.released:
            if isinstance(ended := outputs.released.pop(), Hold):
                self._holds.remove(ended)
                self._wake_observers(ended)
        if (self._is_closed or self._is_abandoned) and not (self._holds or self._pending or self._last_drain):
            self._last_drain = Drain()
            self._machine.submit(self._last_drain, now)
            has_input = True
        return has_input

    def _on_acquire_done(self, hold: Hold, now: float) -> None:
        if not hold.failure:
            self._holds.add(hold, now)
            if self._names_of_parent:
                self._names_of_parent.difference_update(name for name, _ in hold.spec.claims)
        elif hold.failure.kind is TimedOut and hold.is_blocked_by(self.own_holds(hold)):
            hold.failure = Failure(TimedOut, f"lock '{hold.spec.shown}' is held by this same {hold.owner_kind}. {hold.advice()}")

    def _check_wait(self, request: Hold, now: float, is_new: bool) -> None:
        """Fails a task that waits for its own hold, or warns once of a wait for this client. Threads fail themselves.

        While the client is still being granted a name, the queue of that name moves, so a long wait is no sign of a deadlock.
        """
        if request.is_done:
            return
        names, long_ago = dict(request.spec.claims).keys(), now - _LONG_WAIT
        own = self.own_holds(request) if request.spec.wait == NEVER else set()
        is_own = request.is_blocked_by(own)
        if is_own and request.owner_kind == "task" and (not is_new or any(hold.block for hold in own)):
            self._machine.fail(request, Failure(Deadlock, request.describe_deadlock()))
            return
        if is_own:
            holder = f"this thread acquired earlier, with this client or another. {request.advice()}"
        elif not self._names_of_parent.isdisjoint(names):
            holder = "this client held in the parent process at the fork; if the parent waits for this one, that is a deadlock"
        elif request.submitted_at <= long_ago and any(self._holds.granted_at.get(name, NEVER) <= long_ago for name in names):
            holder = "this client itself holds; if the holder waits for this request, that is a deadlock"
        else:
            holder = ""
        if holder and not is_new:
            self._warn_of_wait(f"still waiting for lock '{request.spec.shown}', which {holder}", now)
        else:
            self._waits.append((now + _WAIT_CHECK_INTERVAL, request))

    def _warn_of_wait(self, warning: str, now: float) -> None:
        """Logs each warning once a minute, however many requests cause it."""
        if now >= self._repeat_warnings_at:
            self._wait_warnings, self._repeat_warnings_at = set(), now + _WARNING_INTERVAL
        if warning not in self._wait_warnings:
            self._wait_warnings.add(warning)
            self._machine.outputs.warnings.append(warning)

    def _notify(self, operation: Operation) -> None:
        notify, operation.notify = operation.notify, None
        try:
            if notify:
                notify()
        except RuntimeError:  # The caller's event loop is closed, so the caller will never see a grant.
            if isinstance(operation, Hold) and not operation.failure:
                self.discard(operation, is_unused=True)

    @staticmethod
    def _wake_observers(hold: Hold) -> None:
        for wake in callbacks.take_all(hold.on_end):
            try:
                wake()
            except RuntimeError:  # The observer's event loop is closed.
                pass

    def _shut_down(self, end: Failure) -> None:
        lost = [hold for hold in self._holds if not hold.is_loss_reported and not hold.is_release_started]
        for hold in lost:
            hold.loss = hold.loss or end.message
        for hold in self._holds:
            hold.lease = None
            self._wake_observers(hold)
        try:
            self._network.close()
        finally:
            self._end = end
            self._inbox.extendleft(self._pending)
            self._reject_inbox(end)
            if not self._is_closed:
                callbacks.report_losses(lost, self)


_DRIVERS: set[Driver] = set()


def _end_process(make: Callable[[], Drain]) -> None:
    _perform_in_all_drivers(Flush)
    deadline = clock.now() + callbacks.WAIT_MAX
    callbacks.join(None, deadline)
    _perform_in_all_drivers(make)
    callbacks.join(None, deadline)  # for the warnings of unconfirmed releases


def _close_idle_sessions() -> None:
    _end_process(Drain)  # It releases nothing, because the other threads are still running.


def _perform_in_all_drivers(make: Callable[[], Operation]) -> None:
    gates = []
    for driver in list(_DRIVERS):
        if not driver.is_inherited():
            gate, operation = threading.Lock(), make()
            gate.acquire()
            operation.notify = gate.release
            driver.submit(operation)
            gates.append(gate)
    for gate in gates:
        gate.acquire(timeout=10)


def _disown_drivers() -> None:
    for driver in _DRIVERS:
        if not driver._process:  # An earlier fork has disowned it, and the program may have reused its descriptors.
            continue
        driver._process = 0  # After the parent's exit, a descendant can get its process id.
        driver._network.close_inherited()  # The cluster notices the parent's death only when all copies are closed.


exits.after_exit_handlers(lambda: _end_process(_Exit))
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_disown_drivers)
