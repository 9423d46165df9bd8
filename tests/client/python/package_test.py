"""The Python package exports its names, and its copies match the rest of the repository. Argument: protoc."""
import subprocess
import sys
import unittest
from pathlib import Path

import lockd

ROOT = Path(__file__).resolve().parents[3]
PROTOC = sys.argv[1]


class PackageTest(unittest.TestCase):
    def test_messages_are_current(self) -> None:
        subprocess.run([sys.executable, ROOT / "tools/dev/python_messages.py", "--check", "--protoc", PROTOC], check=True)

    def test_the_documented_names_are_exported(self) -> None:
        self.assertLessEqual({"AsyncClient", "AsyncElection", "AsyncLock", "AsyncRLock", "AsyncWatch", "Client", "Deadlock", "Denied",
                              "Election", "Event", "Holder", "Lock", "LockInfo", "LockLost", "LockdError", "RLock", "Refused",
                              "TimedOut", "TooLate", "Unavailable", "Watch", "current_lock", "tls_context"},
                             set(lockd.__all__) & set(vars(lockd)))

    def test_each_error_is_caught_by_its_documented_base(self) -> None:
        for base, errors in ((lockd.LockdError, (lockd.TimedOut, lockd.Unavailable, lockd.Refused, lockd.LockLost)),
                             (lockd.Refused, (lockd.Denied, lockd.Deadlock)), (RuntimeError, (lockd.Deadlock,))):
            self.assertEqual([error for error in errors if not issubclass(error, base)], [], base)

    def test_messages_do_not_clash_with_those_of_the_application(self) -> None:
        subprocess.run([sys.executable, "-c", """if True:
            from google.protobuf import descriptor_pb2, descriptor_pool
            own = descriptor_pb2.FileDescriptorProto(name="protocol/lock.proto", package="lockd.pb")
            own.message_type.add(name="Grant")
            descriptor_pool.Default().AddSerializedFile(own.SerializeToString())
            from lockd import lock_pb2
            assert lock_pb2.Grant(token=1).SerializeToString() == bytes([8, 1])
            assert not descriptor_pool.Default().FindMessageTypeByName("lockd.pb.Grant").fields
            """], check=True)


unittest.main(argv=sys.argv[:1])
