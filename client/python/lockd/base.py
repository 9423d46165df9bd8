"""The parts of a client and of a lock that never wait. The blocking and the asyncio front end derive from them."""
import contextvars
import ssl
import sys
import threading
import warnings
import weakref
from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from . import arguments, callbacks, clock, records
from .arguments import Duration, Name
from .core.operations import Config, Release, Spec
from .core.reads import Read, WatchCursor
from .driver import Driver, Warn
from .endpoints import parse_endpoints
from .errors import LockLost
from .holds import Block, Callback, Hold, Owner, nobody
from .identity import find_identity
from .stacks import Place
from .tls_files import File

L = TypeVar("L", bound="BaseLock")


class BaseClient:
    # An exiting interpreter may have cleared the globals of any module, including this one's `sys`.
    _is_finalizing = staticmethod(sys.is_finalizing)

    def __init__(self, endpoints: str | Iterable[str] | None = None, *, ttl: Duration = 10.0, owner: str = "",
                 tls: ssl.SSLContext | None = None, token_file: File | None = None, timeout: Duration = 10.0,
                 grace: Duration | None = None, connect_timeout: Duration | None = None) -> None:
        """Creates a client. It connects when it is first used.

        `endpoints`: addresses of some or all nodes. The default is LOCKD_ENDPOINTS, or else 127.0.0.1:7420.
        `ttl`: if this process dies, its locks are free after this time (1 to 3600 seconds).
        `owner`: the name that other clients see. The default is the host name and the process id.
        `tls`: see `tls_context`. The default comes from LOCKD_AUTHORITY, LOCKD_CERTIFICATE and LOCKD_KEY.
        `token_file`: a file with an access token. The default is LOCKD_TOKEN_FILE.
        `timeout`: how long to wait for the cluster to reply. It does not limit the wait for a busy lock.
        `grace`: if the connection closes, as in a crash, the locks are free after this time (normally 3 seconds or more).
        `connect_timeout`: how long a lock request waits if no node has ever replied. The default is
        LOCKD_CONNECT_TIMEOUT, or else no limit.
        """
        self._identity, self._given_owner = find_identity(tls, token_file), owner
        self._config = Config(parse_endpoints(endpoints), arguments.seconds("ttl", ttl, 1, 3600),
                              arguments.seconds("timeout", timeout, 0.1, 86400), arguments.owner_bytes(owner), clock.RATE_MIN,
                              0 if grace is None else arguments.seconds("grace", grace, 0, 3600),
                              arguments.connect_timeout(connect_timeout))
        self._nestings: dict[object, Any] = {}  # the open blocks of re-entrant locks
        self._is_closed = False
        self._successors: dict[Driver, Driver] = {}
        self._last_driver = Driver(self._config, self._identity)

    @property
    def _driver(self) -> Driver:
        """The driver of this process. A forked child starts its own at the first use, and so gets its own session."""
        while (driver := self._last_driver).is_inherited() and not self._is_closed and not sys.is_finalizing():
            new = Driver(self._config._replace(owner=arguments.owner_bytes(self._given_owner)), self._identity, driver)
            self._last_driver = self._successors.setdefault(driver, new)  # A mutex could be inherited while it is locked.
            if self._last_driver is not new:
                new.abandon()
        return driver

    def __del__(self) -> None:
        # Locks and watches refer to their client, so none of them is left at this point.
        if not self._is_finalizing() and hasattr(self, "_last_driver"):
            self._last_driver.abandon()

    def __reduce__(self) -> Any:
        raise TypeError("a lockd client cannot be copied or pickled: create one in each process")

    @staticmethod
    def _watch_cursor(name: Name | None, prefix: Name | None) -> WatchCursor:
        if (name is None) == (prefix is None):
            raise TypeError("watch() needs either name or prefix; prefix='' watches all locks")
        if name is None:
            return WatchCursor(b"", arguments.name_bytes(prefix, "prefix", 0))
        return WatchCursor(arguments.name_bytes(name), b"")


