// Tests each way of adding the client library to another project. Each project is built outside the
// checkout, and its programs run against a real node.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <string>

#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

using ::testing::HasSubstr;

using testing::Process;
using testing::Words;

// Compiling is slow on a busy machine.
constexpr std::chrono::minutes kBuildTimeout{20};

// Runs a program, expects it to succeed, and returns its output.
std::string RunOrFail(const std::string& program, const Words& arguments,
                      const Words& environment = {}) {
  Process process = Process::Start(program, arguments, {.environment = environment});
  EXPECT_EQ(process.Await(kBuildTimeout), 0) << process.output() << process.error();
  return process.output();
}

// Runs a shell script with `first` as $0 and `second` as $1.
void RunScript(const std::string& script, const std::string& first, const std::string& second) {
  RunOrFail("/bin/sh", {"-ec", script, first, second});
}

void Install(const std::string& build, const std::string& prefix, Words options = {}) {
  Words arguments = {"--install", build, "--prefix", prefix};
  arguments.insert(arguments.end(), options.begin(), options.end());
  RunOrFail(LOCKD_CMAKE, arguments);
}

class Embedding : public ::testing::Test {
 protected:
  Embedding() : cluster_(1) {
    std::filesystem::copy(LOCKD_SOURCE_DIR "/tests/embedding/program", program_,
                          std::filesystem::copy_options::recursive);
    cluster_.StartAll();
    cluster_.WaitForLeader();
  }

  // Copies this checkout into a repository with one commit, because the checkout itself may be
  // shallow or have no history.
  void MakeRepository() const {
    RunScript(R"(cd "$1"
                 export GIT_DIR="$0" GIT_WORK_TREE="$1" GIT_CONFIG_GLOBAL=/dev/null
                 git init -q -b main
                 git add -A
                 git -c user.name=test -c user.email=test@localhost commit -q -m lockd)",
              repository_, LOCKD_SOURCE_DIR);
  }
  // Sets no build type, because the client library is compiled too and optimizing it would be slow.
  void Configure(const std::string& source, const Words& options) const {
    Words arguments = {"-S",
                       source,
                       "-B",
                       build_,
                       "-G",
                       "Ninja",
                       std::string("-DCMAKE_CXX_COMPILER=") + LOCKD_CXX,
                       std::string("-DCMAKE_CXX_COMPILER_LAUNCHER=") + LOCKD_CXX_LAUNCHER};
    arguments.insert(arguments.end(), options.begin(), options.end());
    RunOrFail(LOCKD_CMAKE, arguments);
  }
  // The directory name differs in each run, so ccache is configured to ignore it.
  std::string Build(const std::string& target = "all") const {
    return RunOrFail(LOCKD_CMAKE, {"--build", build_, "--target", target, "-j2", "-v"},
                     {"CCACHE_BASEDIR=" + folder_.path().string(), "CCACHE_NOHASHDIR=true"});
  }
  void RunsAgainstTheNode(const std::string& program) const {
    EXPECT_THAT(RunOrFail(program, {cluster_.endpoint(0)}), HasSubstr("free again")) << program;
  }
  void BuildAndRunAll() const {
    Build();
    for (const char* program : {"/header_only_asio", "/own_asio", "/with_plugin", "/two_plugins"}) {
      RunsAgainstTheNode(build_ + program);
    }
  }

  const TempDirectory folder_;
  const std::string program_ = folder_.path() / "program";
  const std::string build_ = folder_.path() / "build";
  const std::string prefix_ = folder_.path() / "prefix";
  const std::string repository_ = folder_.path() / "lockd.git";

 private:
  Cluster cluster_;
};

TEST_F(Embedding, AnUnusedSubdirectoryIsNotBuilt) {
  MakeRepository();
  RunScript("git clone -q \"$0\" \"$1\"", repository_, program_ + "/lockd");
  Configure(program_, {"-DHOW=subdirectory", "-DONLY_WITHOUT_LOCKD=ON"});
  EXPECT_THAT(Build(), ::testing::Not(HasSubstr("protocol/base"))) << "built, and not used";
}

// Both ways use the same folders, so the library is compiled only once.
TEST_F(Embedding, FetchedAsAStaticLibraryAndAsASharedSubdirectory) {
  MakeRepository();
  Configure(program_, {"-DHOW=fetched", "-DLOCKD_URL=file://" + repository_});
  Build("header_only_asio");
  RunsAgainstTheNode(build_ + "/header_only_asio");

  Configure(program_, {"-DHOW=subdirectory", "-DBUILD_SHARED_LIBS=ON"});
  BuildAndRunAll();
  EXPECT_THAT(RunOrFail("/usr/bin/ldd", {build_ + "/header_only_asio"}),
              HasSubstr("liblockd_client.so"));
}

