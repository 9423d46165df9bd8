"""Tests of leases with a simulated clock, and of the parsing of addresses and durations."""
import unittest
from unittest import mock

from lockd.arguments import connect_timeout, parse_duration
from lockd.core.lease import Lease
from lockd.core.wire import crc32c
from lockd.endpoints import parse_endpoints
from setting_cases import setting_cases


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
    def test_follows_the_common_grammar(self) -> None:
        for text, result in setting_cases("endpoints", "addresses"):
            for given in (text, [text], text.split(",")):
                with self.subTest(given):
                    if result == "refused":
                        self.assertRaisesRegex(ValueError, "address of", parse_endpoints, given)
                    else:
                        self.assertEqual(",".join(map(str, parse_endpoints(given))), result)

    def test_skips_a_port_without_a_host(self) -> None:
        for text, result in setting_cases("ports"):
            with self.assertLogs("lockd", "WARNING"):
                self.assertEqual(",".join(map(str, parse_endpoints(text))), result)

    def test_refuses_what_cannot_be_looked_up(self) -> None:
        for given in ([], "a..b:1", ".a", "a" * 64, "a\0b", "[a\0b]", "[::1::]"):
            with self.subTest(given), self.assertRaisesRegex(ValueError, "address of"):
                parse_endpoints(given)

    def test_asks_the_environment(self) -> None:
        with mock.patch.dict("os.environ", LOCKD_ENDPOINTS="a:1,b:2"):
            self.assertEqual(" ".join(map(str, parse_endpoints(None))), "a:1 b:2")
        for variables in ({}, {"LOCKD_ENDPOINTS": " , "}):
            with mock.patch.dict("os.environ", variables, clear=True):
                self.assertEqual(" ".join(map(str, parse_endpoints(None))), "127.0.0.1:7420")


class DurationTest(unittest.TestCase):
    def test_follows_the_common_grammar(self) -> None:
        for text, result in setting_cases("duration", "seconds"):
            with self.subTest(text):
                self.assertEqual(parse_duration(text), None if result == "refused" else int(result) / 1000)

    def test_the_variable_is_a_duration(self) -> None:
        with mock.patch.dict("os.environ", LOCKD_CONNECT_TIMEOUT=" 1d1.5s\n"):
            self.assertEqual(connect_timeout(None), 86401.5)


class ChecksumTest(unittest.TestCase):
    def test_is_crc32c(self) -> None:
        self.assertEqual(crc32c(b"123456789"), 0xE3069283)


unittest.main()