class BaseWatch:
    def __init__(self, cursor: WatchCursor) -> None:
        self._cursor = cursor
        self._is_closed = False

    @property
    def has_state(self) -> bool:
        """True if the events returned so far include a whole state, at the start or after the latest "restart" event.

        While it is False, `next` returns a "state" event without waiting, unless the watch is closed. If no lock is held,
        it is True at once. An AsyncWatch raises RuntimeError until it has started, so read this inside `async with`.
        """
        if not self._cursor.is_started:  # False would send the caller into a `next` that blocks if no lock is held.
            raise RuntimeError("the watch has not read its state yet; use has_state inside `async with client.watch(...)`")
        events = self._cursor.events  # The cursor appends a whole state at once.
        return not events or events[0].kind != "state"

    def close(self) -> None:
        """Ends the iteration within a second. Any thread may call it."""
        self._is_closed = True

    def _read_next(self, timeout: Duration | None) -> Read[records.Event | None]:
        deadline = clock.now() + arguments.time_limit("timeout", timeout)
        if not self._cursor.is_started:
            yield from self._cursor.start()
        while not self._cursor.events and not self._is_closed:
            yield from self._cursor.poll(deadline - clock.now())
            if clock.now() >= deadline:
                break
        return self._cursor.events.popleft() if self._cursor.events and not self._is_closed else None


