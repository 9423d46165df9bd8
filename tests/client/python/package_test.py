"""The copies in the Python package match the rest of the repository. Arguments: protoc, version of lockd."""
import subprocess
import sys
import tempfile
import tomllib
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
MESSAGES = ROOT / "client/python/lockd/lock_pb2.py"
PROTOC, VERSION = sys.argv[1:]


class PackageTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = folder.name

    def test_messages_are_current(self) -> None:
        subprocess.run([PROTOC, f"--python_out={self.folder}", f"-I{ROOT}", "protocol/lock.proto"], check=True)
        made = Path(self.folder, "protocol/lock_pb2.py").read_bytes()
        self.assertTrue(made == MESSAGES.read_bytes(), f"{MESSAGES} is old. In {ROOT}: protoc --python_out=build -I. "
                        f"protocol/lock.proto && mv build/protocol/lock_pb2.py client/python/lockd/")

    def test_version_and_licence_are_those_of_lockd(self) -> None:
        self.assertEqual(tomllib.loads((ROOT / "client/python/pyproject.toml").read_text())["project"]["version"], VERSION)
        self.assertEqual((ROOT / "client/python/LICENSE").read_text(), (ROOT / "LICENSE").read_text())


unittest.main(argv=sys.argv[:1])
