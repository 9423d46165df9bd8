#include "server/http/ui_data.h"

#include <boost/asio/as_tuple.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/client_messages.h"
#include "protocol/limits.h"
#include "protocol/metrics.h"
#include "protocol/view/event_json.h"
#include "protocol/view/lock_json.h"
#include "protocol/view/record_wire.h"
#include "server/http/replies.h"

namespace lockd::http {
namespace {

namespace asio = boost::asio;

// A search through a million names of 40 bytes takes about 1,000 queries.
constexpr int kScanQueriesMax = 4'096;
constexpr std::chrono::seconds kScanTimeMax{30};
// Together, the pauses let a query pass at the lowest quota, which is one request per second, even if
// the page's poll of the overview takes every second one.
constexpr std::chrono::milliseconds kPause{400};
constexpr int kPausesMax = 6;
constexpr int kEventQueriesMax = 16;
constexpr size_t kSessionsShown = 50;
constexpr uint32_t kSessionsPerQuery = 1'000;
constexpr uint32_t kWaitersShown = 100;  // the most that a node returns

template <typename Clock>
int64_t NowMs() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now().time_since_epoch())
      .count();
}

Response DataResponse(Json json, int64_t age_ms) {
  json["now"] = NowMs<std::chrono::system_clock>();
  json["age_ms"] = NumberOrNull(age_ms >= 0, age_ms);
  return JsonResponse(json);
}

Json UiSessionToJson(const pb::SessionRecord& session) {
  return {{"session_id", absl::StrCat(session.session_id())},
          {"owner_id", EscapeName(session.owner_id())},
          {"ttl_ms", session.ttl_ms()},
          {"grace_ms", session.grace_ms()},
          {"remaining_ms", session.remaining_ms()},
          {"holds", session.holds()},
          {"waiters", session.waiters()},
          {"principal", TextOrNull(!session.principal().empty(), EscapeName(session.principal()))},
          {"address", TextOrNull(!session.address().empty(), EscapeName(session.address()))},
          {"tls", session.transport() == pb::TRANSPORT_TLS}};
}

bool IsSought(const pb::SessionRecord& session, const Route& route) {
  if (route.session != 0) return session.session_id() == route.session;
  const std::string text =
      absl::StrCat(session.session_id(), " ", session.owner_id(), " ", session.principal());
  return absl::StrContains(absl::AsciiStrToLower(text), absl::AsciiStrToLower(route.search));
}

void AddTimelineEvents(const pb::GetLockReply& reply, Json* events) {
  for (const pb::LockEvent& wire : reply.events()) {
    const std::optional<LockEvent> record = ToRecord(wire);
    if (!record) continue;
    Json event = ToJson(*record);
    event["timestamp"] = wire.timestamp();
    event["acquire_id"] = absl::StrCat(wire.acquire_id());
    event["converts_acquire_id"] = absl::StrCat(wire.converts_acquire_id());
    events->push_back(std::move(event));
  }
}

Json TimelineToJson(Json events, int64_t since, bool is_complete) {
  return {{"events", std::move(events)},
          {"since", NumberOrNull(since != 0, since)},
          {"is_complete", is_complete}};
}

Json LockToJson(const pb::GetLockReply& reply, Json timeline) {
  const ExplainedLock explained{ToRecord(reply, /*is_stale=*/true)};
  Json lock = ToJson(explained);
  // The page finds a waiter's events by this id.
  for (size_t i = 0; i < explained.lock.queue.size(); ++i) {
    lock["queue"][i]["acquire_id"] = absl::StrCat(explained.lock.queue[i].acquire_id);
  }
  return {{"lock", std::move(lock)}, {"timeline", std::move(timeline)}};
}

Json ChartsToJson(const Samples& samples) {
  return {{"interval_ms", Samples::kIntervalMs},
          {"span_ms", Samples::kIntervalMs * static_cast<int64_t>(Samples::kKept)},
          {"samples", samples.ToJson()}};
}

Samples::Reading ReadingOf(const pb::StatusReply& status, const node::Diagnostics& diagnostics) {
  Samples::Reading reading{.steady_ms = NowMs<std::chrono::steady_clock>(),
                           .wall_ms = NowMs<std::chrono::system_clock>(),
                           .waiters = status.waiters(),
                           .latencies = diagnostics.latencies};
  ReadMetrics(status, [&reading](absl::string_view name, uint64_t value) {
    if (name == "locks_granted") reading.granted = value;
  });
  return reading;
}

}  // namespace

// Coroutine frames contain the next three types, so g++ warns if they have internal linkage.

