"""Keeps the settings of the user or of CI away from the clients and programs that tests start."""
import os


def remove_lockd_variables() -> None:
    """Removes all LOCKD_ variables from this process, except LOCKD_BIN, which only tests read."""
    for name in list(os.environ):
        if name.startswith("LOCKD_") and name != "LOCKD_BIN":
            del os.environ[name]
