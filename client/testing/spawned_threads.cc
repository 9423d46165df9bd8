#include "client/testing/spawned_threads.h"

#include <algorithm>

namespace lockd::testing {
namespace {

thread_local const SpawnedThreads* group_of_thread = nullptr;

}  // namespace

void SpawnedThreads::Add() {
  const MutexLock lock(&mutex_);
  ++alive_;
  ++changes_;
}

void SpawnedThreads::Enter() {
  group_of_thread = this;
}

void SpawnedThreads::Leave() {
  group_of_thread = nullptr;
  const MutexLock lock(&mutex_);
  --alive_;
  ++changes_;
  changed_.NotifyAll();
}

bool SpawnedThreads::IsCurrent() const {
  return group_of_thread == this;
}

// Only AreIdle notifies `woken_`, and the test's thread may be elsewhere, so this also polls.
void SpawnedThreads::Sleep(const std::function<bool()>& is_over) {
  const MutexLock lock(&mutex_);
  waits_.insert(&is_over);
  ++changes_;
  changed_.NotifyAll();
  while (!is_over()) {
    woken_.WaitUntil(&mutex_, std::chrono::steady_clock::now() + std::chrono::milliseconds(1));
  }
  waits_.erase(&is_over);
}

bool SpawnedThreads::WasUsed() {
  const MutexLock lock(&mutex_);
  return changes_ > 0;
}

bool SpawnedThreads::HaveEnded() {
  const MutexLock lock(&mutex_);
  return alive_ == 0;
}

std::optional<uint64_t> SpawnedThreads::AwaitIdle(std::chrono::milliseconds patience) {
  const MutexLock lock(&mutex_);
  if (AreIdle()) return changes_;
  changed_.WaitUntil(&mutex_, std::chrono::steady_clock::now() + patience);
  return AreIdle() ? std::optional(changes_) : std::nullopt;
}

bool SpawnedThreads::AreIdle() {
  const bool is_due = std::ranges::any_of(waits_, [](const auto* is_over) { return (*is_over)(); });
  if (is_due) woken_.NotifyAll();
  return !is_due && waits_.size() == alive_;
}

}  // namespace lockd::testing
