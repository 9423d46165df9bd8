"""Property test: seeded random programs use and misuse the public API, and an oracle checks what the client promises.

    misuse_test.py [FIRST_SEED [COUNT]]

A program has three workers, which are threads or asyncio tasks. They share two clients and some lock objects. They nest,
reuse, share, release, interrupt and cancel locks, call the client from callbacks, and close it, while an operator ends
holds and sessions and a proxy cuts connections. The oracle requires that

- a block starts only under a hold that the cluster knows, and still has it at its end, unless the lock reports a loss;
- two conflicting blocks overlap only if one of them reports a loss;
- a loss is reported only if something in the program can have caused it;
- only documented exceptions occur, no worker hangs, and nothing is held or queued at the end.

The seed determines the programs but not the scheduling of threads, so a replay may need several runs.
"""
import asyncio
import contextlib
import faulthandler
import logging
import os
import random
import re
import socket
import sys
import threading
import time
import traceback
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from typing import Any, NamedTuple

import lockd
from forwarder import Forwarder
from interrupts import interrupt_at
from lockd import lock_pb2 as pb
from lockd.core import wire
from nodes import BIN, TIMEOUT, eventually, shared_cluster
from raw_connection import RawConnection

FIRST_SEED = int(sys.argv[1]) if len(sys.argv) > 1 else 0
COUNT = int(sys.argv[2]) if len(sys.argv) > 2 else 1 if len(sys.argv) > 1 else 24
NAMES = "abc"
HARMLESS_ACTIONS = {"block": 10, "shared object": 10, "rlock": 4, "decorator": 4, "plain": 4, "abort": 8, "raise": 2,
                    "set value": 2, "callback": 2, "cut": 1, "hand on": 4}
HARMFUL_ACTIONS = {"release": 3, "unlock": 3, "end session": 1, "close": 1}  # only for odd seeds
UNLOCK, END_SESSION = 71, 72
wire._FROM_NODE |= {UNLOCK: pb.UnlockReply, END_SESSION: pb.EndSessionReply}  # for RawConnection
logging.getLogger("lockd").setLevel(logging.ERROR)


class Step(NamedTuple):
    action: str
    client: int
    names: str
    shared: bool
    wait: Any
    number: int  # the point of an interrupt, or the loop iterations before a cancellation
    body: list[Any]  # of steps


def generate(chance: random.Random, with_losses: bool, highest_held: str = "", depth: int = 0) -> list[Step]:
    """Returns random steps. Only a request for higher names waits for long, so the program itself has no deadlock."""
    steps = []
    for _ in range(chance.randint(0, 2) if depth else 6):
        weights = HARMLESS_ACTIONS | (HARMFUL_ACTIONS if with_losses else {})
        [action] = chance.choices(list(weights), list(weights.values()))
        names = "".join(sorted(chance.sample(NAMES, chance.choice([1, 1, 1, 2]))))
        short = [0, 1e-9, timedelta(milliseconds=3)]
        wait = chance.choice(short + [None, None, timedelta.max, float("inf")] * 2 if names[0] > highest_held else short)
        body = generate(chance, with_losses, max(highest_held, names[-1]), depth + 1) if depth < 2 else []
        steps.append(Step(action, chance.randrange(2), names, chance.random() < 0.3, wait, chance.randrange(90), body))
    return steps


class Visit:
    """One run of a block's code."""

    def __init__(self, token: int, step: Step) -> None:
        self.token, self.step = token, step
        self.has_reported_loss = False


