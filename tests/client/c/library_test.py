"""Installs the client libraries, and builds programs against them outside the checkout.

    library_test.py [TEST...]

If OTHER_PREFIX names a folder with other versions of Boost, Abseil and protobuf, the programs that bring their own
libraries use those. Otherwise they use the system's, with other settings.

With PACKAGED=1, the C library is that of the Debian package, with private copies of protobuf and Abseil. Only that one
works with OTHER_PREFIX. Its first build downloads and compiles their sources.
"""
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from nodes import BIN, SecureCluster, shared_cluster

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
BUILD = BIN.resolve().parent
PACKAGED = os.environ.get("PACKAGED") == "1"
CXX = os.environ.get("CXX", "g++")
OTHER_PREFIX = os.environ.get("OTHER_PREFIX")
STRICT = ["-pedantic-errors", "-Wall", "-Wextra", "-Wconversion", "-Wshadow", "-Wundef", "-Werror"]
C99 = ["gcc", "-std=c99", "-Wstrict-prototypes", *STRICT]
MISMATCH = "lockd_and_the_program_must_be_built_with_the_same_"

prefix = Path(tempfile.mkdtemp())
library = prefix / "lib/liblockd-c.so.1"


def setUpModule():
    unittest.addModuleCleanup(shutil.rmtree, prefix)
    for component in ("c_runtime", "c_development", "client") if PACKAGED else ("c", "client"):
        subprocess.run(["cmake", "--install", BUILD, "--prefix", prefix, "--component", component], check=True,
                       stdout=subprocess.DEVNULL)
    os.environ.update(PKG_CONFIG_PATH=f"{prefix}/lib/pkgconfig", LD_LIBRARY_PATH=f"{prefix}/lib", LC_ALL="C",
                      LOCKD_ENDPOINTS=shared_cluster().endpoints[0])


