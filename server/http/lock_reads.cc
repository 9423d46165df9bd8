#include "server/http/lock_reads.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/text.h"
#include "protocol/view/json.h"
#include "protocol/view/lock_json.h"
#include "protocol/view/record_wire.h"
#include "server/http/replies.h"
#include "server/http/url.h"

namespace lockd::http {
namespace {

constexpr uint32_t kLocksPerQuery = 100;
// The maximum number of queries for one response. If few locks match the prefix, the node examines
// 16,384 locks per query, so this limit covers 16 million locks.
constexpr int kQueriesMax = 1'000;
constexpr uint32_t kQueueShown = 100;  // the most that a node returns
constexpr uint32_t kEndsShown = 5;     // the same as lockctl explain

}  // namespace

pb::GetLockRequest ExplainRequest(const std::string& name, bool is_stale) {
  pb::GetLockRequest request;
  request.set_name(name);
  request.set_queue_max(kQueueShown);
  request.set_ends_max(kEndsShown);
  request.set_stale(is_stale);
  return request;
}

Response ExplainResponse(const pb::GetLockReply& reply, bool is_stale) {
  return JsonResponse(ToJson(ExplainedLock{ToRecord(reply, is_stale)}));
}

pb::ListLocksRequest LockListing::NextRequest() const {
  pb::ListLocksRequest request;
  request.set_prefix(prefix_);
  request.set_cursor(cursor_);
  request.set_count_max(kLocksPerQuery);
  request.set_stale(is_stale_);
  return request;
}

bool LockListing::Add(const pb::ListLocksReply& reply) {
  const Age age = AgeOf(is_stale_, reply.age_ms());
  for (const pb::LockRecord& lock : reply.locks()) {
    const LockRecord record = ToRecord(lock, reply.stamp(), age);
    locks_.emplace_back(record.lock_id, AsciiJson(ToJson(record)));
    bytes_ += locks_.back().second.size();
  }
  is_filtered_ = is_filtered_ || reply.is_filtered();
  cursor_ = reply.next_cursor();
  return cursor_ == 0 || locks_.size() >= count_max_ || bytes_ >= kListPageBytes ||
         ++queries_ >= kQueriesMax;
}

Response LockListing::Finish(absl::string_view path) {
  std::sort(locks_.begin(), locks_.end());
  const auto append = [](std::string* text, const auto& lock) { *text += lock.second; };
  Response response{.content_type = kJsonText,
                    .body = absl::StrCat("[", absl::StrJoin(locks_, ",", append), "]\n")};
  response.is_filtered = is_filtered_;
  if (cursor_ != 0) {
    response.next =
        absl::StrCat(path, "?prefix=", PercentEncode(EscapeName(prefix_)), "&cursor=", cursor_);
  }
  return response;
}

}  // namespace lockd::http
