#include "server/api/admission.h"

#include "absl/strings/str_cat.h"
#include "server/api/errors.h"

namespace lockd::api {
namespace {

constexpr size_t kUrgentBytesMax = (kAcquireBytesMax + http::kBufferBytesMax) / 2;
constexpr size_t kRunningListsMax = 16;
// One round grants each queue up to 32 small turns, or a single large one.
constexpr size_t kRoundBytes = 16 * 1024;
constexpr size_t kTurnOverheadBytes = 512;

}  // namespace

bool Admission::GrantTurns() {
  for (; running_lists_ < kRunningListsMax && !lists_.empty(); ++running_lists_) {
    lists_.front()->is_listing_ = true;
    lists_.front()->QueueStart(0);
  }
  const bool has_turns = !starts_.empty() || !steps_.empty();
  for (const std::list<Pass*>* const queue : {&starts_, &steps_}) {
    for (size_t bytes = 0; bytes < kRoundBytes && !queue->empty();) {
      Pass* const pass = queue->front();
      bytes += kTurnOverheadBytes + pass->bytes_;
      pass->LeaveQueue();
      pass->wake_();
    }
  }
  return has_turns;
}

std::optional<http::Response> Admission::Pass::Admit(const RouteInfo& route,
                                                     http::Capacity::Share* share) {
  if (!route.is_urgent() && admission_.requests_ >= admission_.requests_max_) {
    return UnavailableResponse(
        absl::StrCat("all ", admission_.requests_max_,
                     " API connections of this node are busy (--api-connections-max); try another "
                     "node, or retry later"));
  }
  if (!route.is_read() &&
      !share->FitsPinned(route.is_urgent() ? kUrgentBytesMax : kAcquireBytesMax)) {
    return LimitResponse(
        "this node has no buffers left for a request of this size; try another node, or retry "
        "later",
        0);
  }
  share->SetUse(route.is_read() ? http::Capacity::Use::kRepeatable : http::Capacity::Use::kPinned);
  is_counted_ = !route.is_urgent();
  if (is_counted_) ++admission_.requests_;
  return std::nullopt;
}

void Admission::Pass::Finish() {
  LeaveQueue();
  if (std::exchange(is_counted_, false)) --admission_.requests_;
  if (std::exchange(is_listing_, false)) --admission_.running_lists_;
}

void Admission::Pass::Join(std::list<Pass*>* queue, size_t bytes) {
  LeaveQueue();
  queue_ = queue;
  place_ = queue->insert(queue->end(), this);
  bytes_ = bytes;
}

void Admission::Pass::LeaveQueue() {
  if (queue_ != nullptr) std::exchange(queue_, nullptr)->erase(place_);
}

}  // namespace lockd::api