def blocks(language):
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```", (ROOT / "docs/c.md").read_text())


class InFolder(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, name, text):
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(text)
        return name

    def attempt(self, *words, **environment):
        return subprocess.run(words, cwd=self.folder, env=os.environ | environment, text=True, timeout=280, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def succeed(self, *words, **environment):
        done = self.attempt(*words, **environment)
        self.assertEqual(done.returncode, 0, f"{words}\n{done.stdout}")
        return done.stdout

    def flags(self, *packages, **environment):
        return shlex.split(self.succeed("pkg-config", "--cflags", "--libs", *packages, **environment))


class SharedObject(InFolder):
    def test_exports_the_functions_of_the_header_with_a_version(self):
        header = re.sub("//.*", "", (prefix / "include/lockd/lockd.h").read_text())
        later = {"lockd_hand_on": "1.1", "lockd_on_change": "1.2"}
        declared = {f"{name}@@lockd_{later.get(name, '1.0')}" for name in re.findall(r"\b(lockd_\w+)\(", header)}
        exported = self.succeed("nm", "--dynamic", "--defined-only", "--format=just-symbols", library).split()
        self.assertEqual(set(exported) - {"lockd_1.0", "lockd_1.1", "lockd_1.2"}, declared)

    def test_needs_only_the_documented_libraries(self):
        dynamic = self.succeed("readelf", "--dynamic", library)
        self.assertIn("soname: [liblockd-c.so.1]", dynamic)
        self.assertNotRegex(dynamic, "TEXTREL|RPATH|RUNPATH")
        needed = set(re.findall(r"\(NEEDED\).*\[(ld|libabsl|[^.]+)", dynamic))
        self.assertEqual(needed - {"ld", "libc", "libm", "libgcc_s", "libssl", "libcrypto"},
                         set() if PACKAGED else {"libabsl", "libprotobuf", "libstdc++"})

    def test_reports_the_version_of_its_package(self):
        version = self.succeed(sys.executable, "-c", """if True:
            from ctypes import CDLL, c_char_p
            version = CDLL("liblockd-c.so.1").lockd_version
            version.restype = c_char_p
            print(version().decode())""")
        self.assertEqual(version, self.succeed("pkg-config", "--modversion", "lockd-c"))

    def test_keeps_running_after_dlclose(self):
        self.succeed(sys.executable, "-c", """if True:
            import _ctypes, os
            from ctypes import CDLL, byref, c_int64, c_void_p
            lib, client, lock = CDLL("liblockd-c.so.1"), c_void_p(), c_void_p()
            assert lib.lockd_client_new(None, byref(client)) == 0
            assert lib.lockd_acquire(client, b"dlclose", c_int64(60000), None, byref(lock)) == 0
            _ctypes.dlclose(lib._handle)
            if os.fork() == 0:
                os._exit(0)
            assert os.wait()[1] == 0
            lib = CDLL("liblockd-c.so.1")
            assert lib.lockd_release(lock) == 0 and lib.lockd_client_close(client) == 0""")

    def test_python_can_exit_during_a_callback(self):
        self.succeed(sys.executable, "-c", """if True:
            import os, threading, time
            from ctypes import CDLL, CFUNCTYPE, byref, c_int64, c_void_p
            lib, client, lock = CDLL("liblockd-c.so.1"), c_void_p(), c_void_p()
            assert lib.lockd_client_new(None, byref(client)) == 0
            assert lib.lockd_acquire(client, b"exit", c_int64(60000), None, byref(lock)) == 0
            started = threading.Event()

            @CFUNCTYPE(None, c_void_p, c_void_p)
            def on_loss(lock, context):
                started.set()
                while True:
                    time.sleep(0.001)

            class SlowShutdown:
                def __del__(self, sleep=time.sleep):
                    sleep(0.3)

            assert lib.lockd_on_loss(lock, on_loss, None) == 0
            assert os.system(os.sys.argv[1] + " unlock exit --now") == 0
            started.wait()
            os.slow_shutdown = SlowShutdown()""", BIN / "lockctl")


class Manual(InFolder):
    def test_the_program_with_pkg_config(self):
        self.succeed(*C99, self.write("main.c", blocks("c")[0]), *self.flags("lockd-c"))
        self.assertRegex(self.succeed("./a.out"), r"^(invoice \d with token [1-9]\d*\n){3}$")
        failed = self.attempt("./a.out", LOCKD_ENDPOINTS="no port")
        self.assertEqual(failed.returncode, 1)
        self.assertRegex(failed.stdout, "lockd_client_new: .*no port")

    def test_the_program_with_cmake(self):
        self.write("main.c", blocks("c")[0])
        self.write("CMakeLists.txt", blocks("cmake")[0])
        self.succeed("cmake", "-B", "build", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}")
        self.succeed("cmake", "--build", "build")
        self.assertIn("invoice 3", self.succeed("build/app", LD_LIBRARY_PATH=""))

    def test_the_fragments(self):
        self.write("main.c", """#include <lockd/lockd.h>
            int main(void) {
              lockd_client* client;
              lockd_cancel* shutdown;
              lockd_lock *slot, *both, *stock, *job;
              lockd_status status;
              if (lockd_client_new(NULL, &client) || lockd_cancel_new(&shutdown)) return 1;
              %s
              return status || !lockd_held(slot) || !lockd_held(both) || !lockd_held(stock) || lockd_client_close(client);
            }\n""" % "if (status) return 1;\n".join(blocks("c")[1:]))
        self.succeed(*C99, "main.c", *self.flags("lockd-c"))
        self.succeed("./a.out")

    def test_the_guard_for_cpp17(self):
        self.succeed(CXX, "-std=c++17", *STRICT, self.write("main.cc", blocks("cpp")[0]), *self.flags("lockd-c"))
        self.assertRegex(self.succeed("./a.out"), r"^(page \d with token [1-9]\d*\n){2}$")
        failed = self.attempt("./a.out", LOCKD_ENDPOINTS="no port")
        self.assertEqual(failed.returncode, 1)
        self.assertRegex(failed.stdout, "lockd_client_new: .*no port")

    def test_the_foreign_function_interface(self):
        self.assertRegex(self.succeed(sys.executable, "-c", blocks("python")[0]), r"^locked with token [1-9]\d*\n$")


class Tls(InFolder):
    def setUp(self):
        super().setUp()
        cluster = SecureCluster(self, 1, "--segment-bytes=1MiB")
        self.settings = cluster.identity("admin") | {"LOCKD_ENDPOINTS": cluster.endpoints[0]}

    def test_c_locks_during_exit(self):
        self.succeed(*C99, "-pthread", HERE / "processes.c", *self.flags("lockd-c"))
        self.succeed("./a.out", "exit", **self.settings)

    def test_c_locks_on_a_small_stack(self):
        self.succeed(*C99, "-pthread", HERE / "processes.c", *self.flags("lockd-c"))
        self.succeed("./a.out", "small_stack", **self.settings)

    def test_cpp_connects_during_exit(self):
        self.write("main.cc", """#include <lockd/blocking_client.h>
            #include <cstdlib>
            void Connect() {
              lockd::BlockingClient client({.endpoints = lockd::EndpointsFrom(""), .tls = lockd::TlsFrom()});
              if (!client.OpenSession({.operation_timeout = std::chrono::minutes(1)}).ok()) std::_Exit(1);
            }
            int main() { std::atexit(Connect); Connect(); }""")
        self.succeed(CXX, "-std=c++20", "main.cc", *self.flags("lockd"))
        self.succeed("./a.out", **self.settings)

    def test_calls_fail_after_the_program_has_cleaned_openssl_up(self):
        self.succeed(*C99, "-pthread", HERE / "own_openssl.c", *self.flags("lockd-c", "openssl"))
        self.assertIn("OpenSSL has been shut down", self.succeed("./a.out", **self.settings))

    def test_a_failed_setup_is_an_error(self):
        self.succeed(*C99, self.write("main.c", blocks("c")[0]), *self.flags("lockd-c"))
        for call, text in (("lockd_client_new", "providers = a\n[a]\nnull = b\n[b]\nactivate = 1"),
                           ("lockd_acquire", "ssl_conf = a\n[a]\nsystem_default = b\n[b]\nCiphersuites =")):
            with self.subTest(call):
                self.write("openssl.cnf", f"openssl_conf = init\n[init]\n{text}\n")
                failed = self.attempt("./a.out", OPENSSL_CONF="openssl.cnf", **self.settings)
                self.assertEqual(failed.returncode, 1, failed.stdout)
                self.assertRegex(failed.stdout, f"{call}: .*cannot set up TLS")


class Programs(InFolder):
    def test_forks_signals_descriptors_and_exit(self):
        self.succeed(*C99, "-pthread", shutil.copy(HERE / "processes.c", self.folder), *self.flags("lockd-c"))
        for case in ("fork", "signals", "pthread_cancel", "descriptors", "exit"):
            with self.subTest(case):
                self.succeed("./a.out", case)

    def test_cpp17_with_its_own_asio_abseil_and_protobuf(self):
        # A process that shares protobuf with the library cannot register the names of lockd a second time.
        stem, package = ("protocol/lock", "lockd") if PACKAGED else ("lock", "own")
        self.write(f"{stem}.proto", f'syntax = "proto3"; package {package}.pb; message ClientHello {{ string door = 1; }}')
        if OTHER_PREFIX:
            protoc = f"{OTHER_PREFIX}/bin/protoc"
            own = [*self.flags("protobuf", "absl_status", PKG_CONFIG_PATH=f"{OTHER_PREFIX}/lib/pkgconfig"),
                   f"-Wl,-rpath,{OTHER_PREFIX}/lib"]
        else:
            protoc, own = "protoc", [*self.flags("protobuf", "absl_status"), "-DBOOST_ASIO_DISABLE_EPOLL"]
        self.succeed(protoc, "--cpp_out=.", f"{stem}.proto")
        # With -rdynamic, the program's symbols would replace those of the library if they could.
        self.succeed(CXX, "-std=c++17", "-rdynamic", "-I.", "-include", f"{stem}.pb.cc", f"-DPACKAGE={package}",
                     shutil.copy(HERE / "own_libraries.cpp", self.folder), *own, *self.flags("lockd-c"))
        output = self.succeed("./a.out")
        print(output, end="")
        self.assertIn("front door with Boost", output)


class CppMismatches(InFolder):
    """A program of the C++ API has a second file that was compiled differently."""

    @classmethod
    def setUpClass(cls):
        (prefix / "main.cc").write_text("#include <lockd/blocking_client.h>\nint main() { lockd::BlockingClient client; }")
        subprocess.run(f"{CXX} -std=c++20 -c main.cc $(pkg-config --cflags lockd)", shell=True, cwd=prefix, check=True)

    def link(self, text, *flags):
        self.succeed(CXX, "-std=c++20", "-c", self.write("other.cc", text), f"-I{prefix}/include", *flags)
        return self.attempt(CXX, prefix / "main.o", "other.o", "-Wl,--gc-sections", *self.flags("lockd"))

    def expect_mismatches(self, linked, *settings):
        self.assertNotEqual(linked.returncode, 0)
        self.assertEqual(set(re.findall(MISMATCH + r"(\w+)", linked.stdout)), set(settings), linked.stdout)

    def test_harmless_settings_link(self):
        linked = self.link("#include <lockd/detail/completion.h>", "-flto", "-DNDEBUG", "-D_GLIBCXX_ASSERTIONS",
                           "-DBOOST_ASIO_NO_DEPRECATED", "-DBOOST_ASIO_SEPARATE_COMPILATION")
        self.assertEqual(linked.returncode, 0, linked.stdout)
        self.succeed("./a.out")

    def test_other_macros(self):
        macros = ("DISABLE_EPOLL", "DISABLE_THREADS", "ENABLE_HANDLER_TRACKING", "USE_TS_EXECUTOR_AS_DEFAULT",
                  "RECYCLING_ALLOCATOR_CACHE_SIZE=9")
        linked = self.link("#include <lockd/detail/completion.h>", "-D_GLIBCXX_DEBUG", *(f"-DBOOST_ASIO_{name}" for name in macros))
        self.expect_mismatches(linked, "standard_library_ABI", "Asio_backend", "Asio_thread_support",
                               "Asio_handler_tracking", "Asio_default_executor", "Asio_allocator_cache_size")

    def test_other_versions(self):
        self.write("boost/version.hpp", "#include_next <boost/version.hpp>\n#undef BOOST_VERSION\n#define BOOST_VERSION 108000")
        self.write("options.h", '#include "absl/base/config.h"\n#undef ABSL_LTS_RELEASE_VERSION\n')
        versions = [f"-I{OTHER_PREFIX}/include"] if OTHER_PREFIX else ["-I.", "-include", "options.h"]
        linked = self.link("#include <lockd/detail/completion.h>", "-D_GLIBCXX_USE_CXX11_ABI=0", *versions)
        self.expect_mismatches(linked, "Boost_version", "Abseil_version", "standard_library_ABI",
                               *(["protobuf_version"] if OTHER_PREFIX else []))


if __name__ == "__main__":
    unittest.main()
