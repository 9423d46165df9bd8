"""Runs application code away from the driver's thread, so that it cannot delay or stop renewals."""
import logging
import threading
from collections.abc import Callable

from .holds import Callback, Hold

LOG = logging.getLogger("lockd")


def spawn(function: Callback) -> None:
    try:
        threading.Thread(target=function, name="lockd callback", daemon=True).start()
    except RuntimeError:  # The process cannot start another thread. A late renewal is better than an unreported loss.
        function()


def take_all(callbacks: list[Callback]) -> list[Callback]:
    """Empties a list from which other threads may remove callbacks at the same time."""
    taken = []
    try:
        while callbacks:
            taken.append(callbacks.pop(0))
    except IndexError:
        pass
    return taken


def report_losses(holds: list[Hold], then: Callable[[Hold], object]) -> None:
    """Runs the `on_lost` callbacks of each hold in a thread of its own, and then calls `then` with the hold."""
    def run(hold: Hold) -> None:
        for callback in take_all(hold.on_lost):
            try:
                callback()
            except BaseException:  # includes SystemExit, which cannot end the process from this thread
                LOG.exception("an on_lost callback of lock '%s' raised an exception", hold.spec.name)
        then(hold)

    def start(hold: Hold) -> None:
        spawn(lambda: run(hold))

    with_callbacks = []
    for hold in holds:
        hold.is_loss_reported = True
        if hold.on_lost:
            with_callbacks.append(hold)
        else:
            then(hold)
    if with_callbacks:  # Starting thousands of threads would take the driver too long.
        spawn(lambda: list(map(start, with_callbacks)))
