#include "client/api/process_exit.h"

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <utility>

#include "client/net/forks.h"

namespace lockd::internal {
namespace {

thread_local constinit bool is_running_exit = false;

struct MainThreadMark {
  ~MainThreadMark() { is_running_exit = true; }
};

// If another thread loads the library, that thread gets the mark. Its end stops no token.
[[maybe_unused]] const bool kIsMainThreadMarked = [] {
  thread_local const MainThreadMark mark;
  return true;
}();

std::stop_source& ExitSource() {
  struct Source {
    const Source* of_parent;  // never used again, because a thread may have locked it at the fork
    client::ProcessMark process{};
    std::stop_source stop{};
  };
  static constinit std::atomic<Source*> current{nullptr};
  Source* source = current.load();
  if (source == nullptr || source->process.IsInherited()) {
    auto fresh = std::make_unique<Source>(Source{.of_parent = source});
    if (current.compare_exchange_strong(source, fresh.get())) source = fresh.release();
  }
  return source->stop;
}

void AddHandler(std::atomic<uint64_t>& calls) {
  constexpr uint64_t kHandlersMax = 1'000;
  if (is_running_exit || calls++ >= kHandlersMax) return;
  std::atexit([] {
    is_running_exit = true;
    ExitSource().request_stop();
  });
}

}  // namespace

void WatchForExit() {
  static constinit std::atomic<uint64_t> calls{0};
  AddHandler(calls);
}

void WatchForExitOncePerThread() {
  static constinit std::atomic<uint64_t> threads{0};
  thread_local constinit bool is_watching = false;
  if (!std::exchange(is_watching, true)) AddHandler(threads);
}

bool IsRunningExit() {
  if (is_running_exit) ExitSource().request_stop();
  return is_running_exit;
}

std::stop_token ExitToken() {
  return ExitSource().get_token();
}

}  // namespace lockd::internal
