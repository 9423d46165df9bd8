#include "tools/lockbench/compare.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <iostream>
#include <string>

#include "protocol/base/exit_status.h"
#include "tools/lockbench/process_info.h"

namespace lockd::lockbench {

int ExecCompare(char** words) {
  std::string program = OwnProgram().replace_filename("lockbench-compare");
  words[0] = program.data();
  execv(program.c_str(), words);
  const int error = errno;
  std::cerr
      << "lockbench: " << program << ": " << std::strerror(error)
      << "; no package includes the comparison, so build it in a checkout of lockd's source: "
         "cmake --preset release && cmake --build --preset release --target lockbench-compare\n";
  return error == ENOENT ? kExitNotFound : kExitNotRunnable;
}

}  // namespace lockd::lockbench
