// Uses the blocking client in two ways: through Acquire, and through a mutex.
//
//   blocking [--endpoints host:port,...] [--lock NAME] [--wait MS]
//
// The exit status is 0 on success. Otherwise it is 1, and the reason is on stderr.
#include <iostream>
#include <mutex>
#include <system_error>

#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>
#include <lockd/lockable.h>

namespace {

absl::Status UseAcquire(lockd::BlockingClient& client, const examples::Arguments& arguments) {
  lockd::AcquireResult result = client.Acquire(arguments.lock, {.wait = arguments.wait});
  if (!result) return result.ToStatus();
  std::cout << arguments.lock << " is locked, token " << result.lock.token() << '\n';

  // Check the lock before each step. held() does not use the network.
  int steps = 0;
  while (steps < 3 && result.lock.held()) ++steps;
  std::cout << steps << " steps done, " << result.lock.Release() << '\n';
  return absl::OkStatus();
}

// A mutex works with the standard guards, and reports errors as exceptions.
absl::Status UseAMutex(lockd::BlockingClient& client, const examples::Arguments& arguments) {
  lockd::Lockable mutex(client, arguments.lock);
  try {
    const std::unique_lock guard(mutex);
    std::cout << arguments.lock << " is locked again, token " << mutex.token() << '\n';
  } catch (const std::system_error& error) {
    return absl::UnavailableError(error.what());
  }
  return absl::OkStatus();
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client(arguments.client);
  absl::Status status = UseAcquire(client, arguments);
  if (status.ok()) status = UseAMutex(client, arguments);
  if (!status.ok()) std::cerr << "blocking: " << status << '\n';
  return status.ok() ? 0 : 1;
}
