"""The background thread of a client. It is the only thread that touches the core and the sockets.

Both front ends use it. So neither KeyboardInterrupt nor a cancelled task can leave the protocol state half updated, and
a blocked event loop does not stop renewals.
"""
import atexit
import functools
import os
import sys
import threading
from collections import deque
from collections.abc import Callable

from . import callbacks, clock, deadlocks
from .core.machine import Machine
from .core.operations import NEVER, Acquire, Call, Config, Drain, Failure, Operation, Release
from .errors import Deadlock, TimedOut, Unavailable
from .holds import INDEX, Hold, Owner
from .identity import Identity
from .network import Network

# A thread or task that requests a lock which it already holds is not always deadlocked: it may have passed the lock to
# another thread or task, which is about to release it. Unless the deadlock is certain, the driver waits this many
# seconds. Then it logs a warning if the requester is a thread, or raises Deadlock if it is a task.
_HAND_OFF_GRACE = 2.0
_FIRST_SLEEP = 0.02
_BATCH_WAIT = 0.001
_SLEEP_MAX = 1.0  # Waits are short, because their timeouts do not count while the machine sleeps.
_CLOSED = Failure(Unavailable, "the client was closed")
_EXITING = Failure(SystemExit, "the interpreter is exiting")  # ends a daemon thread without a traceback


class Close(Drain):
    """Releases all locks and ends the driver.

    If a thread or task other than `caller` is running a block, that block's lock is only marked as lost. The driver
    then ends after the last such block has released its lock.
    """

    def __init__(self, caller: Owner) -> None:
        self.caller = caller


class _Exit(Drain):
    """Releases all locks at the interpreter's exit, except those with an open block or of a running daemon thread."""


class Flush(Operation):
    """Completes when the callbacks of all losses up to now have been started."""


class _Stuck(Operation):
    """Reports that these holds cannot end while the request's thread is waiting."""

    def __init__(self, request: Hold, holds: set[Hold]) -> None:
        self.request, self.holds = request, holds


class _Abandon(Operation):
    """Ends the driver once it has no locks, because the application has dropped the client."""


