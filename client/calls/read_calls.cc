// The calls that read locks, sessions and the status of a node.
#include <algorithm>
#include <boost/asio/awaitable.hpp>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/status/statusor.h"
#include "client/calls/call.h"
#include "client/calls/lock_pages.h"
#include "protocol/base/endpoints.h"
#include "protocol/client_messages.h"
#include "protocol/view/record_wire.h"

namespace lockd::internal {

namespace asio = boost::asio;
using client::NodeReader;

namespace {

// The lists that are read in pages.
struct LockList {
  using Request = pb::ListLocksRequest;
  using Reply = pb::ListLocksReply;
  using Record = LockRecord;
  static constexpr Opcode kOpcode = Opcode::kListLocks;
  static const auto& Items(const Reply& reply) { return reply.locks(); }
  static const std::string& Key(const Record& lock) { return lock.lock_id; }
};

struct SessionList {
  using Request = pb::ListSessionsRequest;
  using Reply = pb::ListSessionsReply;
  using Record = SessionRecord;
  static constexpr Opcode kOpcode = Opcode::kListSessions;
  static const auto& Items(const Reply& reply) { return reply.sessions(); }
  static SessionId Key(const Record& session) { return session.session_id; }
};

constexpr uint32_t kPageRecordsMax = 1'000;  // the nodes' own limit
// After this many restarts the deadline is no longer renewed, so that a list eventually times out
// if the leader keeps changing.
constexpr int kFreshStartsMax = 10;

template <typename List>
asio::awaitable<absl::Status> ReadPages(CallContext& call, typename List::Request request,
                                        ReadOptions options,
                                        PageTaker<typename List::Record>* taker) {
  NodeReader& reader = call.NewReader(ReaderOptionsOf(call.shared(), options));
  request.set_stale(options.stale);
  request.set_count_max(kPageRecordsMax);
  typename List::Reply reply;
  std::string page_from;
  int fresh_starts = 0;
  for (;;) {
    absl::Status status = co_await reader.Read(List::kOpcode, request, &reply);
    if (!status.ok()) co_return status;
    // A cursor is valid only at the node that returned it. At another node, the list restarts.
    const std::string source = reader.SourceOf(reply.stamp().term());
    const bool is_same_node = request.cursor() == 0 || source == page_from;
    if (!is_same_node || !Accept(call.shared(), reader, options, reply.stamp())) {
      reader.Reject();
      ++fresh_starts;
      if (request.cursor() != 0) status = taker->StartOver();
      if (!status.ok()) co_return status;
      request.set_cursor(0);
      continue;
    }
    page_from = source;
    if (reply.is_filtered()) taker->MarkFiltered();
    std::vector<typename List::Record> records;
    records.reserve(static_cast<size_t>(List::Items(reply).size()));
    for (const auto& item : List::Items(reply)) {
      records.push_back(ToRecord(item, reply.stamp(), AgeOf(options.stale, reply.age_ms())));
    }
    status = taker->Add(std::move(records));
    if (!status.ok() || reply.next_cursor() == 0) co_return status;
    request.set_cursor(reply.next_cursor());
    // The timeout applies to each page, so that neither a long list nor a slow taker exceeds it.
    if (fresh_starts < kFreshStartsMax) reader.RenewDeadline();
  }
}

template <typename List>
Async<std::vector<typename List::Record>> ReadList(CallContext& call,
                                                   typename List::Request request,
                                                   ReadOptions options, bool must_be_complete) {
  using Record = typename List::Record;
  PageCollector<Record> all;
  all.set_must_be_complete(must_be_complete);
  const absl::Status status = co_await ReadPages<List>(call, request, options, &all);
  if (!status.ok()) co_return status;
  std::sort(all.records.begin(), all.records.end(),
            [](const Record& a, const Record& b) { return List::Key(a) < List::Key(b); });
  co_return std::move(all.records);
}

pb::ListLocksRequest LocksWithPrefix(std::string prefix) {
  pb::ListLocksRequest request;
  request.set_prefix(std::move(prefix));
  return request;
}

}  // namespace

struct GetLockCall : ReadCall {
  static Async<LockRecord> Run(CallContext& call, std::string name, ReadOptions options) {
    pb::GetLockRequest request;
    request.set_name(std::move(name));
    request.set_stale(options.stale);
    request.set_queue_max(options.queue_max);
    request.set_ends_max(options.ends_max);
    pb::GetLockReply reply;
    NodeReader& reader = call.NewReader(ReaderOptionsOf(call.shared(), options));
    const absl::Status status =
        co_await ReadMonotonic(call.shared(), reader, options, Opcode::kGetLock, request, &reply);
    if (!status.ok()) co_return status;
    co_return ToRecord(reply, options.stale);
  }
};
template struct CallStarter<GetLockCall, absl::StatusOr<LockRecord>, std::string, ReadOptions>;

struct ListLocksCall : ReadCall {
  static Async<std::vector<LockRecord>> Run(CallContext& call, std::string prefix,
                                            ReadOptions options) {
    const bool must_be_complete = !prefix.empty();
    return ReadList<LockList>(call, LocksWithPrefix(std::move(prefix)), options, must_be_complete);
  }
};
template struct CallStarter<ListLocksCall, absl::StatusOr<std::vector<LockRecord>>, std::string,
                            ReadOptions>;

struct ListSessionsCall : ReadCall {
  static Async<std::vector<SessionRecord>> Run(CallContext& call, ReadOptions options) {
    return ReadList<SessionList>(call, {}, options, /*must_be_complete=*/false);
  }
};
template struct CallStarter<ListSessionsCall, absl::StatusOr<std::vector<SessionRecord>>,
                            ReadOptions>;

struct LockPagesCall : ReadCall {
  static asio::awaitable<absl::Status> Run(CallContext& call, std::string prefix,
                                           PageTaker<LockRecord>* taker, ReadOptions options) {
    return ReadPages<LockList>(call, LocksWithPrefix(std::move(prefix)), options, taker);
  }
};
template struct CallStarter<LockPagesCall, absl::Status, std::string, PageTaker<LockRecord>*,
                            ReadOptions>;

struct MarkerPagesCall : ReadCall {
  static asio::awaitable<absl::Status> Run(CallContext& call, std::string prefix,
                                           PageTaker<LockRecord>* taker, ReadOptions options) {
    pb::ListLocksRequest request = LocksWithPrefix(std::move(prefix));
    request.set_only_closed(true);
    absl::Status status = co_await ReadPages<LockList>(call, request, options, taker);
    if (!absl::IsInvalidArgument(status)) co_return status;
    // A node of 0.8.0 does not know the filter.
    status = taker->StartOver();
    if (!status.ok()) co_return status;
    request.clear_only_closed();
    co_return co_await ReadPages<LockList>(call, request, options, taker);
  }
};
template struct CallStarter<MarkerPagesCall, absl::Status, std::string, PageTaker<LockRecord>*,
                            ReadOptions>;

struct ContendedPagesCall : ReadCall {
  static asio::awaitable<absl::Status> Run(CallContext& call, PageTaker<LockRecord>* taker,
                                           ReadOptions options) {
    pb::ListLocksRequest request;
    request.set_most_contended(true);
    return ReadPages<LockList>(call, std::move(request), options, taker);
  }
};
template struct CallStarter<ContendedPagesCall, absl::Status, PageTaker<LockRecord>*, ReadOptions>;

struct SessionPagesCall : ReadCall {
  static asio::awaitable<absl::Status> Run(CallContext& call, PageTaker<SessionRecord>* taker,
                                           ReadOptions options) {
    return ReadPages<SessionList>(call, {}, options, taker);
  }
};
template struct CallStarter<SessionPagesCall, absl::Status, PageTaker<SessionRecord>*, ReadOptions>;

struct GetStatusCall : NodeCall {
  static Async<NodeStatus> Run(CallContext& call, std::string endpoint, ReadOptions options) {
    const absl::StatusOr<HostPort> parsed = ParseEndpoint(endpoint);
    if (!parsed.ok()) co_return parsed.status();
    NodeReader& reader = call.NewReader(ReaderOptionsOf(call.shared(), options, endpoint));
    const pb::StatusRequest request;
    pb::StatusReply reply;
    const absl::Status status = co_await reader.Read(Opcode::kStatus, request, &reply);
    if (!status.ok()) co_return status;
    co_return ToRecord(reply);
  }
};
template struct CallStarter<GetStatusCall, absl::StatusOr<NodeStatus>, std::string, ReadOptions>;

}  // namespace lockd::internal
