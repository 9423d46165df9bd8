"""Calls functions at the end of the process."""
import atexit
import functools
import sys
from collections.abc import Callable


def after_exit_handlers(function: Callable[[], None]) -> None:
    """Calls `function` after all `atexit` handlers, including those that were registered earlier and so run later.

    Such handlers may work under locks: that of multiprocessing, for example, waits for the children. Python has no hook
    after them, but `atexit` drops its handlers when all have run. If an interpreter does that only after it has stopped
    the daemon threads, `function` is not called.
    """
    class Handler:
        was_called = False  # multiprocessing drops the handlers in a new child, without an exit.

        def __call__(self) -> None:
            self.was_called = True

        def __del__(self) -> None:
            if self.was_called and not sys.is_finalizing():
                function()

    atexit.register(Handler())


@functools.cache
def at_end_of_worker(function: Callable[[], None], process_id: int) -> None:
    """In a child of multiprocessing, which skips the `atexit` handlers, calls `function` after the child's target.

    Repeated calls with the same arguments do nothing.
    """
    if "multiprocessing.util" in sys.modules:  # Importing it would register an exit handler.
        import multiprocessing.util
        if multiprocessing.parent_process():
            multiprocessing.util.Finalize(None, function, exitpriority=-100)
