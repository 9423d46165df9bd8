"""Tests of leases with a simulated clock, and of the parsing of addresses."""
import unittest
from unittest import mock

from lockd.core.lease import Lease
from lockd.core.wire import crc32c
from lockd.endpoints import parse_endpoints


class LeaseTest(unittest.TestCase):
    def setUp(self) -> None:
        self.now = 100.0
        self.lease = Lease(10, sent=99)

    def test_counts_from_the_sending(self) -> None:
        self.assertEqual(self.lease.remaining(self.now), 9)
        self.now = 105
        self.lease.renew(sent=103, now=self.now)
        self.assertEqual(self.lease.remaining(self.now), 8)

    def test_an_older_answer_does_not_shorten_it(self) -> None:
        self.lease.renew(sent=95, now=self.now)
        self.assertEqual(self.lease.remaining(self.now), 9)

    def test_is_over_at_the_deadline_and_not_before(self) -> None:
        self.now = 108.5
        self.assertEqual(self.lease.remaining(self.now), 0.5)
        self.now = 109
        self.assertEqual(self.lease.remaining(self.now), 0)

    def test_an_answer_after_the_deadline_comes_too_late(self) -> None:
        self.now = 109
        self.lease.renew(sent=108, now=self.now)  # `remaining` has not been called before.
        self.assertEqual(self.lease.remaining(self.now), 0)

    def test_stays_over_when_it_was_ended(self) -> None:
        self.lease.end()
        self.lease.renew(sent=100, now=self.now)
        self.assertEqual(self.lease.remaining(self.now), 0)


class EndpointsTest(unittest.TestCase):
    def test_reads_addresses(self) -> None:
        for given, expected in (
            ("node-a:7430", "node-a:7430"),
            ("node-a, node-b:1", "node-a:7420 node-b:1"),
            ("[::1]:7430,[fe80::1]", "[::1]:7430 [fe80::1]:7420"),
            (["10.0.0.1"], "10.0.0.1:7420"),
        ):
            with self.subTest(given):
                self.assertEqual(" ".join(map(str, parse_endpoints(given))), expected)

    def test_refuses_what_is_none(self) -> None:
        for given in ("", "a,,b", "a:", "a:0", "a:65536", "::1", "a:b", "http://a:1", [],
                      "a..b:1", ".a", "a" * 64, "a\0b", "a/b", "[a]:1", "[1.2.3.4]", "[::1::]"):
            with self.subTest(given), self.assertRaisesRegex(ValueError, "address of"):
                parse_endpoints(given)

    def test_asks_the_environment(self) -> None:
        with mock.patch.dict("os.environ", LOCKD_ENDPOINTS="a:1,b:2"):
            self.assertEqual(" ".join(map(str, parse_endpoints(None))), "a:1 b:2")
        with mock.patch.dict("os.environ", clear=True):
            self.assertEqual(" ".join(map(str, parse_endpoints(None))), "127.0.0.1:7420")


class ChecksumTest(unittest.TestCase):
    def test_is_crc32c(self) -> None:
        self.assertEqual(crc32c(b"123456789"), 0xE3069283)


unittest.main()
