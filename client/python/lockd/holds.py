"""What the front ends know about a hold: who uses it, and who must be notified when it ends.

Application threads share this state without a mutex, because KeyboardInterrupt or a signal handler can interrupt them
anywhere. Each decision between threads is a single atomic operation on a list or a dict.
"""
import threading
import weakref
from collections.abc import Callable, Iterable
from typing import Any

from . import lock_pb2 as pb
from .core.operations import Acquire, Spec

Owner = Callable[[], Any]  # a weak reference to a thread or an asyncio task, or `nobody`
Callback = Callable[[], object]


def nobody() -> None:
    """The owner of a hold that was handed on."""


class Block:
    """One execution of a `with` statement."""
    hold: "Hold | None" = None

    def __init__(self, owner: Owner) -> None:
        self.owner = owner


class Hold(Acquire):
    """One acquisition of a lock. It protects at most one `with` block."""
    is_given_up = False  # release() was called, or the block has ended
    is_release_started = False
    is_loss_reported = False

    def __init__(self, spec: Spec, owner: Owner, lock: Any) -> None:
        super().__init__(spec)
        self.owner, self.lock = owner, weakref.ref(lock)
        self.caller = owner  # differs if a helper task acquires for its caller, as in asyncio.wait_for
        self.thread = threading.current_thread()
        self.on_lost: list[Callback] = []
        self.on_jeopardy: list[Callback] = []
        self.on_end: list[Callback] = []  # These run in the driver's thread, and must not block.
        self._claim: dict[str, Block | None] = {}

    def claim(self, block: Block | None) -> bool:
        """Reserves the hold for `block`, or for a release outside any block if `block` is None.

        Only the first claim takes effect. Returns whether the hold is now reserved as the caller has requested. After
        `end_block`, the hold counts as reserved for a release.
        """
        return self._claim.setdefault("winner", block) is block

    @property
    def block(self) -> Block | None:
        """The block that is running under this hold."""
        return self._claim.get("winner")

    def end_block(self) -> None:
        self.is_given_up = True
        self._claim["winner"] = None

    @property
    def user(self) -> Owner:
        """The thread or task that works under the hold. Report a change with `Driver.on_new_user`."""
        block = self.block
        return block.owner if block else self.owner

    def is_blocked_by(self, holds: Iterable["Hold"]) -> bool:
        """Returns whether this request, which the cluster has reported as busy, needs one of `holds` to end."""
        spec, held = self.spec, [(dict(hold.spec.claims), hold.spec.permits) for hold in holds]
        for name, mode in spec.claims:
            modes = {claims[name] for claims, _ in held if name in claims}
            if modes == {mode} == {pb.LOCK_MODE_PERMITS}:
                is_blocked = sum(permits for claims, permits in held if name in claims) + spec.permits > spec.of
            elif mode == pb.LOCK_MODE_SHARED and mode in modes:
                # A second reader is busy only behind a writer, and that writer waits for the first reader.
                is_blocked = len(spec.claims) == 1
            else:
                is_blocked = any({each, mode} != {pb.LOCK_MODE_SHARED, pb.LOCK_MODE_UPDATE} for each in modes)
            if is_blocked:
                return True
        return False

    @property
    def owner_kind(self) -> str:
        return "task" if hasattr(self.owner(), "get_coro") else "thread"

    def advice(self) -> str:
        """Returns the end of each message about a request for the owner's own hold."""
        scope = "in one task" if self.owner_kind == "task" else "inside the function that has entered the outer block"
        return (f"If another {self.owner_kind} will release the lock, call hand_on() before you pass it on. Blocks nest "
                f"only if both use rlock() with the same client, names and modes, {scope}")

    def describe_deadlock(self) -> str:
        return (f"lock '{self.spec.shown}' is already held by this {self.owner_kind}, so the request would wait forever. "
                + self.advice())


class HoldTable(dict[Hold, int]):
    """The granted holds of one client, each with the `id` of its user. Only the driver's thread changes the table.

    The user's weak reference would not do as a key, because it has no hash if the task is already gone.
    """

    def __init__(self) -> None:
        self.granted_at: dict[bytes, float] = {}  # for each held name, the time of its latest grant
        self._by_name: dict[bytes, dict[int, set[Hold]]] = {}  # by name, and then by the id of the user

    def used_by(self, user: Owner, name: bytes) -> list[Hold]:
        holds = list(self._by_name.get(name, {}).get(id(user()), ()))
        return [hold for hold in holds if hold.user == user]

    def add(self, hold: Hold, now: float) -> None:
        user_id = self[hold] = id(hold.owner())
        for name, _ in hold.spec.claims:
            self._by_name.setdefault(name, {}).setdefault(user_id, set()).add(hold)
            self.granted_at[name] = now

    def update_user(self, hold: Hold) -> None:
        old, new = self.get(hold), id(hold.user())
        if old is not None and old != new:
            self[hold] = new
            for name, _ in hold.spec.claims:
                self._by_name[name].setdefault(new, set()).add(hold)
                self._unlist(hold, name, old)

    def remove(self, hold: Hold) -> None:
        user_id = self.pop(hold)
        for name, _ in hold.spec.claims:
            self._unlist(hold, name, user_id)

    def _unlist(self, hold: Hold, name: bytes, user_id: int) -> None:
        by_user = self._by_name[name]
        by_user[user_id].remove(hold)
        if not by_user[user_id]:
            del by_user[user_id]
        if not by_user:
            del self._by_name[name], self.granted_at[name]