class Run:
    """The state of one program, its oracle, and the steps that are the same for both front ends."""

    def __init__(self, seed: int, client_class: Any, stack: contextlib.ExitStack) -> None:
        chance = random.Random(seed)
        self.programs = [generate(chance, seed % 2 == 1) for _ in range(3)]
        self.prefix = f"{client_class.__name__}/{seed}/"
        host, port = shared_cluster().endpoints[0].split(":")
        self.proxy = stack.enter_context(Forwarder(shared_cluster().endpoints))
        self.operator = stack.enter_context(contextlib.closing(RawConnection(socket.create_connection((host, int(port))))))
        self.client_class = client_class
        self.clients = [self.new_client() for _ in range(2)]
        self.objects: dict[object, Any] = {}
        self.mutex = threading.RLock()
        self.inside: set[Visit] = set()
        self.overlaps: list[tuple[Visit, Visit]] = []
        self.unprotected: list[Visit] = []
        self.may_lose = False  # A step has done something that can end a hold.
        self.violations: list[str] = []
        self.visits = 0

    def new_client(self) -> Any:
        return self.client_class(self.proxy.address, ttl=3600, timeout=TIMEOUT)

    def arguments(self, step: Step) -> dict[str, Any]:
        return {"name": [self.prefix + name for name in step.names], "shared": step.shared, "wait": step.wait}

    def ask(self, opcode: int, request: Any) -> Any:
        with self.mutex:
            return self.operator.call(opcode, request)

    def holds(self, name: str) -> Any:
        return self.ask(wire.GET, pb.GetLockRequest(name=(self.prefix + name).encode())).lock

    def disturb(self, step: Step) -> None:
        if step.action == "cut":
            self.proxy.reconnect(shared_cluster().endpoints)
        elif holds := self.holds(step.names[0]).holds:
            self.may_lose = True
            if step.action == "end session":
                self.ask(END_SESSION, pb.EndSessionRequest(session_id=holds[0].session_id, is_now=True))
            elif holds[0].token:
                self.ask(UNLOCK, pb.UnlockRequest(name=(self.prefix + step.names[0]).encode(), token=holds[0].token,
                                                  is_now=step.shared))

    @contextlib.contextmanager
    def guard(self) -> Iterator[list[Visit]]:
        """Surrounds a whole `with` statement, to see the exception that ends it."""
        visits: list[Visit] = []
        try:
            yield visits
        except (lockd.LockLost, KeyError, asyncio.CancelledError) as error:
            for visit in visits:  # A block that ends with its own exception has no other way to report a loss.
                visit.has_reported_loss |= self.may_lose
            if isinstance(error, asyncio.CancelledError):
                raise
            if isinstance(error, lockd.LockLost) and not self.may_lose:
                self.violations.append(f"false loss: {error}")
        except lockd.TimedOut:
            pass
        except (lockd.Unavailable, RuntimeError) as error:
            is_closed = isinstance(error, lockd.Unavailable) and self.may_lose and "closed" in str(error)
            if not is_closed and not re.search("not re-entrant|has not been acquired", str(error)):
                raise

    @contextlib.contextmanager
    def visit(self, lock: Any, step: Step, visits: list[Visit]) -> Iterator[None]:
        """Surrounds the code of a block."""
        visit = Visit(lock.token, step)

        def check() -> None:
            if any(visit.token not in [hold.token for hold in self.holds(name).holds] for name in step.names):
                self.unprotected.append(visit)

        with self.mutex:
            self.visits += 1
            self.overlaps += [(visit, other) for other in self.inside if set(step.names) & set(other.step.names)
                              and not (step.shared and other.step.shared) and not self.is_nested(visit, other)]
            self.inside.add(visit)
        visits.append(visit)
        try:
            check()
            yield
        finally:
            check()
            with self.mutex:
                self.inside.remove(visit)
            visit.has_reported_loss = not lock.held
            if visit.has_reported_loss and not self.may_lose:
                self.violations.append(f"held is false without a cause in {step}")
            # Only the outermost block of a re-entrant lock releases it, and so learns of an immediate unlock.
            visit.has_reported_loss |= self.may_lose and step.action == "rlock"

    @staticmethod
    def is_nested(visit: Visit, other: Visit) -> bool:
        return visit.token == other.token and visit.step.action == other.step.action == "rlock"

    def verdict(self) -> list[str]:
        def leftovers() -> list[Any]:
            return [lock for lock in map(self.holds, NAMES) if lock.holds or lock.waiters]

        if not self.violations and not eventually(lambda: not leftovers()):
            self.violations.append(f"left behind: {leftovers()}")
        self.violations += [f"no lock and no reported loss in {visit.step}"
                            for visit in self.unprotected if not visit.has_reported_loss]
        self.violations += [f"overlap of {a.step} and {b.step}"
                            for a, b in self.overlaps if not (a.has_reported_loss or b.has_reported_loss)]
        return self.violations


class BlockingRun(Run):
    def execute(self) -> list[str]:
        workers = [threading.Thread(target=self.work, args=(steps,), daemon=True) for steps in self.programs]
        for worker in workers:
            worker.start()
        deadline = time.monotonic() + TIMEOUT
        for worker in workers:
            worker.join(deadline - time.monotonic())
        if any(worker.is_alive() for worker in workers):
            faulthandler.dump_traceback()
            self.violations.append("a worker hangs")
        self.verdict()  # This comes before close(), which would hide a leaked hold.
        for client in self.clients:
            client.close()
        return self.violations

    def work(self, steps: list[Step]) -> None:
        try:
            self.perform(steps, None)
        except BaseException:
            self.violations.append(traceback.format_exc())

    def perform(self, steps: list[Step], outer: Any) -> None:
        for step in steps:
            if step.action == "raise" and outer:
                raise KeyError
            with self.guard() as visits:
                self.step(step, outer, visits)

    def step(self, step: Step, outer: Any, visits: list[Visit]) -> None:
        client, arguments = self.clients[step.client], self.arguments(step)

        def body(lock: Any) -> None:
            with self.visit(lock, step, visits):
                self.perform(step.body, lock)

        def block(guard: Any) -> None:
            with guard as lock:
                body(lock)

        def empty_block() -> None:
            with client.lock(**arguments):
                pass

        def from_callback() -> None:
            with contextlib.suppress(lockd.LockdError):
                client.lock(**arguments | {"wait": 0}).release()

        match step.action:
            case "block":
                block(client.lock(**arguments))
            case "rlock":
                block(client.rlock(**arguments))
            case "shared object":
                if (key := (client, step.names, step.shared)) not in self.objects:
                    self.objects[key] = lock = client.lock(**arguments | {"wait": 0.005})
                    block(lock)
                block(self.objects[key])
            case "decorator":
                client.locked(**arguments)(lambda: body(lockd.current_lock()))()
            case "plain":
                lock = client.lock(**arguments)
                try:
                    body(lock)
                finally:
                    lock.release()
                    lock.release()
            case "hand on":
                lock = client.lock(**arguments).hand_on()
                with ThreadPoolExecutor(1) as worker:
                    worker.submit(block, lock).result()
            case "abort":
                interrupt_at(step.number, empty_block)
            case "release" if self.objects:
                self.may_lose = True
                list(self.objects.values())[step.number % len(self.objects)].release()
            case "set value" if outer:
                outer.set_value("value")
            case "callback" if outer:
                outer.on_lost(from_callback)
            case "close":
                self.may_lose = True
                self.clients[step.client] = self.new_client()
                client.close()
            case "unlock" | "end session" | "cut":
                self.disturb(step)


