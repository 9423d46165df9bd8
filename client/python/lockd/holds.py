"""What the front ends know about a hold: who uses it, and who must be notified when it ends.

Application threads share this state without a mutex, because KeyboardInterrupt or a signal handler can interrupt them
anywhere. Each decision between threads is a single atomic operation on a list or a dict.
"""
import os
import threading
import weakref
from collections.abc import Callable, Collection, Sequence
from types import FrameType
from typing import Any

from . import lock_pb2 as pb
from .core.operations import Acquire, Spec

Owner = weakref.ref[Any]  # refers to a thread, or to an asyncio task
Callback = Callable[[], object]


class Frames(list[FrameType]):
    """A list that supports weak references."""


class Block:
    """One execution of a `with` statement."""
    hold: "Hold | None" = None

    def __init__(self, owner: Owner, frames: Frames | None = None) -> None:
        self.owner = owner
        # The Lock owns the frames. Their variables refer to it, so a strong reference would keep a dropped Lock alive.
        self._frames = weakref.ref(frames) if frames else None

    @property
    def frames(self) -> Sequence[FrameType]:
        """The frames of the `with` statements that have entered the block. Only the blocking front end has them."""
        return (self._frames() if self._frames else None) or ()


class Hold(Acquire):
    """One acquisition of a lock. It protects at most one `with` block."""
    is_given_up = False  # release() was called, or the block has ended
    is_release_started = False
    is_loss_reported = False
    lock: Callable[[], object] | None = None  # a weak reference to the Lock that `Client.lock` has returned
    blockers: Sequence["Hold"] = ()  # While the request waits, these holds of the same thread may be blocking it.
    tasks: Sequence[Owner] = ()  # With asyncio: the known ancestors of the acquiring task, and then that task.

    def __init__(self, spec: Spec, owner: Owner) -> None:
        super().__init__(spec)
        self.owner = owner
        self.thread = threading.current_thread()
        self.on_lost: list[Callback] = []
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

    def is_used_by(self, owner: Owner) -> bool:
        block = self.block
        return (block.owner if block else self.owner) == owner

    def is_used_by_any(self, tasks: Sequence[Owner]) -> bool:
        """Returns whether one of `tasks` uses the hold.

        A task also counts as the user if it has started a helper task that acquired the hold and has since ended, as
        `asyncio.wait_for` does.
        """
        if any(map(self.is_used_by, tasks)):
            return True
        if self.block or len(self.tasks) < 2 or self.tasks[-2] not in tasks:
            return False
        helper = self.tasks[-1]()
        return helper is None or bool(helper.done())


class HoldIndex:
    """The holds of all clients in this process, by cluster and name. Only driver threads use it."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._mutex = threading.Lock()
        self._holds: dict[tuple[int, bytes], set[Hold]] = {}

    def add(self, cluster_id: int, hold: Hold) -> None:
        with self._mutex:
            for name, _ in hold.spec.claims:
                self._holds.setdefault((cluster_id, name), set()).add(hold)

    def remove(self, cluster_id: int, hold: Hold) -> None:
        with self._mutex:
            for name, _ in hold.spec.claims:
                holds = self._holds[cluster_id, name]
                holds.remove(hold)
                if not holds:
                    del self._holds[cluster_id, name]

    def own_blockers(self, cluster_id: int, request: Hold, among: Collection[Hold] | None = None,
                     with_ancestors: bool = False) -> list[Hold]:
        """Returns the holds that block `request` and belong to the request's own thread or task.

        Call it only after the cluster has reported the lock as busy. If `among` is given, only those holds are
        considered. With `with_ancestors`, the holds of the task's ancestors count too.
        """
        spec, blockers = request.spec, []
        for name, mode in spec.claims:
            with self._mutex:
                holds = list(self._holds.get((cluster_id, name), ()))
            if among is not None:
                holds = [hold for hold in holds if hold in among]
            own = [hold for hold in holds if not hold.is_release_started and not hold.loss
                   and (hold.is_used_by_any(request.tasks) if with_ancestors else hold.is_used_by(request.owner))]
            modes = {dict(hold.spec.claims)[name] for hold in own}
            if modes == {mode} == {pb.LOCK_MODE_PERMITS}:
                is_blocked = sum(hold.spec.permits for hold in own) + spec.permits > spec.of
            elif modes == {mode} == {pb.LOCK_MODE_SHARED}:
                # A second reader is busy only behind a writer, and that writer waits for the first reader.
                is_blocked = len(spec.claims) == 1
            else:
                is_blocked = any({held, mode} != {pb.LOCK_MODE_SHARED, pb.LOCK_MODE_UPDATE} for held in modes)
            if is_blocked:
                blockers += own
        return blockers


INDEX = HoldIndex()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=INDEX.reset)
