"""Clients and their requests as scenarios see them, and the oracle that checks every grant."""
import re
import threading
import time
from collections.abc import Callable, Mapping, Sequence

from . import api_ports
from .adapter import Adapter
from .locks import Lock
from .verdicts import TIMEOUT, Inconclusive, Rule, Violation

_TLS_FIELDS = ("LOCKD_AUTHORITY", "LOCKD_CERTIFICATE", "LOCKD_KEY", "LOCKD_TOKEN_FILE")
_EVENTS = {"granted": r"\d+( \w+)?", "failed": r"(timeout|cancelled|denied|unavailable|invalid|deadlock|error)( .*)?",
           "checked": "held|lost", "jeopardy": "", "lost": "", "released": "ok|lost|refused"}


class Oracle:
    """Checks exclusion and token order for all requests of one scenario.

    It compares no clocks. A hold is open from its `granted` event until the runner sends `release`. If a grant
    conflicts with open holds, the oracle asks their clients at once. The answers are later than the grant, so a
    client that still claims its lock has not reported the loss in time.
    """

    def __init__(self) -> None:
        self.changed = threading.Condition()  # guards the oracle and all of its requests
        self.highest_token = 0
        self.open_holds: list[Request] = []
        self._tokens: set[int] = set()
        self._highest_tokens: dict[Lock, int] = {}

    def record_grant(self, request: "Request") -> None:
        if not request.lock.fits(hold.lock for hold in self.open_holds):
            request.rivals = [(hold, hold.send_check()) for hold in self.open_holds
                              if set(hold.lock.names) & set(request.lock.names)]
        conflicting = [token for lock, token in self._highest_tokens.items() if not request.lock.fits([lock])]
        request.token_floor = max([request.token_floor, *conflicting, *self._tokens & {request.token}])
        self.highest_token = max(self.highest_token, request.token)
        self._tokens.add(request.token)
        self._highest_tokens[request.lock] = max(self._highest_tokens.get(request.lock, 0), request.token)
        self.open_holds.append(request)


class Client:
    """One client object in an adapter. The cluster shows its id as the owner of its sessions.

    If `ttl` and `timeout` are 0, it has its library's default settings.
    """

    def __init__(self, adapter: Adapter, oracle: Oracle, endpoints: Sequence[str], ttl: float, timeout: float,
                 identity: Mapping[str, str], reconnect_time: float, grace: float = 0) -> None:
        self.adapter = adapter
        self.oracle = oracle
        self.ttl = ttl
        # A client renews its session after a third of the TTL, and lockctl stops its command when half of the rest
        # has passed. So every client has a third of the TTL for an outage and for reconnecting.
        self.tolerated_outage = (grace or ttl) / 3 - reconnect_time
        self.requests: list[Request] = []
        self._is_closing = False
        self._closed = threading.Event()
        self._last_event = ""
        self.id = adapter.register("c", self._on_event)
        files = [identity.get(field, "-") for field in _TLS_FIELDS]
        if any(len(file.split()) != 1 for file in files):
            raise ValueError(f"the line protocol cannot carry the paths {files}; set TMPDIR to a path without spaces")
        if adapter.speaks_http:
            endpoints = [api_ports.address_of(endpoint) for endpoint in endpoints]
        adapter.send("open", self.id, ",".join(endpoints), round(ttl * 1000), round(timeout * 1000), *files,
                     *([f"grace={round(grace * 1000)}"] if grace else []))

    def request(self, lock: Lock, wait: float | None = None, cancellable: bool = False,
                options: Sequence[str] = ()) -> "Request":
        """Starts to acquire the lock, and returns at once."""
        request = Request(self, lock)
        self.requests.append(request)
        self.adapter.send("acquire", request.id, self.id, lock, "-" if wait is None else round(wait * 1000),
                          int(cancellable), *options)
        return request

    def acquire_and_repeat(self, lock: Lock, option: str) -> tuple["Request", "Request"]:
        """Acquires a free lock. Returns the hold, and the second request that `option` makes the adapter start."""
        second = Request(self, lock)
        self.requests.append(second)
        return self.acquire(lock, options=[f"{option}={second.id}"]), second

    def acquire(self, lock: Lock, wait: float | None = None, options: Sequence[str] = ()) -> "Request":
        """Acquires a lock that is free, or will be in a moment."""
        request = self.request(lock, wait, options=options)
        request.expect_granted()
        return request

    def start_close(self) -> None:
        """With the feature "early-close", guards may still be open. A second call does nothing."""
        if not self._is_closing:
            self._is_closing = True
            self.adapter.send("close", self.id)

    def close(self) -> None:
        """Closes the client. All of its requests must have ended."""
        self.start_close()
        if not self._closed.wait(TIMEOUT):
            raise Violation(Rule.LATE, f"{self.adapter.name} did not close {self.id} within {TIMEOUT} s")
        if self._last_event != "closed":
            raise Violation(Rule.PROTOCOL, f"{self.adapter.name}: expected 'closed {self.id}': {self._last_event}")

    def _on_event(self, event: str, fields: list[str]) -> None:
        self._last_event = " ".join([event, *fields])
        self._closed.set()


