"""Runs application code away from the driver's thread, so that it cannot delay or stop renewals."""
import contextvars
import logging
import os
import threading
import time

from . import clock
from .holds import Callback, Hold

LOG = logging.getLogger("lockd")
WAIT_MAX = 10.0  # seconds for which close() and the interpreter's exit wait for callbacks
POLL_INTERVAL = 0.005

_RUNNING: dict[Hold, object] = {}  # the holds whose callbacks have not all returned, each with its driver
_IS_CALLBACK = contextvars.ContextVar("lockd.is_callback", default=False)
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_RUNNING.clear)


def spawn(function: Callback) -> None:
    try:
        threading.Thread(target=function, name="lockd callback", daemon=True).start()
    except RuntimeError:  # The process cannot start another thread. A late renewal is better than an unreported loss.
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


def report_losses(holds: list[Hold], driver: object) -> None:
    """Runs the `on_lost` callbacks of each hold in a thread of its own."""
    def run(hold: Hold) -> None:
        _IS_CALLBACK.set(True)
        for callback in take_all(hold.on_lost):
            try:
                callback()
            except BaseException:  # includes SystemExit, which cannot end the process from this thread
                LOG.exception("an on_lost callback of lock '%s' raised an exception", hold.spec.name)
        _RUNNING.pop(hold, None)

    def start(hold: Hold) -> None:
        spawn(lambda: run(hold))

    with_callbacks = []
    for hold in holds:
        hold.is_loss_reported = True
        if hold.on_lost:
            _RUNNING[hold] = driver
            with_callbacks.append(hold)
    if with_callbacks:  # A helper starts the threads, because thousands would take the driver too long.
        spawn(lambda: list(map(start, with_callbacks)))


def are_running(driver: object | None) -> bool:
    """Returns whether any `on_lost` callback of `driver` has yet to return. None stands for all drivers."""
    return bool(_RUNNING) if driver is None else driver in list(_RUNNING.values())


def join(driver: object | None, deadline: float) -> None:
    """Waits until `are_running(driver)` is false, or until `deadline`.

    If the caller is itself a callback, it returns at once, because it would wait for itself.
    """
    while are_running(driver) and not _IS_CALLBACK.get() and clock.now() < deadline:
        time.sleep(POLL_INTERVAL)