TEST_F(Embedding, FindPackage) {
  Install(LOCKD_BUILD_DIR, prefix_, {"--component", "client"});
  Configure(program_,
            {"-DHOW=find_package", "-DCMAKE_BUILD_TYPE=Release", "-DCMAKE_PREFIX_PATH=" + prefix_});
  BuildAndRunAll();
}

TEST_F(Embedding, FindPackageAcceptsARequestForAnEarlierRelease) {
  Install(LOCKD_BUILD_DIR, prefix_, {"--component", "client"});
  Configure(LOCKD_SOURCE_DIR "/tests/client/out_of_tree", {"-DCMAKE_PREFIX_PATH=" + prefix_});
  Build();
  RunsAgainstTheNode(build_ + "/out_of_tree");
}

TEST_F(Embedding, PkgConfig) {
  Install(LOCKD_BUILD_DIR, prefix_, {"--component", "client"});
  RunOrFail("/bin/sh",
            {"-ec",
             R"(cd "$1"; flags=$(pkg-config --cflags --libs lockd)
                exec "$0" -std=c++20 -O2 -I. main.cc -o program $flags)",
             LOCKD_CXX, program_},
            {"PKG_CONFIG_PATH=" + prefix_ + "/lib/pkgconfig"});
  RunsAgainstTheNode(program_ + "/program");
}

std::string FilesIn(const std::string& folder) {
  return RunOrFail("/usr/bin/find", {folder, "-type", "f", "-printf", "%P\n"});
}

TEST(Install, EachComponentHasItsOwn) {
  const TempDirectory folder;
  const auto files = [&](const std::string& component) {
    const std::string prefix = folder.path() / component;
    Install(LOCKD_BUILD_DIR, prefix, {"--component", component});
    return FilesIn(prefix);
  };
  const std::string server = files("server");
  for (const char* file :
       {"bin/lockd\n", "bin/lockd-restore-drill\n", "share/lockd/lockd.logrotate\n",
        "share/lockd/lockd.service\n", "/lockd.8\n", "share/doc/lockd/README.md\n",
        "share/doc/lockd/CHANGELOG.md\n", "share/doc/lockd/docs/operations/troubleshooting.md\n",
        "share/doc/lockd/docs/reference/protocol.md\n", "share/doc/lockd/protocol/lock.proto\n",
        "share/doc/lockd/protocol/example_frames.txt\n"}) {
    EXPECT_THAT(server, HasSubstr(file));
  }
  for (const char* file : {"/lockctl\n", "/lockctl.1\n", "/_lockctl\n"}) {
    EXPECT_THAT(server, ::testing::Not(HasSubstr(file)));
  }
  const std::string tools = files("tools");
  for (const char* file : {"bin/lockctl\n", "bin/lockbench\n", "bin/wal_dump\n", "/lockctl.1\n",
                           "/bash-completion/completions/lockctl\n", "/_lockctl\n"}) {
    EXPECT_THAT(tools, HasSubstr(file));
  }
  EXPECT_THAT(tools, ::testing::Not(HasSubstr("bin/lockd\n")));
  EXPECT_THAT(files("client"), ::testing::Not(::testing::ContainsRegex("bin/|testing")));
}

// Simulates the state after tools/run, which builds only three programs.
TEST(Install, BuildsWhatIsMissing) {
  // Other tests use the real build directory. This one is its sibling, so that relative paths are
  // the same and ccache gets hits.
  const std::filesystem::path built = LOCKD_BUILD_DIR;
  const std::filesystem::path build = built.parent_path() / "installed";
  std::filesystem::remove_all(build);
  RunOrFail(LOCKD_CMAKE, {"-S", LOCKD_SOURCE_DIR, "--preset", built.filename(), "-B", build,
                          "-DLOCKD_BUILD_TESTS=OFF"});
  std::filesystem::create_directory(build / "bin");
  for (const char* program : {"lockd", "lockctl", "lockbench"}) {
    std::filesystem::copy(built / "bin" / program, build / "bin" / program);
  }
  Install(build, build / "prefix");
  const std::string files = FilesIn(build / "prefix");
  for (const char* file :
       {"bin/lockd\n", "bin/lockctl\n", "bin/lockbench\n", "bin/wal_dump\n", "/liblockd_client.a\n",
        "/liblockd_testing.a\n", "/lockd-config.cmake\n"}) {
    EXPECT_THAT(files, HasSubstr(file));
  }
  // Only the Debian packages need these, and building them starts with a download.
  EXPECT_FALSE(std::filesystem::exists(build / "client/c/private_copies/CMakeCache.txt"));
  EXPECT_FALSE(std::filesystem::exists(build / "lib/packaged/liblockd-c.so"));
  std::filesystem::remove_all(build);
}

}  // namespace
}  // namespace lockd::e2e
