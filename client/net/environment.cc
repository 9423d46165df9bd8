#include "client/net/environment.h"

#include <atomic>

namespace lockd::client {
namespace {

std::atomic<Environment*> the_environment{nullptr};
std::atomic<int64_t> the_time_ns{0};

}  // namespace

Environment* Environment::Get() {
  return the_environment.load(std::memory_order_acquire);
}

void Environment::Set(Environment* environment) {
  the_environment.store(environment, std::memory_order_release);
}

LocalTime Environment::Now() {
  return LocalTime(the_time_ns.load(std::memory_order_acquire));
}

void Environment::SetTime(LocalTime now) {
  the_time_ns.store(now.value(), std::memory_order_release);
}

}  // namespace lockd::client
