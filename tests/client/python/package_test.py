"""What users get says what the rest of the repository says, and can be imported. Arguments: protoc, version of lockd."""
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import build_wheel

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

    def test_the_wheel_has_all_and_the_version_of_lockd(self) -> None:
        wheel = build_wheel.build_wheel(self.folder)
        self.assertEqual(wheel, f"lockd-{VERSION}-py3-none-any.whl")
        script = "import importlib.metadata, lockd; print(lockd.__file__, importlib.metadata.version('lockd'))"
        said = subprocess.run([sys.executable, "-c", script], env={"PYTHONPATH": f"{self.folder}/{wheel}"},
                              capture_output=True, text=True, check=False)
        self.assertEqual(said.stdout.split(), [f"{self.folder}/{wheel}/lockd/__init__.py", VERSION], said.stderr)


unittest.main(argv=sys.argv[:1])
