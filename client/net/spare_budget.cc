#include "client/net/spare_budget.h"

#include <pthread.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <utility>

namespace lockd::client {
namespace {

constexpr int64_t kShortageMs = 60'000;

struct Totals {
  std::atomic<size_t> granted{0};
  std::atomic<size_t> claimed{0};
  std::atomic<LocalTime> short_until{LocalTime()};
};
constinit Totals totals;

// A forked child has none of its parent's spares.
void ResetInChild() {
  totals.granted = 0;
  totals.claimed = 0;
}

}  // namespace

size_t SpareBudget::Ask(LocalTime now, size_t wanted, bool is_holder) {
  [[maybe_unused]] static const int registered = pthread_atfork(nullptr, nullptr, ResetInChild);
  if (process_.IsInherited()) return 0;
  if (now < totals.short_until.load()) wanted = 0;
  if (wanted == granted_ && wanted == claimed_ && (is_holder || totals.claimed <= kSparesMax)) {
    return granted_;
  }
  GiveBack();
  granted_ = claimed_ = wanted;
  const bool is_due = (totals.claimed += wanted) <= kSparesMax || is_holder;
  const bool is_free = (totals.granted += wanted) <= kSparesMax;
  if (is_due && is_free) return granted_;
  totals.granted -= std::exchange(granted_, 0);
  if (!is_holder) totals.claimed -= std::exchange(claimed_, 0);
  return 0;
}

void SpareBudget::GiveBack() {
  if (claimed_ == 0 || process_.IsInherited()) return;
  totals.granted -= std::exchange(granted_, 0);
  totals.claimed -= std::exchange(claimed_, 0);
}

void SpareBudget::OnDescriptor(LocalTime now, int descriptor) {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  const rlim_t reserve = std::clamp<rlim_t>(limit.rlim_cur / 4, 16, 256);
  if (descriptor < 0 || static_cast<rlim_t>(descriptor) + reserve >= limit.rlim_cur) {
    totals.short_until = AddMs(now, kShortageMs);
  }
}

}  // namespace lockd::client
