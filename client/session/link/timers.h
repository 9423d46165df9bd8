// The table "Constants" of docs/reference/protocol.md. The rest are in ClientOptions, SpareBudget
// and protocol/opcode.h.
#ifndef LOCKD_CLIENT_SESSION_LINK_TIMERS_H_
#define LOCKD_CLIENT_SESSION_LINK_TIMERS_H_

#include <cstddef>
#include <cstdint>

#include "protocol/base/random.h"
#include "protocol/base/time.h"

namespace lockd::client {

inline constexpr int64_t kStepMs = 250;
inline constexpr int64_t kShortDialMsMax = 2'000;
inline constexpr int64_t kRestMsMax = 10'000;
inline constexpr int64_t kOverdueMs = 1'000;
inline constexpr int64_t kPollTimeoutMs = 6'000;
inline constexpr int64_t kMajorityTrustMs = 10'000;
inline constexpr int64_t kMemberPatienceMsMax = 2'000;
inline constexpr int64_t kRelayWaitMsMax = 500;
inline constexpr int64_t kRoundTripMsMax = 600;
inline constexpr int64_t kSparePauseMsMin = 2'000;
inline constexpr int64_t kSparePauseMsMax = 20'000;
inline constexpr int64_t kBalancerPauseMsMin = 6'000;
inline constexpr int kBalancerTries = 5;
inline constexpr int64_t kSpareLastedMs = 5'000;
inline constexpr int64_t kRefusedSparePauseMs = 600'000;
inline constexpr int64_t kLeaderSparePollMs = 1'000;
inline constexpr int64_t kHolderMemoryMs = 30'000;
inline constexpr int64_t kCredentialsCheckMs = 20'000;
inline constexpr int64_t kMembersAgeMs = 60'000;
inline constexpr size_t kLearnedMax = 32;
inline constexpr int64_t kStragglerTimeoutMs = 200;

// Returns a time between half and all of `ms`.
inline int64_t JitteredNs(Random& random, int64_t ms) {
  const auto ns = static_cast<uint64_t>(ms * kNanosPerMilli);
  return static_cast<int64_t>(random.Between(ns / 2, ns));
}

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_TIMERS_H_
