// The requests and responses for reading locks, which the monitoring port and the API port share.
// The first reads its node's own state (`is_stale`), and the second reads linearizably.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_HTTP_LOCK_READS_H_
#define LOCKD_SERVER_HTTP_LOCK_READS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/client_messages.h"
#include "server/http/response.h"

namespace lockd::http {

// The response has the JSON of `lockctl explain`.
[[nodiscard]] pb::GetLockRequest ExplainRequest(const std::string& name, bool is_stale);
[[nodiscard]] Response ExplainResponse(const pb::GetLockReply& reply, bool is_stale);

// A page of a list ends with the node's reply that brings it to this size.
inline constexpr size_t kListPageBytes = size_t{1} << 20;

// Collects the node's small pages into one response with the JSON of `lockctl list`.
class LockListing {
 public:
  LockListing(std::string prefix, uint64_t cursor, size_t count_max, bool is_stale)
      : prefix_(std::move(prefix)), cursor_(cursor), count_max_(count_max), is_stale_(is_stale) {}

  [[nodiscard]] pb::ListLocksRequest NextRequest() const;
  // Returns true if the response needs no further request.
  [[nodiscard]] bool Add(const pb::ListLocksReply& reply);
  // If there may be more locks, the response links to the next page below `path`.
  [[nodiscard]] Response Finish(absl::string_view path);

 private:
  std::string prefix_;
  uint64_t cursor_;
  size_t count_max_;
  bool is_stale_;
  bool is_filtered_ = false;
  int queries_ = 0;
  // The name and the JSON of each lock. Formatting all at the end would hold up other requests.
  std::vector<std::pair<std::string, std::string>> locks_;
  size_t bytes_ = 0;
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_LOCK_READS_H_
