#include "server/api/read_exchanges.h"

#include <cstddef>

#include "absl/strings/str_cat.h"
#include "server/api/errors.h"
#include "server/http/site.h"

namespace lockd::api {
namespace {

constexpr char kAlive[] = "alive\n";
constexpr size_t kLocksPerResponse = 1'000;

http::LockListing ListingFrom(const std::string& prefix, uint64_t cursor) {
  return {prefix, cursor, kLocksPerResponse, /*is_stale=*/false};
}

}  // namespace

void HealthExchange::Begin() {
  Call(Opcode::kStatus, pb::StatusRequest());
}

void HealthExchange::OnReply(Opcode /*opcode*/, absl::string_view payload) {
  if (is_liveness_) return Finish({.body = kAlive});
  pb::StatusReply status;
  if (Parse(payload, &status)) Finish(http::HealthPage(status));
}

void HealthExchange::OnError(Opcode /*opcode*/, const pb::Error& error) {
  Finish(is_liveness_ ? http::Response{.body = kAlive} : ResponseTo(error));
}

void ExplainExchange::Begin() {
  Call(Opcode::kGetLock, http::ExplainRequest(name_, /*is_stale=*/false));
}

void ExplainExchange::OnReply(Opcode /*opcode*/, absl::string_view payload) {
  pb::GetLockReply reply;
  if (Parse(payload, &reply)) Finish(http::ExplainResponse(reply, /*is_stale=*/false));
}

ListExchange::ListExchange(LinkState* link, std::string prefix, uint64_t cursor, uint64_t term)
    : Exchange(link),
      prefix_(std::move(prefix)),
      is_continued_(cursor != 0),
      term_(term),
      listing_(ListingFrom(prefix_, cursor)) {}

void ListExchange::Begin() {
  Call(Opcode::kListLocks, listing_.NextRequest());
}

void ListExchange::OnReply(Opcode /*opcode*/, absl::string_view payload) {
  pb::ListLocksReply reply;
  if (!Parse(payload, &reply)) return;
  const bool is_new_term = std::exchange(term_, reply.stamp().term()) != reply.stamp().term();
  if (is_new_term && is_continued_) {
    return Finish(
        ErrorResponse(410, "cursor_expired",
                      "the leader has changed since the previous page; start the list again"));
  }
  if (is_new_term && has_page_) {
    has_page_ = false;
    listing_ = ListingFrom(prefix_, 0);
    return Retry(Opcode::kListLocks, listing_.NextRequest());
  }
  has_page_ = true;
  if (!listing_.Add(reply)) return Begin();
  FinishPage();
}

void ListExchange::FinishPage() {
  http::Response response = listing_.Finish("/v1/locks");
  if (!response.next.empty()) absl::StrAppend(&response.next, "&term=", term_);
  Finish(std::move(response));
}

// Each page counts for the quota `requests_per_s`, so a retry of a long list would fail again. The
// caller gets the pages so far, and the link to the rest.
void ListExchange::OnError(Opcode opcode, const pb::Error& error) {
  if (error.code() == pb::ERROR_CODE_RESOURCE_EXHAUSTED && has_page_) return FinishPage();
  Exchange::OnError(opcode, error);
}

}  // namespace lockd::api
