// The problems that a node can report in its status, at /health and as the metric lockd_problem.
//
//   problems.Set("tls_files_rejected", "node.key does not match node.crt; fix the files");
//   problems.Clear("tls_files_rejected");      // a code that has no row does not compile
//
// A message states what is wrong and, if that is not obvious, what to do. It is public, so it must
// contain no lock names and no secrets. docs/operations/monitoring.md has a row for each code.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_PROBLEMS_H_
#define LOCKD_SERVER_NODE_HEALTH_PROBLEMS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"

namespace lockd {

enum class ProblemEffect : uint8_t {
  // Clients gain nothing from connecting to this node, so /health returns 503.
  kUnusable,
  // The node still serves at least the current holders, so load balancers must keep it.
  kDegraded,
  // Like kDegraded, but all nodes usually report it, so lockctl shows it only once.
  kClusterDegraded,
};

struct ProblemKind {
  absl::string_view code;  // never changed: scripts and alerts use it
  ProblemEffect effect;
};

// Problems are reported in this order.
inline constexpr ProblemKind kProblemKinds[] = {
    {"unresponsive", ProblemEffect::kUnusable},
    {"stopping", ProblemEffect::kUnusable},
    {"loading", ProblemEffect::kUnusable},
    {"not_joined", ProblemEffect::kUnusable},
    {"no_majority", ProblemEffect::kUnusable},
    {"no_leader", ProblemEffect::kUnusable},
    {"catching_up", ProblemEffect::kUnusable},
    {"cannot_forward", ProblemEffect::kUnusable},
    {"level_too_low", ProblemEffect::kUnusable},
    {"commits_stalled", ProblemEffect::kUnusable},
    {"certificate_expired", ProblemEffect::kUnusable},
    {"authority_expired", ProblemEffect::kUnusable},
    {"certificate_revoked", ProblemEffect::kUnusable},
    {"states_differ", ProblemEffect::kDegraded},
    {"cluster_mismatch", ProblemEffect::kDegraded},
    {"peer_rejected", ProblemEffect::kDegraded},
    {"peer_unreachable", ProblemEffect::kDegraded},
    {"member_down", ProblemEffect::kClusterDegraded},
    {"member_lagging", ProblemEffect::kClusterDegraded},
    {"member_stalled", ProblemEffect::kClusterDegraded},
    {"address_unreachable", ProblemEffect::kDegraded},
    {"failover_slow", ProblemEffect::kClusterDegraded},
    {"files_missing", ProblemEffect::kDegraded},
    {"disk_full", ProblemEffect::kDegraded},
    {"disk_low", ProblemEffect::kDegraded},
    {"disk_stalled", ProblemEffect::kDegraded},
    {"disk_slow", ProblemEffect::kDegraded},
    {"snapshot_failed", ProblemEffect::kDegraded},
    {"restore_delay", ProblemEffect::kClusterDegraded},
    {"limit_reached", ProblemEffect::kClusterDegraded},
    {"limit_near", ProblemEffect::kClusterDegraded},
    {"connection_limit_reached", ProblemEffect::kDegraded},
    {"connection_limit_near", ProblemEffect::kDegraded},
    {"accept_failed", ProblemEffect::kDegraded},
    {"certificate_expiring", ProblemEffect::kDegraded},
    {"authority_expiring", ProblemEffect::kDegraded},
    {"revocation_list_expired", ProblemEffect::kDegraded},
    {"tls_files_rejected", ProblemEffect::kDegraded},
    {"audit_failing", ProblemEffect::kDegraded},
    {"log_deleted", ProblemEffect::kDegraded},
    {"policy_override", ProblemEffect::kDegraded},
};
inline constexpr size_t kProblemKindCount = std::size(kProblemKinds);

// Identifies a row of kProblemKinds.
class ProblemId {
 public:
  // NOLINTNEXTLINE(google-explicit-constructor)
  consteval ProblemId(const char* code) : row_(Find(code)) {}
  [[nodiscard]] constexpr size_t row() const { return row_; }
  [[nodiscard]] constexpr absl::string_view code() const { return kProblemKinds[row_].code; }

 private:
  static consteval size_t Find(absl::string_view code) {
    size_t row = 0;
    while (kProblemKinds[row].code != code) ++row;  // past the end: the code has no row
    return row;
  }
  size_t row_;
};

// Returns true if `used` is at least 90% of `limit`.
[[nodiscard]] constexpr bool IsNearLimit(uint64_t used, uint64_t limit) {
  return used >= limit - limit / 10;
}

// The current problems of one node, with at most one message for each code.
class Problems {
 public:
  // Longer messages are truncated, so that a status reply always fits into a frame.
  static constexpr size_t kMessageBytesMax = 640;

  // An empty message clears the problem.
  void Set(ProblemId id, std::string message) {
    if (message.size() > kMessageBytesMax) {
      message.resize(kMessageBytesMax - 3);
      message += "...";
    }
    messages_[id.row()] = std::move(message);
  }
  void Clear(ProblemId id) { messages_[id.row()].clear(); }
  // Returns the message, which is empty if the node does not have the problem.
  [[nodiscard]] const std::string& Get(ProblemId id) const { return messages_[id.row()]; }
  // Indexed like kProblemKinds.
  [[nodiscard]] const std::array<std::string, kProblemKindCount>& all() const { return messages_; }

 private:
  std::array<std::string, kProblemKindCount> messages_;
};

}  // namespace lockd

#endif  // LOCKD_SERVER_NODE_HEALTH_PROBLEMS_H_
