// Uses the blocking client in two ways: through a mutex, and through an explicit session.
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

// The mutex opens its own session, and a new one if that is lost.
absl::Status UseAMutex(lockd::BlockingClient& client, const examples::Arguments& arguments) {
  lockd::Lockable mutex(client, arguments.lock);
  try {
    const std::unique_lock guard(mutex);
    std::cout << arguments.lock << " is locked, token " << mutex.token() << '\n';
  } catch (const std::system_error& error) {
    return absl::UnavailableError(error.what());
  }
  return absl::OkStatus();
}

// A session gives access to all options, and returns errors as values.
absl::Status UseASession(lockd::BlockingClient& client, const examples::Arguments& arguments) {
  const absl::StatusOr<lockd::BlockingSession> session =
      client.OpenSession({.owner_id = "blocking-example"});
  if (!session.ok()) return session.status();
  lockd::AcquireResult result = session->Acquire(arguments.lock, arguments.wait);
  if (!result) return result.ToStatus();
  std::cout << arguments.lock << " is locked again, token " << result.lock.token() << '\n';

  // Check the lock before each step. held() does not use the network.
  int steps = 0;
  while (steps < 3 && result.lock.held()) ++steps;
  std::cout << steps << " steps done, " << result.lock.Release() << '\n';
  return session->Close();
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client({.endpoints = arguments.endpoints});
  absl::Status status = UseAMutex(client, arguments);
  if (status.ok()) status = UseASession(client, arguments);
  if (!status.ok()) std::cerr << "blocking: " << status << '\n';
  return status.ok() ? 0 : 1;
}
