// WatchExchange serves GET /v1/watch: it turns a series of long polls into server-sent events. It
// never succeeds. Its response is the error that prevents or ends the stream.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_API_WATCH_EXCHANGE_H_
#define LOCKD_SERVER_API_WATCH_EXCHANGE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "server/api/exchange.h"

namespace lockd::api {

// The id of a server-sent event. It means the same at every node.
struct EventId {
  uint64_t index = 0;    // all events up to this log entry have been sent; zero: from now on
  uint64_t events = 0;   // and so many of the next entry's events that match the watch
  uint64_t cluster = 0;  // in whose log `index` counts; zero: not stated

  friend bool operator==(const EventId&, const EventId&) = default;
};

// "INDEX", or "INDEX.EVENTS" within an entry, and then "@CLUSTER" if that is stated.
[[nodiscard]] std::string FormatEventId(const EventId& id);
[[nodiscard]] std::optional<EventId> ParseEventId(absl::string_view text);

class WatchExchange final : public Exchange {
 public:
  // `filter` has only the name or the prefix. If `has_position_events` is set, a block without a
  // lock event is an event of the type `position`. Some libraries ignore an id without data.
  WatchExchange(LinkState* link, pb::WatchRequest filter, EventId after, bool has_position_events);

  [[nodiscard]] bool may_wait() const override { return true; }

 private:
  void Begin() override;
  void OnReply(Opcode opcode, absl::string_view payload) override;
  void OnError(Opcode opcode, const pb::Error& error) override;
  void OnInterrupted(Interruption why) override;

  // Continues from the present, because the caller's id belongs to another log.
  void SkipToPresent();
  void OnLogEnd(absl::string_view payload);
  void OnStatus(absl::string_view payload);
  void SendEvents(const pb::WatchReply& reply);
  // Sends a block with the current position. Without `data`, it is not a message.
  void SendBlock(const std::string& data = {});

  const bool has_position_events_;
  pb::WatchRequest poll_;
  EventId position_;
  EventId resumed_;  // its events are those that must still be skipped
  bool has_begun_ = false;
  bool has_asked_leader_ = false;  // whether the cluster's log reaches `resumed_`
  bool has_skipped_ = false;       // the gap after SkipToPresent has not been reported yet
};

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_WATCH_EXCHANGE_H_
