#include "server/api/watch_exchange.h"

#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "protocol/limits.h"
#include "protocol/view/event_json.h"
#include "protocol/view/json.h"
#include "protocol/view/record_wire.h"
#include "server/api/errors.h"
#include "server/http/replies.h"

namespace lockd::api {
namespace {

// A quiet stream gets a block this often, so that proxies keep it open.
constexpr uint32_t kPollMs = 10'000;

// Returns the last log entry of which the caller has seen something.
uint64_t LastEntryOf(const EventId& id) {
  return id.index + (id.events > 0 ? 1 : 0);
}

}  // namespace

std::string FormatEventId(const EventId& id) {
  std::string text = absl::StrCat(id.index);
  if (id.events != 0) absl::StrAppend(&text, ".", id.events);
  if (id.cluster != 0) absl::StrAppend(&text, "@", id.cluster);
  return text;
}

std::optional<EventId> ParseEventId(absl::string_view text) {
  const size_t at = text.find('@');
  const std::pair<absl::string_view, absl::string_view> parts =
      absl::StrSplit(text.substr(0, at), absl::MaxSplits('.', 1));
  EventId id;
  const bool are_numbers =
      absl::SimpleAtoi(parts.first, &id.index) &&
      (parts.second.empty() || absl::SimpleAtoi(parts.second, &id.events)) &&
      (at == absl::string_view::npos || absl::SimpleAtoi(text.substr(at + 1), &id.cluster));
  if (!are_numbers || id.index > kIdMax || FormatEventId(id) != text) return std::nullopt;
  return id;
}

WatchExchange::WatchExchange(LinkState* link, pb::WatchRequest filter, EventId after,
                             bool has_position_events)
    : Exchange(link),
      has_position_events_(has_position_events),
      poll_(std::move(filter)),
      position_(after),
      resumed_(after) {
  poll_.set_after_index(after.index);
}

// The first poll does not wait, so that the caller gets its status at once.
void WatchExchange::Begin() {
  poll_.set_wait_ms(has_begun_ ? kPollMs : 0);
  Call(Opcode::kWatch, poll_, poll_.wait_ms());
}

void WatchExchange::OnReply(Opcode opcode, absl::string_view payload) {
  if (opcode == Opcode::kStatus) return OnStatus(payload);
  if (opcode == Opcode::kGetSettings) return OnLogEnd(payload);
  pb::WatchReply reply;
  if (!Parse(payload, &reply)) return;
  // The node has applied nothing yet, so it has no position from which to continue.
  if (reply.through_index() == 0 || link().cluster.id.is_zero()) return Repeat();
  ResetBackoff();
  if (resumed_.cluster != 0 && resumed_.cluster != link().cluster.id.value())
    return SkipToPresent();
  // Either this node lags, or the id is from another log. A linearizable read shows which.
  if (!has_asked_leader_ && reply.stamp().applied_index() < LastEntryOf(resumed_)) {
    has_asked_leader_ = true;
    return Call(Opcode::kGetSettings, pb::GetSettingsRequest());
  }
  const bool is_first = !std::exchange(has_begun_, true);
  const bool is_gap = std::exchange(has_skipped_, false) || reply.is_gone();
  if (poll_.after_index() == 0 && !is_gap) position_ = {.index = reply.through_index()};
  if (is_first) SendBlock();
  SendEvents(reply);
  if (is_gap || reply.through_index() > position_.index)
    position_ = {.index = reply.through_index()};
  poll_.set_after_index(reply.through_index());
  poll_.set_after_events(reply.through_events());
  if (is_gap) {
    SendBlock(absl::StrCat(R"({"index":)", reply.through_index(), R"(,"event":"gap"})"));
  } else if (!is_first && reply.events().empty()) {
    SendBlock();
    return Call(Opcode::kStatus, pb::StatusRequest());
  }
  Begin();
}

void WatchExchange::OnLogEnd(absl::string_view payload) {
  pb::GetSettingsReply reply;
  if (!Parse(payload, &reply)) return;
  if (reply.stamp().applied_index() < LastEntryOf(resumed_)) return SkipToPresent();
  Begin();
}

void WatchExchange::SkipToPresent() {
  has_skipped_ = true;
  resumed_ = {};
  poll_.set_after_index(0);
  Begin();
}

// A node that is cut off from the cluster sees no events. Its caller must not take that for calm.
void WatchExchange::OnStatus(absl::string_view payload) {
  pb::StatusReply status;
  if (!Parse(payload, &status)) return;
  if (status.leader_id() != 0) return Begin();
  Finish(UnavailableResponse("this node has no leader; resume the watch at another node"));
}

void WatchExchange::SendEvents(const pb::WatchReply& reply) {
  for (int i = 0; i < reply.events_size(); ++i) {
    const uint64_t index = reply.events(i).index();
    if (index == resumed_.index + 1 && resumed_.events > 0) {
      --resumed_.events;
      continue;
    }
    const bool ends_entry = i + 1 < reply.events_size() ? reply.events(i + 1).index() != index
                                                        : index <= reply.through_index();
    const uint64_t earlier = position_.index + 1 == index ? position_.events : 0;
    position_ = ends_entry ? EventId{index, 0} : EventId{index - 1, earlier + 1};
    if (std::optional<LockEvent> event = ToRecord(reply.events(i))) {
      event->ends_entry = ends_entry;
      SendBlock(http::AsciiJson(ToJson(*event)));
    }
  }
}

void WatchExchange::SendBlock(const std::string& data) {
  // The first block repeats the caller's id, and must not hide that it is from another cluster.
  if (position_.cluster == 0) position_.cluster = link().cluster.id.value();
  std::string block = absl::StrCat("id: ", FormatEventId(position_), "\n");
  if (!data.empty()) {
    absl::StrAppend(&block, "data: ", data, "\n");
  } else if (has_position_events_) {
    absl::StrAppend(&block, "event: position\ndata: {\"index\":", position_.index,
                    ",\"event\":\"position\"}\n");
  }
  Stream(block + "\n");
}

// Each poll counts for the quota `requests_per_s`, which slows a stream down but does not end it.
void WatchExchange::OnError(Opcode opcode, const pb::Error& error) {
  const bool is_throttled =
      error.code() == pb::ERROR_CODE_RESOURCE_EXHAUSTED && !error.limit_name().empty();
  if (is_throttled && (has_begun_ || has_asked_leader_)) return RepeatAfterLimit(error);
  Exchange::OnError(opcode, error);
}

void WatchExchange::OnInterrupted(Interruption why) {
  Finish(why == Interruption::kStop
             ? StoppingResponse()
             : ErrorResponse(400, "withdrawn", "the client closed its side of the connection"));
}

}  // namespace lockd::api