// Ends a scan that takes too many queries or too long.
class ScanLimit {
 public:
  // Counts a query. Returns true if it must be the last one.
  [[nodiscard]] bool IsReached() {
    return ++queries_ == kScanQueriesMax || std::chrono::steady_clock::now() >= deadline_;
  }

 private:
  int queries_ = 0;
  std::chrono::steady_clock::time_point deadline_ = std::chrono::steady_clock::now() + kScanTimeMax;
};

// Combines the replies to a ListLocks request with `as_folder`. Each reply has the smallest names
// of one part of the lock table. The result has the smallest names of all parts.
class FolderMerge {
 public:
  void Add(const pb::FolderPage& part) {
    locks_ += part.locks();
    waiters_ += part.waiters();
    for (const pb::FolderEntry& entry : part.entries()) {
      if (last_name_ && entry.name() > *last_name_) break;
      const auto [known, is_new] = entries_.try_emplace(entry.name(), entry);
      if (is_new) continue;
      known->second.set_locks(known->second.locks() + entry.locks());
      known->second.set_waiters(known->second.waiters() + entry.waiters());
    }
    if (part.has_more() && !part.entries().empty()) CutAfter(part.entries().rbegin()->name());
    if (entries_.size() > kFolderEntriesMax) {
      CutAfter(std::next(entries_.begin(), kFolderEntriesMax - 1)->first);
    }
  }

  [[nodiscard]] Json ToJson(bool is_complete) const {
    Json entries = Json::array();
    for (const auto& [name, entry] : entries_) {
      entries.push_back(
          {{"name", EscapeName(name)},
           {"locks", entry.locks()},
           {"waiters", entry.waiters()},
           {"lock", entry.has_lock() ? lockd::ToJson(ToRecord(entry.lock(), pb::Stamp(), Age()))
                                     : Json()}});
    }
    return {{"entries", std::move(entries)},
            {"has_more", last_name_.has_value()},
            {"locks", locks_},
            {"waiters", waiters_},
            {"is_complete", is_complete}};
  }

 private:
  void CutAfter(const std::string& name) {
    if (!last_name_ || name < *last_name_) last_name_ = name;
    entries_.erase(entries_.upper_bound(*last_name_), entries_.end());
  }

  // At most kFolderEntriesMax entries. No name before the last one is missing.
  std::map<std::string, pb::FolderEntry> entries_;
  // Names after this one were left out somewhere, so their counts would be wrong.
  std::optional<std::string> last_name_;
  // These count all pages of the folder.
  uint64_t locks_ = 0;
  uint64_t waiters_ = 0;
};

// Collects the matching sessions with the smallest ids after `route.cursor`.
struct SessionPage {
  void Add(const pb::ListSessionsReply& reply, const Route& route) {
    for (const pb::SessionRecord& session : reply.sessions()) {
      if (!IsSought(session, route)) continue;
      ++matched;
      if (session.session_id() <= route.cursor) continue;
      by_id[session.session_id()] = session;
      if (by_id.size() <= kSessionsShown) continue;
      by_id.erase(std::prev(by_id.end()));
      has_more = true;
    }
  }

  [[nodiscard]] Json ToJson(bool is_complete) const {
    Json sessions = Json::array();
    for (const auto& [id, session] : by_id) sessions.push_back(UiSessionToJson(session));
    return {{"sessions", std::move(sessions)},
            {"has_more", has_more},
            {"count", matched},
            {"is_complete", is_complete}};
  }

  std::map<uint64_t, pb::SessionRecord> by_id;
  uint64_t matched = 0;
  bool has_more = false;
};

asio::awaitable<QueryResult> UiData::Query(Asker asker, Opcode opcode, std::string request) {
  const auto executor = co_await asio::this_coro::executor;
  asio::steady_timer timer(executor);
  for (int pauses = 0;; ++pauses) {
    QueryResult answer = co_await querier_.Query(*asker, opcode, request);
    if (!absl::IsResourceExhausted(answer.reply.status()) || pauses == kPausesMax) co_return answer;
    timer.expires_after(kPause);
    (void)co_await timer.async_wait(asio::as_tuple(asio::use_awaitable));
  }
}

asio::awaitable<Response> UiData::Folder(Asker asker, Route route) {
  pb::ListLocksRequest request;
  request.set_as_folder(true);
  request.set_stale(true);
  request.set_prefix(route.text);
  request.set_after(route.after);
  request.set_contains(route.search);
  request.set_session_id(route.session);
  FolderMerge folder;
  ScanLimit limit;
  for (;;) {
    const QueryResult answer =
        co_await Query(asker, Opcode::kListLocks, request.SerializeAsString());
    const absl::StatusOr<pb::ListLocksReply> reply = Parsed<pb::ListLocksReply>(answer);
    if (!reply.ok()) co_return Failure(reply.status());
    folder.Add(reply->folder());
    request.set_cursor(reply->next_cursor());
    if (request.cursor() == 0 || limit.IsReached()) {
      co_return DataResponse(folder.ToJson(request.cursor() == 0), reply->age_ms());
    }
  }
}

