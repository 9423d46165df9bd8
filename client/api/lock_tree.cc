#include <lockd/lock_tree.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <utility>

namespace lockd {
namespace {

// Every mode precedes the modes that are stronger than it.
constexpr std::array kWeakestFirst = {
    LockMode::kIntentShared, LockMode::kIntentExclusive,       LockMode::kShared,
    LockMode::kUpdate,       LockMode::kSharedIntentExclusive, LockMode::kExclusive};

bool IsOfPermits(const Claim& claim) {
  return claim.mode == LockMode::kPermits || claim.permits != 0 || claim.of != 0;
}

// kUpdate counts as a write: with kIntentShared, a parent in kUpdate would be a second updater.
LockMode IntentFor(const Claim& claim) {
  const bool reads = claim.mode == LockMode::kShared || claim.mode == LockMode::kIntentShared;
  return reads && !IsOfPermits(claim) ? LockMode::kIntentShared : LockMode::kIntentExclusive;
}

LockMode Merged(LockMode a, LockMode b) {
  for (const LockMode mode : kWeakestFirst) {
    if (IsDown(mode, a) && IsDown(mode, b)) return mode;
  }
  return LockMode::kExclusive;
}

}  // namespace

std::vector<Claim> WithParents(const std::vector<Claim>& claims, char separator) {
  std::vector<Claim> all = claims;
  for (const Claim& claim : claims) {
    for (size_t end = 1; end < claim.name.size(); ++end) {
      if (claim.name[end] != separator) continue;
      all.push_back({claim.name.substr(0, end), IntentFor(claim)});
    }
  }
  std::stable_sort(all.begin(), all.end(),
                   [](const Claim& a, const Claim& b) { return a.name < b.name; });
  std::vector<Claim> merged;
  for (Claim& claim : all) {
    const bool is_repeated = !merged.empty() && merged.back().name == claim.name;
    if (is_repeated && !IsOfPermits(claim) && !IsOfPermits(merged.back())) {
      merged.back().mode = Merged(merged.back().mode, claim.mode);
    } else {
      merged.push_back(std::move(claim));
    }
  }
  return merged;
}

}  // namespace lockd
