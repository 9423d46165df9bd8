// Policy: the access control list (ACL) of a cluster. See docs/operations/security.md.
//
// Rules only grant access, and anything that no rule grants is denied. A policy without rules means
// that there is no policy: every client may do everything.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_POLICY_H_
#define LOCKD_PROTOCOL_BASE_POLICY_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace lockd {

// The log and the snapshots contain these numbers.
enum class Verb : uint8_t {
  // These verbs apply to the lock names of a rule.
  kLock = 0,
  kWatch = 1,  // includes kRead: a watch starts with the current state
  kRead = 2,
  kUnlock = 3,  // includes kRead: an unlock must first read the hold
  // These verbs apply to the whole cluster.
  kMembers = 4,
  kSnapshot = 5,
  kPolicy = 6,
};
inline constexpr std::array<absl::string_view, 7> kVerbNames = {
    "lock", "watch", "read", "unlock", "members", "snapshot", "policy"};

[[nodiscard]] constexpr bool IsForNames(Verb verb) {
  return verb <= Verb::kUnlock;
}
[[nodiscard]] absl::string_view NameOf(Verb verb);
[[nodiscard]] std::optional<Verb> FindVerb(absl::string_view name);

// The principal of a client that has neither a certificate nor an access token.
inline constexpr absl::string_view kAnonymous = "anonymous";
inline constexpr size_t kPrincipalBytesMax = 128;
inline constexpr size_t kPolicyBytesMax = 2 * 1'024 * 1'024;  // as measured by SizeOf
inline constexpr size_t kSha256Bytes = 32;
inline constexpr uint64_t kNoQuota = std::numeric_limits<uint64_t>::max();

// The most that one principal may use.
struct QuotaLimits {
  uint64_t sessions = kNoQuota;
  uint64_t locks = kNoQuota;
  uint64_t waiters = kNoQuota;
  uint64_t connections = kNoQuota;
  uint64_t requests_per_s = kNoQuota;
  uint64_t value_bytes = kNoQuota;  // of all its holds and waiting requests
  friend bool operator==(const QuotaLimits&, const QuotaLimits&) = default;
};

// Each limit, with its name in policy files.
struct QuotaKey {
  const char* name;
  uint64_t QuotaLimits::*limit;
};
inline constexpr std::array<QuotaKey, 6> kQuotaKeys = {
    {{"sessions", &QuotaLimits::sessions},
     {"locks", &QuotaLimits::locks},
     {"waiters", &QuotaLimits::waiters},
     {"connections", &QuotaLimits::connections},
     {"requests_per_s", &QuotaLimits::requests_per_s},
     {"value_bytes", &QuotaLimits::value_bytes}}};

// Each `who` lists principals. A trailing * makes a group: "billing-*" matches every principal that
// starts with "billing-". No group matches kAnonymous.
struct Policy {
  struct Rule {
    std::vector<std::string> who;
    std::vector<Verb> may;
    std::vector<std::string> names{};  // prefixes; "" matches every name
    friend bool operator==(const Rule&, const Rule&) = default;
  };
  // For each limit, the first quota that matches the principal and sets that limit applies.
  struct Quota {
    std::vector<std::string> who;
    QuotaLimits limits;
    friend bool operator==(const Quota&, const Quota&) = default;
  };
  // A client that presents the access token with this hash authenticates as `principal`.
  struct Token {
    std::string principal;
    std::string sha256;
    friend bool operator==(const Token&, const Token&) = default;
  };

  std::vector<Rule> rules{};
  std::vector<Quota> quotas{};
  std::vector<Token> tokens{};

  [[nodiscard]] bool is_none() const { return rules.empty(); }
  friend bool operator==(const Policy&, const Policy&) = default;
};

// Each returns OK, or InvalidArgument with a description of the error.
[[nodiscard]] absl::Status Validate(const Policy::Rule& rule);
[[nodiscard]] absl::Status Validate(const Policy::Quota& quota);
[[nodiscard]] absl::Status Validate(const Policy::Token& token);
[[nodiscard]] absl::Status Validate(const Policy& policy);
// Returns an upper bound of the policy's encoded size on the wire, in the log and in a snapshot.
[[nodiscard]] size_t SizeOf(const Policy& policy);

// Return true if one of the last three limits is set. A policy in one piece cannot store them.
[[nodiscard]] bool HasLevel3Limits(const QuotaLimits& limits);
[[nodiscard]] bool HasLevel3Limits(const Policy& policy);

[[nodiscard]] QuotaLimits QuotaOf(const Policy& policy, absl::string_view principal);

// Returns whether the rule's `who` names the principal, directly or through a group.
[[nodiscard]] bool AppliesTo(const Policy::Rule& rule, absl::string_view principal);

class PolicyIndex;

// Rights: what a policy allows one principal. Checks of cluster-wide verbs ignore the `name` or
// `prefix` argument. The constructor sorts the prefixes of the principal's rules, and each check is
// a few binary searches.
class Rights {
 public:
  Rights() = default;  // allows nothing
  Rights(const Policy& policy, absl::string_view principal);

  // Returns true if the verb is allowed for `name`, and hence for every name with that prefix.
  [[nodiscard]] bool Allow(Verb verb, absl::string_view name = {}) const;
  // Returns true if the verb is allowed for at least one name that starts with `prefix`.
  [[nodiscard]] bool AllowSome(Verb verb, absl::string_view prefix = {}) const;
  // Returns the most searches that one check makes.
  [[nodiscard]] size_t searches_per_check() const { return grants_.size(); }
  [[nodiscard]] bool are_none() const { return !are_all_ && verbs_ == 0; }

  // Returns up to `count_max` of the prefixes for which the verb is allowed, sorted, and the number
  // of further ones. The views are valid as long as this object.
  struct PrefixList {
    std::vector<absl::string_view> prefixes;
    size_t omitted = 0;
  };
  [[nodiscard]] PrefixList ListPrefixes(Verb verb, size_t count_max) const;

 private:
  friend class PolicyIndex;
  struct Grant;

  bool are_all_ = false;
  uint32_t verbs_ = 0;                            // one bit for each verb that any rule grants
  std::vector<const Grant*> grants_;              // they belong to a PolicyIndex
  std::shared_ptr<const PolicyIndex> own_index_;  // set by the public constructor
};

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_POLICY_H_
