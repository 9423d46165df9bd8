#include "tools/lockbench/compare.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <iostream>
#include <string>

#include "protocol/base/exit_status.h"

namespace lockd::lockbench {

int ExecCompare(char** words) {
  std::error_code ignored;
  std::string program = std::filesystem::read_symlink("/proc/self/exe", ignored)
                            .replace_filename("lockbench-compare");
  words[0] = program.data();
  execv(program.c_str(), words);
  const int error = errno;
  std::cerr
      << "lockbench: " << program << ": " << std::strerror(error)
      << "; build it in a checkout: cmake --build --preset release --target lockbench-compare\n";
  return error == ENOENT ? kExitNotFound : kExitNotRunnable;
}

}  // namespace lockd::lockbench