class Request:
    """One attempt to lock, and the hold that may result from it. The `expect` methods raise Violation."""

    def __init__(self, client: Client, lock: Lock) -> None:
        self.client = client
        self.lock = lock
        self.result = ""  # "granted", or the reason of the failure
        self.token = 0
        self.previous = ""  # if the adapter reports it
        self.was_queued = False  # set when a scenario has seen the request in the cluster's queue
        self.rivals: list[tuple[Request, int]] = []  # holds that were open at the grant, each with a check's index
        self.duration = 0.0  # from the command to the result, which is at least as long as the client took
        self.was_in_jeopardy = False
        self.message = ""  # explains a failure
        self._protocol_error = ""
        self._checks_sent = 0
        self._checks: list[str] = []
        self._was_notified = False
        self._release_result = ""
        self._oracle = client.oracle
        self.id = client.adapter.register("r", self._on_event)
        self.token_floor = self._oracle.highest_token
        self.started = time.monotonic()

    def __str__(self) -> str:
        return f"{self.client.adapter.name}'s request {self.id} ({self.lock})"

    def await_result(self, timeout: float | None = TIMEOUT) -> str:
        self._await(lambda: self.result, "return", timeout=timeout)
        return self.result

    def is_stopped_within(self, timeout: float | None) -> bool:
        """Waits for a signal that ends the guarded code: a loss, or a jeopardy from which the client cannot recover."""
        def is_stopped() -> bool:
            return self._was_notified or (self.was_in_jeopardy and "recovery" in self.client.adapter.unsupported)

        with self._oracle.changed:
            return bool(self._oracle.changed.wait_for(lambda: self._protocol_error or is_stopped(), timeout))

    def is_lost_within(self, timeout: float) -> bool:
        with self._oracle.changed:
            return self._oracle.changed.wait_for(lambda: self._was_notified, timeout)

    def expect_granted(self) -> None:
        if self.await_result() != "granted":
            raise self._unexpected_result("granted")
        claimed = [hold for hold, index in self.rivals if hold.await_check(index)]
        if not self.lock.fits(hold.lock for hold in claimed):
            raise Violation(Rule.OVERLAP, f"{self} was granted, and afterwards the lock was still reported as held "
                                          f"by {' and '.join(map(str, claimed))}")
        if self.token <= self.token_floor:
            raise Violation(Rule.TOKEN, f"{self} has token {self.token}, but an earlier grant had {self.token_floor}")

    def expect_failed(self, *reasons: str) -> None:
        if self.await_result() == "granted":
            self.expect_granted()  # Reports an overlap, if there is one.
        if self.result not in reasons:
            raise self._unexpected_result(" or ".join(reasons))

    def expect_waiting(self) -> None:
        if self.result == "granted":
            self.expect_granted()
            for hold, index in self.rivals:
                if not hold.await_check(index):
                    raise hold._false_loss()
        if self.result:
            raise self._unexpected_result("still waiting", Rule.WRONG_RESULT if self.token else Rule.GAVE_UP)

    def expect_held(self) -> None:
        if not self.await_check(self.send_check()) or self._was_notified:
            raise self._false_loss()

    def expect_jeopardy(self) -> None:
        self._await(lambda: self.was_in_jeopardy or self._was_notified, "signal jeopardy", Rule.WARNING)
        if not self.was_in_jeopardy:
            raise Violation(Rule.WARNING, f"{self} was lost without a jeopardy signal", self.client.ttl / 6)

    def expect_lost(self) -> None:
        """Expects the loss notification, after which the client must not claim the lock."""
        self._await(lambda: self._was_notified, "report the loss", Rule.HIDDEN_LOSS)
        if self.await_check(self.send_check()):
            raise Violation(Rule.HIDDEN_LOSS, f"{self} is reported as held after its loss notification")

    def release(self, is_lost: bool = False) -> None:
        """Leaves the guard, and expects it to report a loss if and only if `is_lost`."""
        with self._oracle.changed:
            self.allow_overlap()
            self.client.adapter.send("release", self.id)
        self._await(lambda: self._release_result, "finish its release")
        if is_lost and self._release_result == "ok":
            raise Violation(Rule.HIDDEN_LOSS, f"the guard of {self} ended normally although the lock was lost")
        if not is_lost and (self._release_result == "lost" or self._was_notified):
            raise self._false_loss()

    def expect_refused_work(self) -> None:
        """Expects the guard to have failed, because its code has returned unfinished work."""
        self._await(lambda: self._release_result, "leave its guard")
        if self._release_result != "refused":
            raise Violation(Rule.WRONG_RESULT, f"the guard of {self} ended normally although its work runs without the lock")

    def cancel(self) -> None:
        self.client.adapter.send("cancel", self.id)

    def allow_overlap(self) -> None:
        """Lets the oracle accept conflicting grants from now on."""
        with self._oracle.changed:
            if self in self._oracle.open_holds:
                self._oracle.open_holds.remove(self)

    def abandon(self) -> None:
        """Releases the lock without judging the result, so that a failed run does not block the others."""
        with self._oracle.changed:
            if self in self._oracle.open_holds:
                self.allow_overlap()
                self.client.adapter.send("release", self.id)

    def send_check(self) -> int:
        """Asks the client whether it holds the lock. Returns the index for await_check."""
        with self._oracle.changed:
            self.client.adapter.send("check", self.id)
            self._checks_sent += 1
            return self._checks_sent - 1

    def await_check(self, index: int) -> bool:
        if len(self._checks) <= index:  # A reply stays valid after the adapter has exited.
            self._await(lambda: len(self._checks) > index, "reply to a check")
        return self._checks[index] == "held"

    def _false_loss(self) -> Violation:
        return Violation(Rule.FALSE_LOSS, f"{self} reported a loss, with a TTL of {self.client.ttl} s",
                         self.client.tolerated_outage)

    def _unexpected_result(self, expected: str, rule: Rule = Rule.WRONG_RESULT) -> Exception:
        message = f"{self}: expected {expected}, got {self.result} after {self.duration:.1f} s {self.message}"
        if self.result == "unavailable" and not self.was_queued:
            return Inconclusive(message)  # A client may give up on a cluster that it has never reached.
        return Violation(rule, message)

    def _await(self, is_done: Callable[[], object], action: str, rule: Rule = Rule.LATE,
               timeout: float | None = TIMEOUT) -> None:
        with self._oracle.changed:
            if not self._oracle.changed.wait_for(lambda: self._protocol_error or is_done(), timeout):
                raise Violation(rule, f"{self} did not {action} within {timeout} s", TIMEOUT / 4)
            if self._protocol_error:
                raise Violation(Rule.PROTOCOL, f"{self}: {self._protocol_error}")

    def _on_event(self, event: str, fields: list[str]) -> None:
        text = " ".join(fields)
        with self._oracle.changed:
            is_result = event in ("granted", "failed")
            is_in_order = not self.result if is_result else self.result == "granted"
            if event == "broken":
                if not self._release_result and self.result in ("", "granted"):  # The adapter may exit after a request.
                    self._protocol_error = text
            elif event not in _EVENTS or not re.fullmatch(_EVENTS[event], text) or not is_in_order:
                self._protocol_error = f"unexpected line '{event} {self.id} {text}'"
            elif is_result:
                self.duration = time.monotonic() - self.started
                if event == "granted":
                    self.token, self.previous = int(fields[0]), "".join(fields[1:])
                    self._oracle.record_grant(self)
                    self.result = event
                else:
                    self.result, _, self.message = text.partition(" ")
            elif event == "checked":
                self._checks.append(text)
            elif event == "jeopardy":
                self.was_in_jeopardy = True
            elif event == "lost":
                self._was_notified = True
            else:
                self._release_result = text
            self._oracle.changed.notify_all()
