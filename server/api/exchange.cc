#include "server/api/exchange.h"

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/error_causes.h"
#include "server/api/errors.h"

namespace lockd::api {
namespace {

constexpr int64_t kBackoffMsMin = 10;
constexpr int kBackoffDoublingsMax = 5;
constexpr int kLongOutageDoublings = 7;  // after kRetriesMax, which only a withdrawal exceeds
// Bounds the loops in which some calls succeed, so that the timeout starts again.
constexpr int kRetriesMax = 50;

}  // namespace

void Exchange::Start(LocalTime now) {
  now_ = now;
  Begin();
}

void Exchange::OnFrame(const FrameView& frame, LocalTime now) {
  if (is_done_) return;
  now_ = now;
  const FrameHeader& header = frame.header;
  if (header.opcode == Opcode::kReason) {
    pb::Reason reason;
    if (!Parse(frame.payload, &reason)) return;
    const std::string message = EscapeName(reason.message());
    is_done_ = true;
    GiveUp(reason.code() == pb::ERROR_CODE_RESOURCE_EXHAUSTED ? LimitResponse(message, 0)
                                                              : UnavailableResponse(message));
    return;
  }
  const uint32_t id = header.request_id;
  if (id == 0 || (id != call_id_ && id != parked_id_)) return;
  const bool is_call = id == call_id_;
  (is_call ? call_id_ : parked_id_) = 0;
  if ((header.flags & kFlagError) != 0) {
    pb::Error error;
    if (!Parse(frame.payload, &error)) return;
    last_error_ = error.message();
    if (error.limit_name() == "quota.connections") link_.is_over_quota = true;
    OnError(header.opcode, error);
    return;
  }
  if (is_call) {
    give_up_at_ = kNeverLocal;
    last_error_.clear();
  }
  OnReply(header.opcode, frame.payload);
}

void Exchange::OnTime(LocalTime now) {
  now_ = now;
  if (now >= wake_at_) wake_at_ = kNeverLocal;
  // If this thread was delayed before a first attempt, that must not count against the cluster.
  if (now >= send_at_ && last_error_.empty()) give_up_at_ = kNeverLocal;
  if (now >= give_up_at_) {
    GiveUp(UnavailableResponse(absl::StrCat(
        "the cluster has not served the request within ", FormatDurationMs(timeout_ms_),
        last_error_.empty() ? "" : ": ", EscapeName(last_error_), "; retry at any node")));
  } else if (now >= send_at_) {
    Schedule(now);
  }
}

void Exchange::Interrupt(Interruption why, LocalTime now) {
  now_ = now;
  if (!is_done_ && may_wait()) OnInterrupted(why);
}

void Exchange::OnError(Opcode /*opcode*/, const pb::Error& error) {
  if (IsTemporary(error)) return Repeat();
  Finish(ResponseTo(error));
}

void Exchange::Call(Opcode opcode, const Message& message, int64_t wait_ms) {
  CallAt(now_, opcode, message, wait_ms);
}

void Exchange::CallAt(LocalTime time, Opcode opcode, const Message& message, int64_t wait_ms) {
  call_ = {.header = {.opcode = opcode}, .payload = message.SerializeAsString()};
  call_wait_ms_ = wait_ms;
  Schedule(time);
}

void Exchange::Retry(Opcode opcode, const Message& message) {
  call_ = {.header = {.opcode = opcode}, .payload = message.SerializeAsString()};
  call_wait_ms_ = 0;
  Repeat();
}

void Exchange::Repeat() {
  if (retries_ >= kRetriesMax * timeout_ms_ / kCallTimeoutMs) {
    return GiveUp(UnavailableResponse(
        absl::StrCat("the request was interrupted ", retries_,
                     " times, by failovers or by other requests for the same lease; retry")));
  }
  const int doublings =
      retries_ < kRetriesMax ? std::min(retries_, kBackoffDoublingsMax) : kLongOutageDoublings;
  ++retries_;
  // The jitter keeps concurrent requests for one lease from taking its session away in step.
  const auto limit_ns = static_cast<uint64_t>(kBackoffMsMin * kNanosPerMilli) << doublings;
  Schedule(now_ + static_cast<int64_t>(link_.random.Between(limit_ns / 4, limit_ns)));
}

void Exchange::RepeatAfterLimit(const pb::Error& error) {
  give_up_at_ = kNeverLocal;
  Schedule(AddMs(now_, std::max<int64_t>(error.retry_after_ms(), kBackoffMsMin)));
}

void Exchange::Schedule(LocalTime time) {
  give_up_at_ = std::min(give_up_at_, AddMs(time, call_wait_ms_ + timeout_ms_));
  const bool is_due = time <= now_;
  send_at_ = is_due ? kNeverLocal : time;
  call_id_ = is_due ? Send(call_) : 0;
}

void Exchange::Park(Opcode opcode, const Message& message) {
  parked_id_ = Send({.header = {.opcode = opcode}, .payload = message.SerializeAsString()});
}

uint32_t Exchange::Send(NodeRequest request) {
  link_.last_request_id = NextRequestId(link_.last_request_id);
  request.header.request_id = link_.last_request_id;
  requests_.push_back(std::move(request));
  return link_.last_request_id;
}

void Exchange::Respond(http::Response response) {
  if (!response_) response_ = std::move(response);
}

void Exchange::Finish(http::Response response) {
  Respond(std::move(response));
  is_done_ = true;
  send_at_ = give_up_at_ = wake_at_ = kNeverLocal;
}

bool Exchange::IsTemporary(const pb::Error& error) {
  return error.code() == pb::ERROR_CODE_NOT_LEADER || error.code() == pb::ERROR_CODE_UNAVAILABLE;
}

http::Response Exchange::ResponseTo(const pb::Error& error) const {
  const std::string message = EscapeName(error.message());
  switch (error.code()) {
    case pb::ERROR_CODE_INVALID_ARGUMENT:
      return InvalidResponse(message);
    case pb::ERROR_CODE_PERMISSION_DENIED:
      return link_.has_credentials && !IsUnknownToken(error)
                 ? ErrorResponse(403, "denied", message)
                 : ErrorResponse(401, "unauthenticated", message);
    case pb::ERROR_CODE_RESOURCE_EXHAUSTED:
      return LimitResponse(message, error.retry_after_ms());
    case pb::ERROR_CODE_SESSION_ENDED:
    case pb::ERROR_CODE_WRONG_SECRET:
      return ErrorResponse(410, "lost", "the lease has expired, or was released or revoked");
    default:
      return UnavailableResponse(message);
  }
}

bool Exchange::Parse(absl::string_view payload, Message* message) {
  if (message->ParseFromArray(payload.data(), static_cast<int>(payload.size()))) return true;
  Finish(UnavailableResponse("the leader sent a malformed reply"));
  return false;
}

}  // namespace lockd::api