class BaseLock:
    """Keeps track of which hold belongs to which thread or task.

    Every block runs under a hold of its own. In a thread or task that has entered a block, the properties and methods
    refer to the hold of its latest block. Elsewhere they refer to the latest hold.
    """

    # For each thread or task that has failed to acquire the lock, the holds that existed at its last failure.
    _failures: weakref.WeakKeyDictionary[object, tuple[Hold | None, ...]] | None = None
    _is_unused = False  # set by `once` until its job starts, so that the next holder still learns of an earlier crash

    def __init__(self, client: BaseClient, spec: Spec) -> None:
        self._explicit: Hold | None = None  # acquired outside a `with` statement; the next block takes it over
        self._latest: Hold | None = None
        self._client, self._driver, self._spec = client, client._driver, spec
        self._own: dict[Owner, Hold] = {}
        self._own_max = 16
        self._in_block: dict[Hold, list[Place]] = {}  # In the Hold, the frames would keep a dropped Lock alive.
        self._on_lost: list[Callback] = []  # for all future holds
        self._on_jeopardy: list[Callback] = []

    @staticmethod
    def _owner() -> Owner:
        raise NotImplementedError

    @property
    def name(self) -> str:
        """The name of the lock. Several names are joined by commas."""
        return self._spec.name

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(records.decode(name) for name, _ in self._spec.claims)

    @property
    def token(self) -> int:
        """The fencing token. Send it with each write, so that the resource can reject an earlier holder."""
        return self._acquired_hold().token

    @property
    def fence_floor(self) -> int:
        """The smallest token among the holders at the time of the grant.

        With a shared lock, several tokens are valid at once. A resource should reject such a holder only if its token
        is below the highest floor seen, or below the latest writer's token.
        """
        return self._acquired_hold().fence_floor

    @property
    def previous(self) -> str:
        """How the last writer's hold before this grant ended.

        It is one of "released", "expired", "disconnected", "revoked", "max_hold" and "unknown".
        """
        return records.hold_end(self._acquired_hold().previous)

    @property
    def remaining(self) -> float:
        """Seconds for which the lock stays held even if no node replies any more; 0.0 if it is lost or released."""
        hold = self._hold()
        return 0.0 if hold is None or hold.is_given_up else self._remaining(hold)

    @property
    def held(self) -> bool:
        """Whether the lock is still held. Reads only the clock. False in a child that was forked after the grant."""
        return self.remaining > 0

    @property
    def in_jeopardy(self) -> bool:
        """Whether work should wind down: renewals have failed for half of the time that they may, or the hold is over."""
        return not self.held or self._acquired_hold().is_in_jeopardy(clock.now())

    def hand_on(self: L) -> L:
        """Gives up the ownership of the hold, and returns the lock. Call it before you pass the lock to other code.

        Any thread or task may then release the hold, or take it over with a block. The caller's next request for the
        same name waits like any other. Raises RuntimeError if a block runs under the hold.
        """
        hold = self._acquired_hold()
        if hold.block:
            raise RuntimeError(f"lock '{self._spec.shown}' cannot be handed on, because the end of its block will release it: "
                               "acquire it without a `with` statement")
        hold.owner = hold.caller = nobody
        self._driver.on_new_user(hold)
        return self

    def __repr__(self) -> str:
        hold = self._hold()
        return f"<lockd.{type(self).__name__} {self.name!r} {f'token={hold.token}' if hold and self.held else 'not held'}>"

    def __reduce__(self) -> Any:
        raise TypeError("a lock cannot be copied or pickled: pass its token instead")

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        hold = None if is_finalizing() else getattr(self, "_latest", None)
        if hold and not hold.is_release_started and self._remaining(hold):
            message = (f"lock '{self._spec.shown}' was dropped without release(); it stays held until the program exits, "
                       "or until it expires after close()")
            self._driver.submit(Warn(f"{message}. As a decorator and under time limits, use @client.locked(); with "
                                     "`await`, use AsyncClient"))
            warnings.warn(message, ResourceWarning, stacklevel=2)

    def _hold(self) -> Hold | None:
        return self._own.get(self._owner(), self._latest) if self._own else self._latest

    def _acquired_hold(self) -> Hold:
        hold = self._hold()
        if hold is None:
            raise RuntimeError(f"lock '{self._spec.shown}' has not been acquired: use `async with` or `await`")
        return hold

    def _remaining(self, hold: Hold) -> float:
        return 0.0 if self._driver.is_inherited() else hold.remaining(clock.now())

    def _check_process(self) -> None:
        if self._driver.is_inherited():
            if self._latest:
                raise LockLost(f"lock '{self._spec.shown}' belongs to the process that this one was forked from: call lock() again")
            self._driver = self._client._driver  # The object was created before the fork, but never acquired.

    def _loss(self, hold: Hold) -> LockLost:
        cause = hold.loss or ("it was released" if hold.is_given_up else "its maximum hold time is over"
                              if clock.now() >= hold.ends_at else "the session was not renewed in time")
        return LockLost(f"lock '{self._spec.shown}' is lost: {cause}")

    def _excuse_lost_term(self) -> bool:
        """If this lock of an election was lost, logs the exception that is being handled, and returns True."""
        if not (self._latest and self._latest.loss) or self._client._is_closed:
            return False
        callbacks.LOG.exception("the leader of '%s' failed after the end of its term; campaigning again", self.name)
        return True

    def _is_in_block(self, owner: Owner) -> bool:
        hold = self._own.get(owner)
        block = hold.block if hold else None
        return block is not None and block.owner == owner

    def _add_on_lost(self, callback: Callback) -> None:
        if not self._is_in_block(self._owner()):
            self._on_lost.append(callback)
        if hold := self._hold():
            _call_when_lost(hold, callback)

    def _add_on_jeopardy(self, callback: Callback) -> None:
        if not self._is_in_block(self._owner()):
            self._on_jeopardy.append(callback)
        if (hold := self._hold()) and self.held:
            _call_in_jeopardy(hold, callback)

    def _set_own(self, owner: Owner, hold: Hold) -> None:
        if len(self._own) >= self._own_max:
            for ended in [each for each in list(self._own) if each() is None]:
                self._own.pop(ended, None)
            self._own_max = 2 * len(self._own) + 16
        self._own[owner] = hold

    def _adopt(self, hold: Hold) -> None:
        """Makes a newly granted hold the latest one, and gives it the callbacks that apply to all future holds."""
        self._latest = hold
        for callback in list(self._on_lost):
            _call_when_lost(hold, callback)
        for callback in list(self._on_jeopardy):
            _call_in_jeopardy(hold, callback)

    # ---- Blocks

    def _choose_hold(self, block: Block) -> Hold:
        """Returns the hold for a new block. The caller must acquire it unless it `is_done`."""
        self._check_process()
        if self._is_in_block(block.owner):
            raise RuntimeError(f"lock '{self._spec.shown}' is not re-entrant: the caller is already inside a block of the same "
                               "lock object. Use rlock() to nest it")
        hold = self._explicit
        if hold and self._may_take_over(hold, block.owner):
            block.hold = hold
            if hold.claim(block):
                if block.owner != hold.owner:
                    self._driver.on_new_user(hold)
                return hold
        hold = block.hold = Hold(self._spec, block.owner, self)
        hold.claim(block)
        return hold

    def _may_take_over(self, hold: Hold, owner: Owner) -> bool:
        """Returns whether a block of `owner` may run under the hold that was acquired outside a `with` statement."""
        return True

    def _start_block(self, block: Block, hold: Hold, places: list[Place]) -> bool:
        """Records that `block` runs under `hold`. Returns False if the hold is lost, so that the block must not run."""
        self._set_own(block.owner, hold)
        self._in_block[hold] = places
        if hold is not self._explicit:
            self._adopt(hold)
        return self._remaining(hold) > 0

    def _abort_block(self, block: Block) -> None:
        """Cleans up after `__enter__` has failed or was interrupted at any point."""
        if block.hold and block.hold.block is block:
            self._end_block(block.hold)
            self._driver.discard(block.hold, is_unused=True)

    def _abort(self) -> None:
        """Ends all blocks of an object that has a single user.

        A signal handler can raise an exception before the first statement of `__exit__`. Only code around the `with`
        statement can then release the lock.
        """
        for hold in list(self._in_block):
            self._end_block(hold)
            self._driver.discard(hold, self._is_unused)

    def _hold_of_ending_block(self) -> Hold:
        # A block can end in another thread or task than it began in, for example in a generator or an ExitStack.
        own = self._own.get(self._owner())
        holds = [own] if own and own in self._in_block else list(self._in_block)
        if len(holds) > 1:
            raise RuntimeError(f"lock '{self._spec.shown}' was not released: several blocks are running, and the caller has "
                               "entered none of them. Call lock() once for each block")
        return holds[0] if holds else self._acquired_hold()

    def _end_block(self, hold: Hold) -> None:
        hold.end_block()
        self._in_block.pop(hold, None)

    # ---- Releases

    def _record_failure(self, caller: Owner) -> None:
        if self._failures is None:
            self._failures = weakref.WeakKeyDictionary()
        if key := caller():
            self._failures[key] = (self._explicit, self._latest)

    @staticmethod
    def _may_be_helper(owner: Owner) -> bool:
        """Returns whether `owner` may have acquired a hold for the caller."""
        return False

    def _ignores_release(self, hold: Hold) -> bool:
        """If the caller has failed to acquire the lock, and `hold` is not its own, logs that and returns True."""
        if not self._failures or hold.is_given_up:
            return False
        caller, block = self._owner(), hold.block
        earlier, user = self._failures.get(caller()), block.owner if block else hold.caller
        if earlier is None or user in (caller, nobody) or (hold not in earlier and self._may_be_helper(user)):
            return False
        callbacks.LOG.warning("ignored a release() of lock '%s' by a %s that has failed to acquire it; release only after "
                              "acquiring, or let the owner call hand_on()", self.name,
                              "thread" if isinstance(caller(), threading.Thread) else "task")
        return True

    def _give_up(self, hold: Hold) -> bool:
        """Marks the hold as given up, and returns whether the caller may release it now.

        Returns False if another thread or task is running a block under the hold. The end of that block releases it.
        """
        hold.is_given_up = True
        return hold.claim(None) or hold.user == self._owner()

    def _start_release(self, hold: Hold) -> tuple[Release, bool] | None:
        """Returns the Release to submit, and whether the lock was held up to now.

        Returns None if a release has already started.
        """
        if hold.is_release_started:
            return None
        was_held = hold.remaining(clock.now()) > 0
        hold.is_release_started = True
        self._check_process()
        return Release(hold, self._is_unused), was_held

    def _finish_release(self, hold: Hold, was_held: bool) -> None:
        # A lease that runs out while the release is in flight is not a loss: the work was already done.
        if not was_held or hold.was_taken_away:
            raise self._loss(hold)


def _call_when_lost(hold: Hold, callback: Callback) -> None:
    hold.on_lost.append(callback)
    if hold.is_loss_reported:
        try:
            hold.on_lost.remove(callback)
        except ValueError:  # The thread that reports the loss has taken it.
            return
        callback()


def _call_in_jeopardy(hold: Hold, callback: Callback) -> None:
    hold.on_jeopardy.append(callback)
    if hold.is_in_jeopardy(clock.now()):
        callback()


CURRENT_LOCK: contextvars.ContextVar[BaseLock] = contextvars.ContextVar("lockd.current_lock")


def current_lock() -> BaseLock:
    """Returns the lock of the innermost running function that is decorated with `locked`."""
    try:
        return CURRENT_LOCK.get()
    except LookupError:
        raise RuntimeError("current_lock() must be called inside a function that is decorated with locked()") from None
