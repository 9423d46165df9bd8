#include "client/session/link/leader_finder.h"

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"
#include "protocol/opcode.h"

namespace lockd::client {
namespace {

constexpr int kHintsInARowMax = 3;
constexpr int kDialTimeoutsMax = 6;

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

void LeaderFinder::StartAt(absl::string_view endpoint) {
  const auto place = std::find(addresses_.begin(), addresses_.end(), endpoint);
  if (place != addresses_.end()) next_ = static_cast<size_t>(place - addresses_.begin());
}

bool LeaderFinder::IsEndpoint(absl::string_view address) const {
  return std::find(endpoints_.begin(), endpoints_.end(), address) != endpoints_.end();
}

std::string LeaderFinder::Next() {
  is_hinted_ = !hint_.empty() && hints_in_a_row_ > 0;
  is_greeted_ = is_at_leader_ = false;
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

void LeaderFinder::OnDialledInstead(absl::string_view address) {
  if (address != last_) is_hinted_ = false;
  last_ = std::string(address);
}

int LeaderFinder::timeouts() const {
  const auto found = timeouts_.find(last_);
  return found == timeouts_.end() ? 0 : found->second;
}

void LeaderFinder::OnDialTimeout() {
  const int count = std::min(timeouts() + 1, kDialTimeoutsMax);
  if (timeouts_.size() >= 2 * kMembersMax) timeouts_.clear();
  timeouts_[last_] = count;
}

LeaderFinder::Route LeaderFinder::OnHello(const pb::ServerHello& hello) {
  const pb::LeaderHint& leader = hello.leader();
  const std::string& address = leader.client_address();
  is_greeted_ = true;
  is_at_leader_ = leader.node_id() == hello.node_id();
  if (IsEndpoint(last_)) responsive_endpoint_ = last_;
  if (is_at_leader_ || leader.node_id() == 0 || address.empty()) return Route::kDirect;
  // The leader's address has led to another node, for example through a load balancer.
  if (address == last_) unreachable_ = address;
  const bool is_unreachable =
      address == unreachable_ || NodeId{leader.node_id()} == unreachable_node_;
  if (!is_unreachable || (hello.features() & kClientFeatureRelay) == 0) return Route::kRedirected;
  KeepHinted(address);
  return Route::kRelayed;
}

void LeaderFinder::OnLeaderSilent(NodeId node) {
  unreachable_ = last_;
  unreachable_node_ = node;
}

void LeaderFinder::OnLeaderReachable() {
  unreachable_.clear();
  unreachable_node_ = NodeId{0};
}

void LeaderFinder::OnMembers(const std::vector<std::string>& addresses) {
  std::vector<std::string> others;
  for (const std::string& address : addresses) {
    if (address.empty() || address.size() > kAddressBytesMax || others.size() == kMembersMax) {
      continue;
    }
    if (!IsEndpoint(address)) others.push_back(address);
  }
  const std::string next = addresses_[next_];
  addresses_.clear();
  has_hinted_ = false;
  for (size_t i = 0; i < std::max(endpoints_.size(), others.size()); ++i) {
    addresses_.push_back(endpoints_[i % endpoints_.size()]);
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
  hinted_by_ = last_;
  return true;
}

void LeaderFinder::KeepHinted(absl::string_view address) {
  if (std::find(addresses_.begin(), addresses_.end(), address) != addresses_.end()) return;
  if (std::exchange(has_hinted_, true)) addresses_.pop_back();
  addresses_.emplace_back(address);
}

int64_t LeaderFinder::OnFailureNs() {
  if (is_hinted_ && !is_greeted_ && unreachable_ != last_) {
    OnLeaderSilent(NodeId{0});
    hint_ = hinted_by_;  // This node has just replied, so it is the first choice for a relay.
  }
  hints_in_a_row_ = 0;
  // A member that this client cannot reach is no sign of an outage, and an endpoint follows it.
  if (!is_greeted_ && !is_hinted_ && !IsEndpoint(last_)) return backoff_ms_min_ * kNanosPerMilli;
  backoff_ms_ = backoff_ms_ == 0 ? backoff_ms_min_ : std::min(backoff_ms_ * 2, backoff_ms_max_);
  const int64_t full_ns = backoff_ms_ * kNanosPerMilli;
  return static_cast<int64_t>(
      random_.Between(static_cast<uint64_t>(full_ns / 2), static_cast<uint64_t>(full_ns)));
}

void LeaderFinder::OnAttached() {
  if (is_at_leader_) OnLeaderReachable();
  timeouts_.clear();
  hints_in_a_row_ = 0;
  backoff_ms_ = 0;
}

}  // namespace lockd::client