class AsyncRun(Run):
    def execute(self) -> list[str]:
        return asyncio.run(self.main())

    async def main(self) -> list[str]:
        done, hanging = await asyncio.wait([asyncio.create_task(self.perform(steps, None)) for steps in self.programs],
                                           timeout=TIMEOUT)
        for task in hanging:
            task.print_stack()
            self.violations.append("a worker hangs")
        self.violations += ["".join(traceback.format_exception(task.exception())) for task in done if task.exception()]
        await asyncio.to_thread(self.verdict)  # This comes before close(), which would hide a leaked hold.
        for client in self.clients:
            await client.close()
        return self.violations

    async def perform(self, steps: list[Step], outer: Any) -> None:
        for step in steps:
            if step.action == "raise" and outer:
                raise KeyError
            with self.guard() as visits:
                await self.step(step, outer, visits)

    async def step(self, step: Step, outer: Any, visits: list[Visit]) -> None:
        client, arguments = self.clients[step.client], self.arguments(step)

        async def body(lock: Any) -> None:
            with self.visit(lock, step, visits):
                await asyncio.sleep(0)
                await self.perform(step.body, lock)

        async def block(guard: Any) -> None:
            async with guard as lock:
                await body(lock)

        async def decorated() -> None:
            await body(lockd.current_lock())

        async def from_callback() -> None:
            with contextlib.suppress(lockd.LockdError):
                async with client.lock(**arguments | {"wait": 0}):
                    pass

        match step.action:
            case "block":
                await block(client.lock(**arguments))
            case "rlock":
                await block(client.rlock(**arguments))
            case "shared object":
                key = (client, step.names, step.shared)
                await block(self.objects.setdefault(key, client.lock(**arguments | {"wait": 0.005})))
            case "decorator":
                await client.locked(**arguments)(decorated)()
            case "plain":
                lock = await client.lock(**arguments)
                try:
                    await body(lock)
                finally:
                    await lock.release()
                    await lock.release()
            case "hand on":
                lock = (await client.lock(**arguments)).hand_on()
                try:
                    await asyncio.create_task(block(lock))
                except asyncio.CancelledError:  # The task may never have started.
                    with contextlib.suppress(lockd.LockLost):
                        await lock.release()
                    raise
            case "abort":
                task = asyncio.create_task(self.perform([step._replace(action="block")], None))
                await asyncio.sleep(step.number / 30_000)
                while task.cancel():  # The later cancellations hit the cleanup.
                    await asyncio.sleep(0)
                if not task.cancelled():
                    task.result()
            case "release" if self.objects:
                self.may_lose = True
                await list(self.objects.values())[step.number % len(self.objects)].release()
            case "set value" if outer:
                await outer.set_value("value")
            case "callback" if outer:
                outer.on_lost(from_callback)
            case "close":
                self.may_lose = True
                self.clients[step.client] = self.new_client()
                await client.close()
            case "unlock" | "end session" | "cut":
                self.disturb(step)


class MisuseTest(unittest.TestCase):
    def check(self, run_class: type[BlockingRun | AsyncRun], client_class: type) -> None:
        visits = 0
        for seed in range(FIRST_SEED, FIRST_SEED + COUNT):
            with contextlib.ExitStack() as stack:
                run = run_class(seed, client_class, stack)
                violations = run.execute()
            if violations:
                self.fail(f"seed {seed}: {violations[0]}\nreplay: LOCKD_BIN={BIN} PYTHONPATH={os.environ.get('PYTHONPATH')} "
                          f"{sys.executable} {__file__} {seed}")
            visits += run.visits
        self.assertGreater(visits, COUNT, "the programs hardly ever got a lock")

    def test_blocking(self) -> None:
        self.check(BlockingRun, lockd.Client)

    def test_asyncio(self) -> None:
        self.check(AsyncRun, lockd.AsyncClient)


unittest.main(argv=sys.argv[:1])
