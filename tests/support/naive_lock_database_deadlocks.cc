// NaiveLockDatabase: deadlock detection.
#include <algorithm>
#include <set>
#include <vector>

#include "tests/support/naive_lock_database.h"

namespace lockd::state {
namespace {

bool WaitsForMode(const Claim& later, const Claim& earlier) {
  return earlier.mode != LockMode::kPermits && !AreCompatible(later.mode, earlier.mode);
}

}  // namespace

bool NaiveLockDatabase::SaysWhoWaits(const Request& request, const Request& hold) {
  const AcquireName name{hold.session, hold.acquire};
  return (request.session == hold.session && request.converts == hold.acquire) ||
         std::count(request.waited_for_by.begin(), request.waited_for_by.end(), name) > 0;
}

std::vector<const NaiveLockDatabase::Request*> NaiveLockDatabase::WaitedForBy(
    const Request& request, const Request& start) const {
  std::vector<const Request*> all;
  const Claim& claim = request.next();
  for (const auto& [id, other] : requests_) {
    if (&other == &request) continue;
    const bool is_before =
        !request.is_conversion() &&
        (other.is_conversion() || (other.position < request.position && &other != &start));
    if (other.waits() && other.next().name == claim.name && is_before &&
        WaitsForMode(claim, other.next())) {
      all.push_back(&other);
    }
    const Claim* const taken = other.ClaimTaken(claim.name);
    if (taken == nullptr || !WaitsForMode(claim, *taken)) continue;
    if (other.waits()) all.push_back(&other);
    const bool is_own = request.session == other.session && request.converts == other.acquire;
    if (other.state != Request::State::kHolds || other.wants_notice || is_own) continue;
    for (const auto& [waiting_id, waiting] : requests_) {
      if (waiting.waits() && SaysWhoWaits(waiting, other)) all.push_back(&waiting);
    }
  }
  return all;
}

bool NaiveLockDatabase::WaitsForItself(const Request& request) const {
  if (!request.waits() ||
      (request.taken.empty() && request.waited_for_by.empty() && request.converts.is_zero())) {
    return false;
  }
  std::set<const Request*> reached;
  std::vector<const Request*> next = {&request};
  while (!next.empty()) {
    const Request* const from = next.back();
    next.pop_back();
    for (const Request* to : WaitedForBy(*from, request)) {
      if (to == &request) return true;
      if (reached.insert(to).second) next.push_back(to);
    }
  }
  return false;
}

bool NaiveLockDatabase::HasCycle() const {
  return std::any_of(requests_.begin(), requests_.end(),
                     [this](const auto& each) { return WaitsForItself(each.second); });
}

}  // namespace lockd::state
