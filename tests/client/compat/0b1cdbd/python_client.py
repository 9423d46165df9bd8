"""A program written against the Python client of release 0b1cdbd. python.txt starts the nodes for it."""
import inspect
import os
import ssl
import subprocess
import threading
import unittest
from pathlib import Path
from unittest import mock

import lockd

TIMEOUT = 30  # seconds; long because the machine may be busy


def lockctl(*arguments: str) -> str:
    return subprocess.run(["lockctl", "--timeout", "30s", *arguments], check=True, capture_output=True, text=True).stdout


class Declarations(unittest.TestCase):
    def test_exported_names(self) -> None:
        names = {"Client", "Denied", "Lock", "LockdError", "LockLost", "Refused", "TimedOut", "Unavailable", "tls_context"}
        self.assertLessEqual(names, set(lockd.__all__))
        self.assertTrue(Path(lockd.__file__).with_name("py.typed").exists())

    def test_exception_hierarchy(self) -> None:
        self.assertTrue(issubclass(lockd.LockdError, Exception))
        for error in (lockd.TimedOut, lockd.Unavailable, lockd.Refused, lockd.LockLost):
            self.assertTrue(issubclass(error, lockd.LockdError), error)
        self.assertTrue(issubclass(lockd.Denied, lockd.Refused))

    def test_default_arguments(self) -> None:
        for function, defaults in (
            (lockd.Client, {"endpoints": None, "ttl": 10, "owner": "", "tls": None, "token_file": None}),
            (lockd.Client.lock, {"wait": None, "shared": False, "permits": 0, "of": 0}),
            (lockd.tls_context, {"certificate": None, "key": None}),
        ):
            parameters = inspect.signature(function).parameters
            self.assertEqual({name: parameters[name].default for name in defaults}, defaults)


class Locks(unittest.TestCase):
    def setUp(self) -> None:
        self.client = lockd.Client(ttl=60, owner="shop")  # reads LOCKD_ENDPOINTS
        self.addCleanup(self.client.close)

    def test_with_block_holds_the_lock(self) -> None:
        with self.client.lock("block", wait=TIMEOUT) as lock:
            self.assertIsInstance(lock, lockd.Lock)
            self.assertIsInstance(lock.token, int)
            self.assertEqual((lock.name, lock.held), ("block", True))
            self.assertTrue(0 < lock.remaining <= 60)
            shown = lockctl("get", "block", "--json")
            self.assertIn(f'"{lock.token}"', shown)
            self.assertIn('"shop"', shown)
        self.assertEqual((lock.held, lock.remaining), (False, 0.0))
        with self.client.lock(name=b"block") as later:
            self.assertGreater(later.token, lock.token)

    def test_lock_is_held_from_the_call_until_release(self) -> None:
        lock = self.client.lock("plain")
        self.assertTrue(lock.held)
        with lockd.Client() as rival:
            for wait in (0, 0.05):
                with self.assertRaises(lockd.TimedOut):
                    rival.lock("plain", wait=wait)
            lock.release()
            lock.release()  # a second release does nothing
            rival.lock("plain", wait=TIMEOUT).release()

    def test_shared_locks_and_permits(self) -> None:
        with lockd.Client() as rival:
            with self.client.lock("read", shared=True), rival.lock("read", shared=True, wait=0):
                pass
            with self.client.lock("pool", permits=2, of=3):
                rival.lock("pool", permits=1, of=3, wait=0).release()
                with self.assertRaises(lockd.TimedOut):
                    rival.lock("pool", permits=2, of=3, wait=0)

    def test_forms_of_endpoints(self) -> None:
        address = os.environ["LOCKD_ENDPOINTS"]
        for endpoints in (address, f"{address},{address}", [address], iter([address])):
            with lockd.Client(endpoints=endpoints) as client:
                client.lock("endpoints").release()

    def test_close_releases_all_locks(self) -> None:
        lock = self.client.lock("closed")
        self.client.close()
        self.assertFalse(lock.held)
        lockctl("lock", "closed", "--wait", "30s", "--", "true")
        with self.assertRaises(lockd.Unavailable):
            self.client.lock("closed")

    def test_loss_calls_back_and_raises(self) -> None:
        lost = threading.Event()
        with self.assertRaises(lockd.LockLost):
            with self.client.lock("lost") as lock:
                lock.on_lost(callback=lost.set)
                lockctl("unlock", "lost")
                self.assertTrue(lost.wait(TIMEOUT))
                self.assertFalse(lock.held)

    def test_exception_of_the_block_propagates(self) -> None:
        with self.assertRaises(KeyError), self.client.lock("raises") as lock:
            raise KeyError
        self.assertFalse(lock.held)

    def test_invalid_arguments(self) -> None:
        self.assertRaises(ValueError, lockd.Client, ttl=0)
        self.assertRaises(ValueError, self.client.lock, "")
        self.assertRaises(ValueError, self.client.lock, "a", wait=-1)
        self.assertRaises(ValueError, self.client.lock, "a", shared=True, permits=1, of=2)
        self.assertRaises(ValueError, lockd.tls_context, "no-such-file")


class Identities(unittest.TestCase):
    def expect_billing(self, client: lockd.Client) -> None:
        with client:
            client.lock("billing/1").release()
            with self.assertRaises(lockd.Denied):
                client.lock("shop/1")

    def test_certificate_from_the_environment(self) -> None:
        with lockd.Client() as client:
            client.lock("shop/1").release()

    def test_certificate(self) -> None:
        context = lockd.tls_context("tls/authority.crt", "tls/billing-1.crt", Path("tls/billing-1.key"))
        self.assertIsInstance(context, ssl.SSLContext)
        self.expect_billing(lockd.Client(tls=context))

    def test_access_token(self) -> None:
        context = lockd.tls_context(authority=Path("tls/authority.crt"))
        self.expect_billing(lockd.Client(tls=context, token_file="cron.token"))
        with mock.patch.dict(os.environ, LOCKD_TOKEN_FILE="cron.token"):
            self.expect_billing(lockd.Client(tls=context))


if __name__ == "__main__":
    unittest.main()