class Driver:
    def __init__(self, config: Config, identity: Identity) -> None:
        self._process = os.getpid()
        self._ttl = config.ttl
        self._machine = Machine(config, os.urandom(32))
        self._network = Network(self._machine, config.endpoints, identity)
        self._inbox: deque[Operation] = deque()
        self._is_asleep = False
        self._end: Failure | None = None  # set when the thread has ended
        self._thread = threading.Thread(target=self._run, name="lockd", daemon=True)

        # Only the driver's thread uses the rest.
        self._pending: set[Operation] = set()
        self._holds: set[Hold] = set()
        self._suspects: deque[tuple[float, Hold]] = deque()  # requests that may be waiting for their own thread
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

    def abandon(self) -> None:
        if not self.is_inherited() and not sys.is_finalizing():
            self.submit(_Abandon())

    def wait(self, operation: Operation) -> None:
        """Submits an operation and blocks until it is complete.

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
                    if isinstance(operation, Hold) and (blockers := operation.blockers):
                        if stuck := deadlocks.stuck_holds(blockers):
                            self.submit(_Stuck(operation, stuck))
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
            while self._suspects and self._suspects[0][0] <= now:
                self._check_deadlock(self._suspects.popleft()[1], now, is_grace_over=True)
            while self._revoked and self._revoked[0][0] <= now:
                if not (hold := self._revoked.popleft()[1]).block:  # The application may never release it.
                    machine.submit(Release(hold), now)
            wake_at = machine.step(now)
            if not network.execute(now):
                wake_at = now
            if self._report(now):
                wake_at = now
            for timers in (self._suspects, self._revoked):
                if timers:
                    wake_at = min(wake_at, timers[0][0])

    def _accept(self, operation: Operation, now: float) -> None:
        if isinstance(operation, _Abandon):
            self._is_abandoned = True
            return
        if isinstance(operation, _Stuck):
            if INDEX.own_blockers(self._machine.cluster_id, operation.request, among=operation.holds):
                self._fail_as_deadlock(operation.request)
            return
        self._pending.add(operation)
        if isinstance(operation, Flush):
            self._machine.outputs.complete(operation)
            return
        if isinstance(operation, (Hold, Call)):
            if self._is_closed:
                self._machine.outputs.complete(operation, _CLOSED)
                return
            if self._is_exiting and isinstance(operation, Hold) and operation.thread.daemon:
                self._machine.outputs.complete(operation, _EXITING)
                return
        elif isinstance(operation, Close):
            self._close(operation, now)
        elif isinstance(operation, _Exit):
            self._exit(now)
        self._machine.submit(operation, now)

    def _close(self, close: Close, now: float) -> None:
        self._is_closed = True
        self._fail_waiters(_CLOSED, now)
        in_use = []
        for hold in list(self._holds):
            # The loss is set before `hold.block` is read. So a block that starts now either sees the loss, or is seen
            # below.
            if not hold.loss and not hold.is_release_started:
                hold.loss = "its client was closed"
            block = hold.block
            if block is None or block.owner == close.caller or hold.is_release_started:
                self._machine.submit(Release(hold), now)
            else:
                in_use.append(hold)
        for hold in in_use:
            self._wake_observers(hold)
        if not in_use and not self._last_drain:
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
            if not is_in_use and hold.claim(None):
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
        outputs, cluster_id = self._machine.outputs, self._machine.cluster_id
        has_input = False
        while outputs.queued:
            has_input |= self._check_deadlock(outputs.queued.pop(), now, is_grace_over=False)
        if outputs.lost:  # This precedes the completions, so that close() knows which callbacks to wait for.
            lost = [hold for hold in outputs.lost if isinstance(hold, Hold)]
            outputs.lost = []
            callbacks.report_losses(lost, self)
            for hold in lost:
                self._wake_observers(hold)
                # A revoked hold is not released yet. The release would confirm the operator's unlock, and the next
                # waiter would get the lock while the application still relies on an earlier `remaining`.
                if hold.lease:
                    self._revoked.append((now + self._ttl, hold))
        completed, outputs.completed = outputs.completed, []
        for operation in completed:
            if isinstance(operation, Hold):
                self._on_acquire_done(operation, cluster_id)
            if operation is not self._last_drain:  # Its caller also waits for the sockets to be closed.
                self._pending.discard(operation)
                self._notify(operation)
        while outputs.released:
            if isinstance(ended := outputs.released.pop(), Hold):
                self._holds.remove(ended)
                INDEX.remove(cluster_id, ended)
                self._wake_observers(ended)
        while outputs.warnings:
            callbacks.spawn(functools.partial(callbacks.LOG.warning, "%s", outputs.warnings.pop()))
        if (self._is_closed or self._is_abandoned) and not (self._holds or self._pending or self._last_drain):
            self._last_drain = Drain()
            self._machine.submit(self._last_drain, now)
            has_input = True
        return has_input

    def _on_acquire_done(self, hold: Hold, cluster_id: int) -> None:
        hold.blockers = ()
        if not hold.failure:
            self._holds.add(hold)
            INDEX.add(cluster_id, hold)
        elif hold.failure.kind is TimedOut and INDEX.own_blockers(cluster_id, hold):
            hold.failure = Failure(TimedOut, f"lock '{hold.spec.name}' is held by this same {_kind_of(hold.owner)}; "
                                             "use rlock() to nest it")

    def _check_deadlock(self, request: Acquire, now: float, is_grace_over: bool) -> bool:
        """Checks whether a queued request without a time limit waits for a hold of its own thread or task.

        Such a request gets a warning, fails with Deadlock, or is checked again after _HAND_OFF_GRACE. Returns True if
        this call has failed the request.
        """
        if request.is_done or request.spec.wait != NEVER or not isinstance(request, Hold):
            return False
        blockers = INDEX.own_blockers(self._machine.cluster_id, request)
        if not blockers:
            self._check_ancestors(request, now, is_grace_over)
            return False
        if _kind_of(request.owner) == "thread":
            request.blockers = blockers  # The waiting thread examines them, because that needs its stack.
        elif is_grace_over or any(hold.block for hold in blockers):
            self._fail_as_deadlock(request)
            return True
        if is_grace_over:
            self._machine.outputs.warnings.append(
                f"still waiting for lock '{request.spec.name}', which this thread acquired earlier ({request.thread.name}). "
                "Unless another thread releases it, the request waits forever. Release it first, or nest `with` blocks of "
                "rlock(). If the wait is intended, as in a thread pool, pass wait= to avoid this warning")
        else:
            self._suspects.append((now + _HAND_OFF_GRACE, request))
        return False

    def _check_ancestors(self, request: Hold, now: float, is_grace_over: bool) -> None:
        """Warns if a task waits for a lock that one of its ancestors holds.

        The request does not fail, because this is a deadlock only if the ancestor also waits for the task.
        """
        if not request.tasks or not INDEX.own_blockers(self._machine.cluster_id, request, with_ancestors=True):
            return
        if is_grace_over:
            self._machine.outputs.warnings.append(
                f"still waiting for lock '{request.spec.name}', which was acquired for this task or for a task that "
                "started it. If that task waits for this request, it waits forever: rlock() does not extend to tasks of "
                "gather(), wait_for() or create_task(). If the wait is intended, pass wait= to avoid this warning")
        else:
            self._suspects.append((now + _HAND_OFF_GRACE, request))

    def _fail_as_deadlock(self, request: Hold) -> None:
        kind = _kind_of(request.owner)
        self._machine.fail(request, Failure(Deadlock, (
            f"lock '{request.spec.name}' is already held by this {kind}, so the request would wait forever. Use rlock() "
            f"to nest it, or pass wait= if another {kind} will release it")))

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
        self._network.close()
        lost = [hold for hold in self._holds if not hold.loss and not hold.is_release_started]
        for hold in lost:
            hold.loss = end.message
        for hold in self._holds:
            hold.lease = None
            INDEX.remove(self._machine.cluster_id, hold)
            self._wake_observers(hold)
        self._end = end
        self._inbox.extendleft(self._pending)
        self._reject_inbox(end)
        callbacks.report_losses(lost, self)


def _kind_of(owner: Owner) -> str:
    return "task" if hasattr(owner(), "get_coro") else "thread"


_DRIVERS: set[Driver] = set()


class _ExitHandler:
    """Releases locks after all other exit handlers have run, because those may still work under the locks.

    `__call__` is too early: handlers that were registered before this module was imported run after it. So `__del__`
    does the work. `atexit` drops its handlers when all of them have run, and before the interpreter stops the drivers'
    threads.
    """
    _was_called = False  # atexit._clear() drops the handlers without an exit.

    def __call__(self) -> None:
        self._was_called = True

    def __del__(self) -> None:
        if self._was_called and not sys.is_finalizing():
            _perform_in_all_drivers(Flush)
            callbacks.join(None, clock.now() + callbacks.WAIT_MAX)
            _perform_in_all_drivers(_Exit)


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
        driver._process = 0  # After the parent's exit, a descendant can get its process id.


atexit.register(_ExitHandler())
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_disown_drivers)
