#include "protocol/base/output.h"

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <iostream>
#include <string>

namespace lockd {

int Finish(const char* program, int exit_status) {
  // std::cout and stdio share one buffer. An earlier failed write has set the error flag of one of
  // them, but its errno is gone.
  const bool has_failed_before = std::cout.bad() || std::ferror(stdout) != 0;
  errno = 0;
  std::cout.flush();
  const bool has_failed_now = std::fflush(stdout) != 0 || std::cout.bad();
  if (!has_failed_before && !has_failed_now) return exit_status;
  const int reason = errno;
  std::cerr << program << ": the output could not be written"
            << (reason != 0 ? std::string(": ") + std::strerror(reason) : "") << '\n';
  return exit_status == 0 ? kExitNotWritten : exit_status;
}

}  // namespace lockd
