// Program: the blocking calls of one logical client that shares nothing with the others, as if it
// were a process of its own. It holds at most one lock.
//
// Threading: one thread.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_PROGRAMS_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_PROGRAMS_H_

#include <chrono>
#include <memory>
#include <stop_token>
#include <string>

#include <lockd/options.h>
#include "absl/status/status.h"
#include "protocol/base/text.h"

namespace lockd::lockbench {

class Program {
 public:
  virtual ~Program() = default;

  // Does not wait for the lock. Returns AlreadyExists if it is busy.
  virtual absl::Status Acquire(const std::string& name) = 0;
  // Returns false if the lock is known to be lost.
  [[nodiscard]] virtual bool IsHeld() const { return true; }
  // Returns Aborted if the lock was lost.
  virtual absl::Status Release() = 0;
  virtual absl::Status Read(const std::string& name) = 0;
};

// Uses a BlockingClient, which it creates for its first call. Release destroys the hold and then
// the client, as the end of a short-lived program does.
[[nodiscard]] std::unique_ptr<Program> NewLibraryProgram(ClientOptions options,
                                                         std::stop_token stop);
// Uses the HTTP API on one connection, which it dials again after a failure.
[[nodiscard]] std::unique_ptr<Program> NewHttpProgram(HostPort address,
                                                      std::chrono::milliseconds ttl);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_PROGRAMS_H_
