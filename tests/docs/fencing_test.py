"""The examples that teach fencing are safe when they are copied. It needs strace."""
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from nodes import BIN, TIMEOUT, shared_cluster

ROOT = Path(__file__).resolve().parents[2]


class SqlTest(unittest.TestCase):
    def test_token_columns_have_64_bits_in_every_database(self):
        """In SQLite, INTEGER has 64 bits too. In PostgreSQL and MySQL it has 32."""
        files = [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("client/examples/*.cc")]
        columns = [(file.name, kind) for file in files for kind in re.findall(r"\btoken ([A-Z]*INT(?!O)[A-Z ]*)", file.read_text())]
        self.assertTrue(columns)
        self.assertEqual([column for column in columns if not column[1].startswith("BIGINT")], [])


class FileTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.file = self.folder / "text"

    def write(self, *strace_flags):
        """Runs the example, and returns its exit status and the trace of its calls on the file and the folder."""
        done = subprocess.run(["strace", "-y", f"-P{self.folder}", f"-P{self.file}", f"-P{self.file}.new", *strace_flags,
                               "-ELSAN_OPTIONS=detect_leaks=0",  # LeakSanitizer cannot run in a traced process.
                               BIN / "example_fenced_file", "--endpoints", shared_cluster().endpoints[0], self.file],
                              capture_output=True, text=True, timeout=TIMEOUT)
        return done.returncode, done.stderr

    def assert_not_replaced(self, content, cause, *strace_flags):
        self.file.write_text(content)
        status, output = self.write(*strace_flags)
        self.assertEqual((status, self.file.read_text()), (1, content))
        self.assertRegex(output, f"fenced_file: .*{cause}")

    def test_a_write_is_durable_before_it_is_confirmed(self):
        status, trace = self.write()
        self.assertEqual(status, 0, trace)
        new = f"{self.file}.new"
        self.assertEqual(re.findall(r"(?m)^(write|fsync|rename)\w*\((?:\d+<(.*?)>)?", trace),
                         [("write", new), ("fsync", new), ("rename", ""), ("fsync", str(self.folder))] * 3)  # a read too

    def test_a_file_without_a_whole_token_admits_no_write(self):
        for content in ("", "\0" * 30, "21588", "21x\ntext", "\ntext", "9" * 30 + "\ntext"):
            with self.subTest(content):
                self.assert_not_replaced(content, "does not start with a token")

    def test_an_io_error_admits_no_write(self):
        for call in ("openat", "read", "write", "fsync"):
            with self.subTest(call):
                self.assert_not_replaced("1\ntext", "cannot", f"--inject={call}:error=EIO:when=1")


unittest.main()
