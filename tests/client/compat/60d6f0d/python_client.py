"""A program that uses what release 60d6f0d added to the Python client."""
import asyncio
import subprocess
import unittest
import uuid
from contextlib import aclosing, closing
from datetime import datetime, timedelta
from pathlib import Path

import lockd

WAIT = timedelta(seconds=30)


def revoke(name):
    subprocess.run(["lockctl", "unlock", name, "--now", "--timeout", "30s"], check=True, capture_output=True)


class Blocking(unittest.TestCase):
    def setUp(self):
        self.client = self.enterContext(lockd.Client(ttl=2 * WAIT, owner="shop", timeout=WAIT))

    def test_exported_names(self):
        self.assertLessEqual({"AsyncClient", "AsyncElection", "AsyncLock", "AsyncRLock", "AsyncWatch", "Deadlock", "Election",
                              "Event", "Holder", "LockInfo", "RLock", "Watch", "current_lock"}, set(lockd.__all__))
        self.assertTrue(issubclass(lockd.Deadlock, lockd.Refused) and issubclass(lockd.Deadlock, RuntimeError))

    def test_several_names(self):
        key = uuid.UUID(int=1)
        with self.client.lock([key, Path("a/b"), b"c"], wait=WAIT) as lock:
            self.assertEqual(lock.names, (str(key), "a/b", "c"))
        with self.client.lock({"modes/a": "shared", "modes/b": "update"}):
            modes = {info.name: info.holders[0].mode for info in self.client.list(prefix="modes/")}
        self.assertEqual(modes, {"modes/a": "shared", "modes/b": "update"})

    def test_get(self):
        with self.client.lock("pool", permits=2, of=3, value="here", lock_delay=1) as lock:
            info = self.client.get(name="pool")
            self.assertEqual((info.name, info.status, info.waiters, info.previous), ("pool", "held", 0, "released"))
            holder, = info.holders
            self.assertEqual((holder.owner, holder.token, holder.mode, holder.permits, holder.of, holder.value),
                             ("shop", lock.fence_floor, "permits", 2, 3, b"here"))
            self.assertGreater(holder.session_id, 0)
            self.assertIsInstance(holder.since, datetime)
        self.client.lock("daily", at_least=timedelta(hours=1)).release()
        self.assertEqual(self.client.get("daily").status, "delayed")

    def test_watch_and_loss(self):
        with self.assertRaises(lockd.LockLost), self.client.lock("jobs/1") as lock, self.client.watch(prefix="jobs/") as watch:
            state = watch.next(timeout=WAIT)
            self.assertEqual((state.kind, state.name, state.owner, state.token, state.mode),
                             ("state", "jobs/1", "shop", lock.token, "exclusive"))
            lock.set_value(value=b"half")
            self.assertEqual(next(event for event in watch if event.kind == "value").value, b"half")
            revoke("jobs/1")
            end = next(event for event in watch if event.kind == "ended")
            self.assertEqual((end.reason, end.session_id, end.index > state.index), ("revoked", state.session_id, True))
            self.assertIsNone(watch.next(0.01))
            self.assertTrue(lock.wait_until_lost(timeout=WAIT))
        with self.client.lock("jobs/1") as lock:
            self.assertEqual(lock.previous, "revoked")

    def test_each_block_holds_the_lock(self):
        lock = self.client.lock("reused")
        with lock:
            first = lock.token
        with lock:
            self.assertTrue(lock.held and lock.token > first)
            with self.assertRaises(lockd.Deadlock):
                self.client.lock("reused")

    def test_decorator_and_rlock(self):
        @self.client.locked("tree", wait=WAIT, reentrant=True)
        def token():
            return lockd.current_lock().token

        with self.client.rlock("tree", wait=WAIT) as outer:
            first = outer.token
            with self.client.rlock("tree") as inner:
                self.assertEqual((inner.token, token()), (first, first))
            self.assertTrue(outer.held)
        self.assertGreater(token(), first)

    def test_election(self):
        election = self.client.election(name="primary")
        self.assertIsNone(election.leader())
        with closing(election.observe()) as leaders:
            with election.campaign(value="first", wait=WAIT) as term:
                self.assertEqual(next(leaders).token, term.token)
            self.assertIsNone(next(leaders))
        self.assertEqual(election.run(lead=lambda lock: election.leader().value, value="second"), b"second")


class Asyncio(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.client = await self.enterAsyncContext(lockd.AsyncClient(ttl=60, owner="shop", timeout=30))

    async def test_locks_and_reads(self):
        async with self.client.lock(["async/a", "async/b"], wait=WAIT, shared=True) as lock:
            self.assertEqual([info.holders[0].token for info in await self.client.list("async/")], [lock.token] * 2)
            other = lockd.AsyncClient()
            with self.assertRaises(lockd.TimedOut):
                await other.lock("async/a", wait=0)
            await other.close()
        lock = await self.client.lock("async/a").acquire()
        await lock.set_value("here")
        self.assertEqual((await self.client.get("async/a")).holders[0].value, b"here")
        await lock.release()
        self.assertFalse(lock.held)

    async def test_watch_and_loss(self):
        lost = asyncio.Event()
        with self.assertRaises(lockd.LockLost):
            async with self.client.lock("lost") as lock, self.client.watch("lost") as watch:
                lock.on_lost(lost.set)
                self.assertEqual((await watch.next(WAIT)).kind, "state")
                revoke("lost")
                async for event in watch:
                    if event.kind == "ended":
                        break
                self.assertTrue(await lock.wait_until_lost(WAIT))
                await lost.wait()

    async def test_decorator_and_rlock(self):
        @self.client.locked("async-tree", reentrant=True)
        async def token():
            return lockd.current_lock().token

        async with self.client.rlock("async-tree") as outer:
            self.assertEqual(await token(), outer.token)

    async def test_election(self):
        election = self.client.election("async-primary")
        async with election.campaign("first", wait=WAIT) as term, aclosing(election.observe()) as leaders:
            self.assertEqual((await anext(leaders)).token, term.token)
        self.assertEqual((await election.run(lambda lock: election.leader(), value="second")).value, b"second")


if __name__ == "__main__":
    unittest.main()
