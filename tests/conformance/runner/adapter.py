"""The runner's end of the line protocol."""
import contextlib
import itertools
import os
import queue
import signal
import subprocess
import threading
from collections.abc import Callable, Sequence

from . import api_ports
from .verdicts import TIMEOUT, Rule, Violation, poll

# Even a library may lack these. "election" is the option next-term, "term" is form=election, and "term-options" are lock
# options for it. "one-cluster" keeps all sessions of a client in one cluster, and "patience" waits before following another.
# "hand-on" is form=handed-on, and "descriptor-limit" notices a lack of descriptors before a socket fails.
OPTIONAL_FEATURES = frozenset({"descriptor-limit", "early-close", "election", "exit", "future", "hand-on", "mutex", "native",
                               "once", "one-cluster", "patience", "term", "term-options"})
# "one-process" has all clients in the adapter's own process. "requeue" keeps waiting after an operator has ended the session.
FEATURES = OPTIONAL_FEATURES | {"at-least", "background", "cancel", "dialling", "grace", "jeopardy", "log", "max-hold",
                                "one-process", "ownership", "pause", "recovery", "reload", "renewal", "requeue", "tls"}

# Receives the event and the fields after the id, on the adapter's reader thread.
Listener = Callable[[str, list[str]], None]

_ids = itertools.count(1)


class Adapter:
    """A running adapter process. Any thread may use it."""

    def __init__(self, name: str, command: Sequence[str]) -> None:
        self.name = name
        self.command = command
        self.log: list[str] = []  # the lines of its stderr
        self._listeners: dict[str, Listener] = {}
        self._write_mutex = threading.Lock()
        self._failure = ""
        self._greeting: queue.SimpleQueue[list[str]] = queue.SimpleQueue()
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                         bufsize=1, text=True, errors="replace", start_new_session=True)
        self.pid = self._process.pid
        self._log_reader = threading.Thread(target=self._read_log, daemon=True)
        self._log_reader.start()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()
        try:
            greeting = self._greeting.get(timeout=TIMEOUT)
        except queue.Empty:
            greeting = []
        self.unsupported = frozenset(greeting[1:])
        self.speaks_http = greeting[:1] == ["ready-http"]
        if self.speaks_http and api_ports.http_proxy:
            # The proxy dials the nodes, with its own timeouts and with the credentials that it had at its start.
            self.unsupported |= {"dialling", "reload"}
        if self.speaks_http:
            self.unsupported |= {"native"}
            api_ports.enable()
        if greeting[:1] not in (["ready"], ["ready-http"]) or not self.unsupported <= FEATURES:
            self.stop()
            raise Violation(Rule.PROTOCOL, f"the first line of {name} is {' '.join(greeting)!r}; expected 'ready', "
                                           f"followed by any of {', '.join(sorted(FEATURES))}{self._last_words()}")

    def register(self, letter: str, listener: Listener) -> str:
        """Returns a new id. The listener receives its events, and the event "broken" if the adapter fails."""
        new_id = f"{letter}{next(_ids)}"
        self._listeners[new_id] = listener
        if self._failure:
            listener("broken", [self._failure])
        return new_id

    def send(self, *fields: object) -> None:
        assert self._process.stdin
        # If the process has exited, or `stop` has closed the pipe, the reader thread reports that.
        with self._write_mutex, contextlib.suppress(BrokenPipeError, ValueError):
            self._process.stdin.write(" ".join(map(str, fields)) + "\n")

    def pause(self) -> None:
        """Stops the adapter's process group."""
        os.killpg(self._process.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, self._process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self) -> None:
        os.killpg(self._process.pid, signal.SIGCONT)

    def exit(self) -> None:
        """Lets the adapter exit without closing its clients, and expects status 0."""
        self.send("exit", "-")
        end = poll(lambda: os.waitid(os.P_PID, self._process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT))
        if not end:
            raise Violation(Rule.LATE, f"{self.name} did not exit within {TIMEOUT} s", TIMEOUT / 4)
        if end.si_status != 0:
            raise Violation(Rule.WRONG_RESULT,
                            f"{self.name} ended with status or signal {end.si_status}{self._last_words()}")
        self._log_reader.join(1)

    def kill(self) -> None:
        """Kills the adapter's process group. `stop` must still be called."""
        os.killpg(self._process.pid, signal.SIGKILL)

    def stop(self) -> None:
        assert self._process.stdin
        self.kill()
        self._process.wait()
        with contextlib.suppress(BrokenPipeError):
            self._process.stdin.close()

    def _read(self) -> None:
        assert self._process.stdout
        with self._process.stdout as lines:
            self._greeting.put(lines.readline().split())
            for line in lines:
                fields = line.split()
                if len(fields) < 2 or fields[1] not in self._listeners:
                    self._fail(f"the adapter wrote {line!r}, which names no known id")
                else:
                    self._listeners[fields[1]](fields[0], fields[2:])
        self._fail(f"the adapter has exited{self._last_words()}")

    def _read_log(self) -> None:
        assert self._process.stderr
        with self._process.stderr as lines:
            for line in lines:
                self.log.append(line.rstrip())

    def log_tail(self) -> str:
        return "".join(f"\n    {line}" for line in self.log[-30:])

    def _last_words(self) -> str:
        self._log_reader.join(1)
        return self.log_tail()

    def _fail(self, message: str) -> None:
        self._failure = message
        for listener in list(self._listeners.values()):
            listener("broken", [message])
