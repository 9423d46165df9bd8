// lockbench: measures a cluster through the client library.
#include <sys/resource.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <iostream>
#include <string>
#include <string_view>
#include <variant>

#include "protocol/base/exit_status.h"
#include "protocol/base/output.h"
#include "protocol/base/system.h"
#include "tools/lockbench/bench.h"
#include "tools/lockbench/command_line.h"

namespace {

// As many descriptors as the system allows: each session is one.
void RaiseDescriptorLimit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
}

// Replaces this process with lockbench-compare (tests/bench/compare), which is not built by default,
// and passes it the arguments after words[0]. Returns an exit status if that fails.
int ExecCompare(char** words) {
  std::string program =
      std::filesystem::path(lockd::sys::OwnProgram()).replace_filename("lockbench-compare");
  words[0] = program.data();
  execv(program.c_str(), words);
  const int error = errno;
  std::cerr
      << "lockbench: " << program << ": " << std::strerror(error)
      << "; no package includes the comparison, so build it in a checkout of lockd's source: "
         "cmake --preset release && cmake --build --preset release --target lockbench-compare\n";
  return error == ENOENT ? lockd::kExitNotFound : lockd::kExitNotRunnable;
}

int Main(int argc, char** argv) {
  if (argc > 1 && std::string_view(argv[1]) == "compare") {
    return ExecCompare(argv + 1);
  }
  const lockd::lockbench::ParsedCommandLine parsed = lockd::lockbench::ParseCommandLine(argc, argv);
  if (const auto* ending = std::get_if<lockd::cli::Ending>(&parsed)) {
    return lockd::cli::Leave(*ending);
  }
  RaiseDescriptorLimit();
  return lockd::lockbench::RunBench(std::get<lockd::lockbench::Arguments>(parsed));
}

}  // namespace

int main(int argc, char** argv) {
  return lockd::Finish("lockbench", Main(argc, argv));
}