asio::awaitable<Response> UiData::Lock(Asker asker, std::string name) {
  pb::GetLockRequest request;
  request.set_name(name);
  request.set_stale(true);
  request.set_queue_max(kWaitersShown);
  const QueryResult answer = co_await Query(asker, Opcode::kGetLock, request.SerializeAsString());
  const absl::StatusOr<pb::GetLockReply> reply = Parsed<pb::GetLockReply>(answer);
  if (!reply.ok()) co_return Failure(reply.status());
  // The events end at the entry whose state was read, so that holders and timeline agree.
  absl::StatusOr<Json> timeline = co_await ReadEvents(asker, name, reply->stamp().applied_index());
  if (!timeline.ok()) co_return Failure(timeline.status());
  co_return DataResponse(LockToJson(*reply, *std::move(timeline)), reply->age_ms());
}

asio::awaitable<absl::StatusOr<Json>> UiData::ReadEvents(Asker asker, std::string name,
                                                         uint64_t through_index) {
  pb::GetLockRequest request;
  request.set_name(name);
  request.set_stale(true);
  Json events = Json::array();
  int64_t since = 0;
  for (int queries = 1;; ++queries) {
    request.set_events_max(static_cast<uint32_t>(kRecentEventsMax - events.size()));
    request.set_events_through_index(through_index);
    const QueryResult answer = co_await Query(asker, Opcode::kGetLock, request.SerializeAsString());
    const absl::StatusOr<pb::GetLockReply> reply = Parsed<pb::GetLockReply>(answer);
    if (!reply.ok()) co_return reply.status();
    AddTimelineEvents(*reply, &events);
    if (reply->events_since() != 0) since = reply->events_since();
    through_index = reply->events_next_index();
    const bool is_cut = events.size() >= kRecentEventsMax || queries == kEventQueriesMax;
    if (is_cut || through_index == 0) co_return TimelineToJson(std::move(events), since, !is_cut);
  }
}

asio::awaitable<Response> UiData::Sessions(Asker asker, Route route) {
  pb::ListSessionsRequest request;
  request.set_stale(true);
  request.set_count_max(kSessionsPerQuery);
  SessionPage page;
  ScanLimit limit;
  for (;;) {
    const QueryResult answer =
        co_await Query(asker, Opcode::kListSessions, request.SerializeAsString());
    const absl::StatusOr<pb::ListSessionsReply> reply = Parsed<pb::ListSessionsReply>(answer);
    if (!reply.ok()) co_return Failure(reply.status());
    page.Add(*reply, route);
    request.set_cursor(reply->next_cursor());
    const bool is_complete = request.cursor() == 0 || (route.session != 0 && page.matched > 0);
    if (is_complete || limit.IsReached()) {
      co_return DataResponse(page.ToJson(is_complete), reply->age_ms());
    }
  }
}

asio::awaitable<Response> UiData::Charts(Asker asker) {
  // The charts need the same right as the overview. This list checks it and examines no lock.
  pb::ListLocksRequest request;
  request.set_stale(true);
  request.set_cursor(kIdMax);
  const QueryResult answer = co_await Query(asker, Opcode::kListLocks, request.SerializeAsString());
  const absl::StatusOr<pb::ListLocksReply> reply = Parsed<pb::ListLocksReply>(answer);
  if (!reply.ok()) co_return Failure(reply.status());
  co_return DataResponse(ChartsToJson(samples_), reply->age_ms());
}

asio::awaitable<void> UiData::KeepSampling() {
  const auto executor = co_await asio::this_coro::executor;
  asio::steady_timer timer(executor);
  const node::Credentials anonymous;
  for (;;) {
    timer.expires_after(std::chrono::milliseconds(Samples::kIntervalMs));
    const QueryResult answer = co_await querier_.Query(anonymous, Opcode::kStatus, "");
    const absl::StatusOr<pb::StatusReply> status = Parsed<pb::StatusReply>(answer);
    if (status.ok()) samples_.Add(ReadingOf(*status, answer.diagnostics));
    (void)co_await timer.async_wait(asio::as_tuple(asio::use_awaitable));
  }
}

}  // namespace lockd::http
