// Policy: who may do what in a cluster. docs/operations/security.md explains it to operators.
//
// Rules only allow. What no rule allows is denied. A policy without rules stands for no policy:
// everybody may do everything.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_POLICY_H_
#define LOCKD_PROTOCOL_BASE_POLICY_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace lockd {

// The numbers are in log and snapshots.
enum class Verb : uint8_t {
  // For the names of a rule:
  kLock = 0,
  kWatch = 1,  // includes kRead: a watch begins with the state
  kRead = 2,
  kUnlock = 3,  // includes kRead: an unlock names the hold that it has read
  // For the whole cluster:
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

// The principal of a client without certificate and token.
inline constexpr absl::string_view kAnonymous = "anonymous";
inline constexpr size_t kPrincipalBytesMax = 128;
inline constexpr size_t kPolicyBytesMax = 32 * 1'024;  // as SizeOf counts
inline constexpr size_t kSha256Bytes = 32;
inline constexpr uint64_t kNoQuota = std::numeric_limits<uint64_t>::max();

// What one principal may have at a time.
struct QuotaLimits {
  uint64_t sessions = kNoQuota;
  uint64_t locks = kNoQuota;
  uint64_t waiters = kNoQuota;
  friend bool operator==(const QuotaLimits&, const QuotaLimits&) = default;
};

// Each `who` lists principals. "billing-*" is the group of all whose names begin with "billing-".
// No group has kAnonymous.
struct Policy {
  struct Rule {
    std::vector<std::string> who;
    std::vector<Verb> may;
    std::vector<std::string> names{};  // prefixes; "" is all
    friend bool operator==(const Rule&, const Rule&) = default;
  };
  // Of each limit, the first quota that has it for a principal counts.
  struct Quota {
    std::vector<std::string> who;
    QuotaLimits limits;
    friend bool operator==(const Quota&, const Quota&) = default;
  };
  // A client that shows the secret with this hash is this principal.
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

// InvalidArgument says what is wrong.
[[nodiscard]] absl::Status Validate(const Policy::Rule& rule);
[[nodiscard]] absl::Status Validate(const Policy::Quota& quota);
[[nodiscard]] absl::Status Validate(const Policy::Token& token);
[[nodiscard]] absl::Status Validate(const Policy& policy);
// No encoding of it is longer: on the wire, in the log, in a snapshot.
[[nodiscard]] size_t SizeOf(const Policy& policy);

[[nodiscard]] QuotaLimits QuotaOf(const Policy& policy, absl::string_view principal);

// Returns whether the rule's `who` names the principal, directly or through a group.
[[nodiscard]] bool AppliesTo(const Policy::Rule& rule, absl::string_view principal);

// What a policy allows one principal. For a verb of the whole cluster, names do not matter.
// The constructor sorts the prefixes of the principal's rules, and each check is a binary search.
class Rights {
 public:
  Rights() = default;  // nothing
  // `policy` outlives this, unchanged.
  Rights(const Policy& policy, absl::string_view principal);

  // With this name, and hence with all names that begin with it.
  [[nodiscard]] bool Allow(Verb verb, absl::string_view name = {}) const;
  // With at least one of the names that begin with `prefix`.
  [[nodiscard]] bool AllowSome(Verb verb, absl::string_view prefix = {}) const;
  [[nodiscard]] bool are_none() const { return !are_all_ && !has_rules_; }

 private:
  bool are_all_ = false;
  bool has_rules_ = false;
  // The allowed prefixes of each verb, sorted. None of them begins with another one. An allowed
  // verb of the whole cluster has the empty prefix.
  std::array<std::vector<absl::string_view>, kVerbNames.size()> prefixes_;
};

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_POLICY_H_
