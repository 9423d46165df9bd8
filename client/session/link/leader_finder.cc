#include "client/session/link/leader_finder.h"

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/limits.h"

namespace lockd::client {
namespace {

constexpr int kHintsInARowMax = 3;

}  // namespace

LeaderFinder::LeaderFinder(std::vector<std::string> endpoints, int64_t backoff_ms_min,
                           int64_t backoff_ms_max, uint64_t seed)
    : endpoints_(std::move(endpoints)),
      addresses_(endpoints_),
      backoff_ms_min_(backoff_ms_min),
      backoff_ms_max_(backoff_ms_max),
      random_(seed) {
  LOCKD_CHECK(!endpoints_.empty(), "a session without endpoints");
  LOCKD_CHECK(0 < backoff_ms_min_ && backoff_ms_min_ <= backoff_ms_max_, backoff_ms_min_, "..",
              backoff_ms_max_);
  next_ = static_cast<size_t>(random_.Below(endpoints_.size()));
}

std::string LeaderFinder::Next() {
  if (!hint_.empty()) {
    last_ = std::exchange(hint_, {});
    return last_;
  }
  // Not the one that has just failed, if there is another.
  if (addresses_[next_] == last_) next_ = (next_ + 1) % addresses_.size();
  last_ = addresses_[next_];
  next_ = (next_ + 1) % addresses_.size();
  return last_;
}

void LeaderFinder::OnMembers(const std::vector<std::string>& addresses) {
  std::vector<std::string> others;
  for (const std::string& address : addresses) {
    if (address.empty() || address.size() > kAddressBytesMax || others.size() == kMembersMax) {
      continue;
    }
    if (std::find(endpoints_.begin(), endpoints_.end(), address) == endpoints_.end()) {
      others.push_back(address);
    }
  }
  const std::string next = addresses_[next_];
  addresses_.clear();
  has_hinted_ = false;
  for (size_t i = 0; i < std::max(endpoints_.size(), others.size()); ++i) {
    if (i < endpoints_.size()) addresses_.push_back(endpoints_[i]);
    if (i < others.size()) addresses_.push_back(others[i]);
  }
  const auto place = std::find(addresses_.begin(), addresses_.end(), next);
  next_ = place == addresses_.end() ? 0 : static_cast<size_t>(place - addresses_.begin());
}

bool LeaderFinder::OnHint(absl::string_view address) {
  if (address.empty() || address.size() > kAddressBytesMax) return false;
  KeepHinted(address);
  if (hints_in_a_row_ >= kHintsInARowMax) return false;
  ++hints_in_a_row_;
  hint_ = std::string(address);
  return true;
}

void LeaderFinder::KeepHinted(absl::string_view address) {
  if (std::find(addresses_.begin(), addresses_.end(), address) != addresses_.end()) return;
  if (std::exchange(has_hinted_, true)) addresses_.pop_back();
  addresses_.emplace_back(address);
}

int64_t LeaderFinder::OnFailureNs() {
  hints_in_a_row_ = 0;
  backoff_ms_ = backoff_ms_ == 0 ? backoff_ms_min_ : std::min(backoff_ms_ * 2, backoff_ms_max_);
  const int64_t full_ns = backoff_ms_ * kNanosPerMilli;
  return static_cast<int64_t>(
      random_.Between(static_cast<uint64_t>(full_ns / 2), static_cast<uint64_t>(full_ns)));
}

void LeaderFinder::OnAttached() {
  hints_in_a_row_ = 0;
  backoff_ms_ = 0;
}

}  // namespace lockd::client
