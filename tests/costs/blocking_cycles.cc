// Acquires and releases locks through the blocking C++ API, so that budgets.py can count the cost.
//
//   blocking_cycles ENDPOINT session|mutex THREADS CYCLES
//
// Each thread makes CYCLES cycles on a lock of its own. Prints the context switches of the process
// for one cycle: first those in which a thread blocked, and then the preemptions.
#include <sys/resource.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/lockable.h>

namespace {

[[noreturn]] void Fail(const absl::Status& status) {
  std::fprintf(stderr, "blocking_cycles: %s\n", status.ToString().c_str());
  std::_Exit(1);
}

void UseSession(const lockd::BlockingSession& session, const std::string& name, int cycles) {
  for (int i = 0; i < cycles; ++i) {
    lockd::AcquireResult result = session.Acquire(name, std::chrono::minutes(1));
    if (!result) Fail(result.ToStatus());
    if (result.lock.Release() != lockd::ReleaseStatus::kReleased) {
      Fail(absl::UnavailableError("a release failed"));
    }
  }
}

void UseMutex(const lockd::BlockingSession& session, const std::string& name, int cycles) {
  lockd::Lockable mutex(session, name);
  for (int i = 0; i < cycles; ++i) const std::scoped_lock guard(mutex);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 5) {
    std::fputs("usage: blocking_cycles ENDPOINT session|mutex THREADS CYCLES\n", stderr);
    return 2;
  }
  const auto use = std::string(argv[2]) == "mutex" ? UseMutex : UseSession;
  const int count = std::stoi(argv[3]);
  const int cycles = std::stoi(argv[4]);
  lockd::BlockingClient client({.endpoints = {argv[1]}});
  const absl::StatusOr<lockd::BlockingSession> session = client.OpenSession();
  if (!session.ok()) Fail(session.status());

  rusage before{};
  getrusage(RUSAGE_SELF, &before);
  std::vector<std::jthread> threads(static_cast<size_t>(count));
  for (size_t i = 0; i < threads.size(); ++i) {
    const std::string name = "costs/" + std::to_string(getpid()) + "/" + std::to_string(i);
    threads[i] = std::jthread(use, *session, name, cycles);
  }
  threads.clear();
  rusage after{};
  getrusage(RUSAGE_SELF, &after);
  std::printf("%.2f %.2f\n", static_cast<double>(after.ru_nvcsw - before.ru_nvcsw) / count / cycles,
              static_cast<double>(after.ru_nivcsw - before.ru_nivcsw) / count / cycles);
}
