"""Tests what an installation contains, which projects its C++ libraries accept, and that the others get the reason."""
import os
import re
import shlex
import subprocess
import tempfile
import unittest
from pathlib import Path

from contents import check_contents, files_in
from nodes import BIN, shared_cluster

CXX = os.environ.get("CXX", "g++")
PROGRAM = Path(__file__).resolve().parent / "program/with_fake_cluster.cc"
HEADER_ALONE = "#include <lockd/detail/same_build.h>\nint main() {}\n"
OTHER_ASIO = ["-fno-rtti", *(f"-DBOOST_ASIO_DISABLE_{name}"
                            for name in ("THREAD_KEYWORD_EXTENSION", "STD_ATOMIC", "STD_ATOMIC_WAIT"))]


class Installation(unittest.TestCase):
    components = ("client",)

    @classmethod
    def setUpClass(cls):
        cls.prefix = cls.enterClassContext(tempfile.TemporaryDirectory())
        for component in cls.components:
            subprocess.run(["cmake", "--install", BIN.resolve().parent, "--prefix", cls.prefix, "--component", component],
                           check=True, stdout=subprocess.DEVNULL)

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, name, text):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)
        return name

    def execute(self, *words, fails=False):
        paths = {"PKG_CONFIG_PATH": f"{self.prefix}/lib/pkgconfig", "LD_LIBRARY_PATH": f"{self.prefix}/lib"}
        done = subprocess.run(words, cwd=self.folder, env=os.environ | paths, text=True, timeout=280, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode != 0, fails, f"{words}\n{done.stdout}")
        return done.stdout

    def flags(self, package):
        return shlex.split(self.execute("pkg-config", "--cflags", "--libs", package))

    def configure(self, commands, fails=False):
        """Returns the output of CMake as one line."""
        self.write("CMakeLists.txt", f"cmake_minimum_required(VERSION 3.25)\nproject(app CXX)\n{commands}\n")
        output = self.execute("cmake", "-B", "build", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={self.prefix}", fails=fails)
        return " ".join(output.split())


class Programs(Installation):
    components = ("server", "tools")

    def test_the_installation_is_complete_and_refers_to_its_own_manual(self):
        check_contents(self, Path(self.prefix), self.prefix)

    def test_the_debian_package_has_the_same_files(self):
        self.execute("cpack", "--config", BIN.resolve().parent / "CPackConfig.cmake", "-B", self.folder,
                     "-D", "CPACK_COMPONENTS_ALL=server;tools;service")
        self.execute("dpkg-deb", "--extract", *self.folder.glob("*.deb"), ".")
        check_contents(self, self.folder / "usr", "/usr")
        difference = files_in(self.folder / "usr") ^ files_in(Path(self.prefix))
        self.assertEqual({name for name in difference if "/licenses/" not in name},
                         {"share/doc/lockd/changelog", "share/doc/lockd/copyright", "share/zsh/vendor-completions/_lockctl"})


class FindPackage(Installation):
    def test_refuses_another_protobuf(self):
        self.write("own/google/protobuf/stubs/common.h", "#define GOOGLE_PROTOBUF_VERSION 3019004\n")
        output = self.configure("""add_library(own INTERFACE)
            target_include_directories(own INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/own>)
            add_library(protobuf::libprotobuf ALIAS own)
            find_package(lockd REQUIRED)""", fails=True)
        self.assertRegex(output, r"built with protobuf \d+\.\d+, but this project has 3\.19\. .*lockd-c")

    def test_refuses_another_abseil(self):
        self.write("own/absl/base/config.h", "#define ABSL_LTS_RELEASE_VERSION 20210324\n")
        self.write("own/abslConfig.cmake", """add_library(absl::config INTERFACE IMPORTED)
            target_include_directories(absl::config INTERFACE ${CMAKE_CURRENT_LIST_DIR})""")
        output = self.configure("set(absl_DIR ${PROJECT_SOURCE_DIR}/own)\nfind_package(lockd REQUIRED)", fails=True)
        self.assertRegex(output, r"built with Abseil \d+, but this project has 20210324\. .*lockd-c")

    def test_reports_a_missing_component(self):
        self.assertIn("testing: FALSE", self.configure("""find_package(lockd REQUIRED client OPTIONAL_COMPONENTS testing)
            message("testing: ${lockd_testing_FOUND}")"""))
        self.assertIn("lockd-testing-dev", self.configure("find_package(lockd REQUIRED COMPONENTS testing)", fails=True))


class Link(Installation):
    def link(self, text, *flags, mismatches=()):
        output = self.execute(CXX, "-std=c++20", "-I.", *flags, self.write("main.cc", text), *self.flags("lockd"),
                              fails=bool(mismatches))
        self.assertEqual(set(re.findall(r"must_be_built_with_the_same_(\w+)", output)), set(mismatches), output)

    def test_refuses_another_protobuf_unless_it_is_unused(self):
        self.write("google/protobuf/port_def.inc", "")
        self.write("google/protobuf/port_undef.inc", "")
        self.write("google/protobuf/runtime_version.h", "#define PROTOBUF_VERSION 99000000\n")
        self.link(HEADER_ALONE, mismatches=["protobuf_version"])
        self.link(HEADER_ALONE, "-DLOCKD_PROGRAM_HAS_NO_PROTOBUF")

    def test_refuses_asynchronous_calls_with_other_asio_settings(self):
        self.link("""#include <lockd/client.h>
            int main() {
              boost::asio::io_context io;
              lockd::Client(io, {}).OpenSession({}, [](auto) {});
            }""", *OTHER_ASIO, mismatches=["RTTI_setting", "Asio_thread_local_storage", "Asio_atomics"])

    def test_accepts_a_blocking_client_without_rtti(self):
        self.link("""#include <lockd/blocking_client.h>
            #include <future>
            int main() {
              lockd::BlockingClient client(lockd::ClientOptions::FromEnvironment());
              std::promise<bool> done;
              client.async().Acquire("a", {}, [&](auto result) { done.set_value(result.granted()); });
              return !(done.get_future().get() && client.Acquire("a").granted() && client.GetLock("a").ok());
            }""", "-fno-rtti")
        self.execute("env", f"LOCKD_ENDPOINTS={shared_cluster().endpoints[0]}", "./a.out")


class FakeCluster(Installation):
    components = ("client", "testing")

    def test_with_cmake(self):
        self.configure(f"""find_package(lockd REQUIRED)
            find_package(lockd REQUIRED COMPONENTS testing)
            add_subdirectory("{PROGRAM.parent}" program)""")
        self.execute("cmake", "--build", "build", "--target", "with_fake_cluster")
        self.execute("build/program/with_fake_cluster")

    def test_with_clang_and_pkg_config(self):
        self.execute("clang++-14", "-std=c++20", "-Wall", "-Wextra", "-Werror", PROGRAM, *self.flags("lockd-testing"))
        self.execute("./a.out")


if __name__ == "__main__":
    unittest.main()
