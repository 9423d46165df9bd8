#include "tests/bench/compare/measure/loads.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/functional/function_ref.h"
#include "protocol/base/time.h"
#include "tests/bench/compare/drivers/system.h"

namespace lockd::compare {
namespace {

// Makes `count` calls, `in_flight` at a time. `call` receives an idle client and the call's number.
absl::Status CallAll(Driver& driver, uint64_t count, uint32_t in_flight,
                     absl::FunctionRef<void(uint32_t, uint64_t)> call) {
  uint64_t begun = 0;
  uint64_t done = 0;
  driver.OnDone([&](uint32_t client) {
    ++done;
    if (begun < count) call(client, begun++);
  });
  for (uint32_t client = 0; client < in_flight && begun < count; ++client) call(client, begun++);
  return driver.RunUntil([&] { return done == count; });
}

}  // namespace

void MakeKey(uint64_t number, std::string& key) {
  uint64_t mixed = number * 0x9e3779b97f4a7c15u;  // an odd factor makes this a bijection
  key = "compare";
  for (int digit = 0; digit < 16; ++digit, mixed <<= 4) key += "0123456789abcdef"[mixed >> 60];
}

Cycles::Cycles(Driver& driver, uint64_t first_key)
    : Load(driver), clients_(driver.options().clients), next_key_(first_key) {
  driver_.OnDone([this](uint32_t client) { OnDone(client); });
  for (uint32_t client = 0; client < clients_.size(); ++client) Acquire(client);
}

void Cycles::Acquire(uint32_t client) {
  MakeKey(next_key_++, clients_[client].key);
  began_ns_[client] = NowNs();
  driver_.Try(client, clients_[client].key);
}

void Cycles::OnDone(uint32_t client) {
  auto& [key, is_holding] = clients_[client];
  is_holding = !is_holding;
  if (!is_holding) return Acquire(client);
  latencies_.Record(NowNs() - began_ns_[client]);
  newest_granted_ns_ = std::max(newest_granted_ns_, began_ns_[client]);
  driver_.Release(client, key);
}

PacedCycles::PacedCycles(Driver& driver, uint64_t rate, uint64_t first_key)
    : Load(driver),
      start_ns_(NowNs()),
      schedule_(static_cast<double>(rate), /*backlog=*/std::chrono::hours(1)),
      keys_(began_ns_.size()),
      is_holding_(began_ns_.size()),
      next_key_(first_key) {
  driver_.OnDone([this](uint32_t client) { OnDone(client); });
  for (uint32_t client = 0; client < began_ns_.size(); ++client) idle_.push_back(client);
}

absl::Status PacedCycles::RunFor(int64_t ms) {
  const int64_t end_ns = NowNs() + ms * kNanosPerMilli;
  return driver_.RunUntil([&] {
    StartWhatIsDue();
    return NowNs() >= end_ns;
  });
}

void PacedCycles::StartWhatIsDue() {
  const std::chrono::nanoseconds now(NowNs() - start_ns_);
  for (; !idle_.empty(); idle_.pop_back()) {
    const std::optional<std::chrono::nanoseconds> due = schedule_.Take(now);
    if (!due.has_value()) break;
    const uint32_t client = idle_.back();
    MakeKey(next_key_++, keys_[client]);
    began_ns_[client] = start_ns_ + due->count();
    driver_.Try(client, keys_[client]);
  }
  const int64_t next_ns = start_ns_ + schedule_.next().count();
  if (std::exchange(wake_ns_, next_ns) != next_ns) driver_.WakeAt(next_ns);
}

void PacedCycles::OnDone(uint32_t client) {
  is_holding_[client].flip();
  if (!is_holding_[client]) return idle_.push_back(client);
  latencies_.Record(NowNs() - began_ns_[client]);
  driver_.Release(client, keys_[client]);
}

HandOvers::HandOvers(Driver& driver, uint64_t key)
    : Load(driver), is_holding_(driver.options().clients) {
  MakeKey(key, key_);
  driver_.OnDone([this](uint32_t client) { OnDone(client); });
  for (uint32_t client = 0; client < is_holding_.size(); ++client) Wait(client);
}

void HandOvers::Wait(uint32_t client) {
  began_ns_[client] = NowNs();
  driver_.Wait(client, key_);
}

void HandOvers::OnDone(uint32_t client) {
  is_holding_[client].flip();
  if (!is_holding_[client]) return Wait(client);
  const int64_t now_ns = NowNs();
  if (began_ns_[client] <= released_ns_) latencies_.Record(now_ns - released_ns_);
  released_ns_ = now_ns;
  driver_.Release(client, key_);
}

KeepAlives::KeepAlives(Driver& driver, uint64_t in_flight) : Load(driver) {
  driver_.OnDone([this](uint32_t client) {
    latencies_.Record(NowNs() - std::exchange(began_ns_[client], 0));
    RenewNext();
  });
  for (uint64_t i = 0; i < in_flight; ++i) RenewNext();
}

// Sends a keep-alive for the next session in turn. Skips sessions that still await a reply, which
// happens if one connection is very slow.
void KeepAlives::RenewNext() {
  do {
    next_ = (next_ + 1) % driver_.options().clients;
  } while (began_ns_[next_] != 0);
  began_ns_[next_] = NowNs();
  driver_.KeepAlive(next_);
}

Renewals::Renewals(Driver& driver, int64_t period_ms)
    : Load(driver), period_ms_(period_ms), start_ns_(NowNs()) {
  driver_.OnDone([this](uint32_t client) {
    latencies_.Record(NowNs() - std::exchange(began_ns_[client], 0));
    ++answered_;
  });
}

absl::Status Renewals::RunPeriods(int64_t count) {
  const int64_t end = answered_ + count * std::ssize(began_ns_);
  return driver_.RunUntil([&] {
    SendWhatIsDue();
    return answered_ >= end;
  });
}

// If the server falls behind, sending pauses until replies arrive. The measured rate then drops,
// and the latencies rise.
void Renewals::SendWhatIsDue() {
  constexpr int64_t kUnansweredMax = 8'192;
  const int64_t sessions = std::ssize(began_ns_);
  const int64_t now_ns = NowNs();
  const int64_t due = (now_ns - start_ns_) / kNanosPerMilli * sessions / period_ms_;
  for (; sent_ < std::min(due, answered_ + kUnansweredMax); ++sent_) {
    const auto client = static_cast<uint32_t>(sent_ % sessions);
    if (began_ns_[client] != 0) return;
    began_ns_[client] = now_ns;
    sent_ < sessions ? driver_.OpenSession(client) : driver_.KeepAlive(client);
  }
}

absl::Status OpenSessions(Driver& driver) {
  return CallAll(driver, driver.options().clients, 1'024, [&](uint32_t, uint64_t number) {
    driver.OpenSession(static_cast<uint32_t>(number));
  });
}

absl::Status TakeLocks(Driver& driver, uint64_t first_key, uint64_t count) {
  std::string key;
  return CallAll(driver, count, driver.options().clients, [&](uint32_t client, uint64_t number) {
    MakeKey(first_key + number, key);
    driver.Try(client, key);
  });
}

}  // namespace lockd::compare
