"""The four clients of the binary protocol have the constants that its reference lists."""
import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MILLISECONDS = {"": 1, "ms": 1, "s": 1000, "millisecond": 1, "second": 1000}
OPTIONS = {"connect_timeout": "dial_timeout"}  # of C++, where they have other names


def read(*paths):
    return "".join((ROOT / path).read_text() for path in paths)


def constants(pattern, text):
    """Returns counts and milliseconds by names without separators. The pattern has a name, a number and a unit."""
    return {re.sub("[ _]", "", OPTIONS.get(name, name)).lower(): round(float(number.replace("'", "")) * MILLISECONDS[unit.lower()])
            for name, number, unit in re.findall(pattern, text, re.MULTILINE)}


class ClientConstantsTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        section = read("docs/reference/protocol.md").split("#### Constants\n")[1].split("\n#")[0]
        self.table = constants(r"^\| ([a-z ]+) \| (\d+) ?(ms|s|) \|", section)
        self.assertEqual(len(self.table), section.count("\n|") - 2)

    def test_cpp(self):
        def find(*paths):
            return constants(r"constexpr \w+ k(\w+) = ([\d']+)();", read(*paths).replace("Ms", ""))

        found = find("client/session/link/timers.h", "client/net/spare_budget.h", "client/net/spare_budget.cc")
        found["leaderpoll"] = find("protocol/opcode.h")["leaderpoll"]
        options = read("client/include/lockd/options.h").replace("kDefaultTimeout", "connect_timeout")
        found |= constants(r"milliseconds (connect_timeout|backoff_\w+)\{([\d']+)()\}", options)
        self.assertEqual(found, self.table)

    def test_python(self):
        text = re.sub(r"(\.\d+)$", r"\1s", read("client/python/lockd/core/timers.py"), flags=re.MULTILINE)
        self.assertEqual(constants(r"^(\w+) = ([\d.]+)(s?)$", text), self.table)

    def test_go(self):
        self.assertEqual(constants(r"^\t(\w+) += (\d+)(?: \* time\.(\w+))?$", read("client/go/timers.go")), self.table)

    def test_java(self):
        text = read("client/java/src/main/java/lockd/Timers.java")
        self.assertEqual(constants(r"static final \w+ (\w+) = (\d+)(?: \* (\w+))?;", text), self.table)


unittest.main()
