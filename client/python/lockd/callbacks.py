"""Runs application code away from the driver's thread, so that it cannot delay or stop renewals."""
import contextvars
import functools
import logging
import os
import threading
import time

from . import clock
from .errors import one_line
from .holds import Callback, Hold

LOG = logging.getLogger("lockd")
WAIT_MAX = 10.0  # seconds for which close() and the interpreter's exit wait for callbacks
POLL_INTERVAL = 0.005
_NAMES_LOGGED_MAX = 10

_RUNNING: dict[Callback, object] = {}  # the jobs that have not returned, each with its driver
IS_CALLBACK = contextvars.ContextVar("lockd.is_callback", default=False)
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_RUNNING.clear)


def _keep_on_one_line(record: logging.LogRecord) -> bool:
    message = record.getMessage()
    if one_line(message) != message:
        record.msg, record.args = one_line(message), ()
    return True


LOG.addFilter(_keep_on_one_line)


def _spawn(function: Callback) -> None:
    try:
        threading.Thread(target=function, name="lockd callback", daemon=True).start()
    except (RuntimeError, MemoryError):  # No thread can be started. A late renewal is better than an unreported loss.
        function()


def take_all(callbacks: list[Callback]) -> list[Callback]:
    """Removes and returns all callbacks of a list. Other threads may remove callbacks from it at the same time."""
    taken = []
    try:
        while callbacks:
            taken.append(callbacks.pop(0))
    except IndexError:
        pass
    return taken


def _start(jobs: list[Callback], driver: object) -> None:
    """Runs each job in a thread of its own."""
    def run(job: Callback) -> None:
        IS_CALLBACK.set(True)
        try:
            job()
        finally:
            _RUNNING.pop(job, None)

    def start_all() -> None:
        for job in jobs:
            _spawn(functools.partial(run, job))

    _RUNNING.update(dict.fromkeys(jobs, driver))
    if jobs:  # A helper starts the threads, because thousands would take the driver too long.
        _spawn(start_all)


def _call_all(kind: str, hold: Hold, callbacks: list[Callback]) -> None:
    for callback in take_all(callbacks):
        try:
            callback()
        except BaseException:  # includes SystemExit, which cannot end the process from this thread
            LOG.exception("an %s callback of lock '%s' raised an exception", kind, hold.spec.name)


def warn(messages: list[str], driver: object) -> None:
    """Logs in another thread, because the application's handlers may block."""
    if messages:
        _start([lambda: list(map(LOG.warning, messages))], driver)


def report_jeopardy(holds: list[Hold], driver: object) -> None:
    _start([functools.partial(_call_all, "on_jeopardy", hold, list(hold.on_jeopardy))
            for hold in holds if hold.on_jeopardy], driver)


def report_losses(holds: list[Hold], driver: object) -> None:
    for hold in holds:
        hold.is_loss_reported = True
    _start([functools.partial(_call_all, "on_lost", hold, hold.on_lost) for hold in holds if hold.on_lost], driver)
    log_losses(holds, driver)


def log_losses(holds: list[Hold], driver: object) -> None:
    messages = [f"lost the lock '{hold.spec.shown}': {hold.loss}" for hold in holds[:_NAMES_LOGGED_MAX]]
    if len(holds) > len(messages):
        messages.append(f"lost {len(holds) - len(messages)} more locks")
    warn(messages, driver)


def are_running(driver: object | None) -> bool:
    """Returns whether any callback or log call of `driver` has yet to return. None stands for all drivers."""
    return bool(_RUNNING) if driver is None else driver in list(_RUNNING.values())


def join(driver: object | None, deadline: float) -> None:
    """Waits until `are_running(driver)` is false, or until `deadline`.

    If the caller is itself a callback, it returns at once, because it would wait for itself.
    """
    while are_running(driver) and not IS_CALLBACK.get() and clock.now() < deadline:
        time.sleep(POLL_INTERVAL)
