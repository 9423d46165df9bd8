// The calls that read what the cluster holds, and how a node is.
#include <algorithm>
#include <boost/asio/awaitable.hpp>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/status/statusor.h"
#include "client/calls/call.h"
#include "client/calls/lock_pages.h"
#include "protocol/base/text.h"
#include "protocol/lock.pb.h"
#include "protocol/view/record_wire.h"

namespace lockd {

namespace asio = boost::asio;
using client::AgeOf;
using client::NodeReader;
using client::ToRecord;
using internal::Accept;
using internal::Asks;
using internal::CallCancellation;
using internal::ClientShared;
using internal::Completion;
using internal::MakeReader;
using internal::Spawn;

namespace {

asio::awaitable<void> ReadLock(std::shared_ptr<ClientShared> shared, std::string name,
                               ReadOptions options, std::shared_ptr<CallCancellation> cancellation,
                               Completion<absl::StatusOr<LockRecord>> done) {
  const std::shared_ptr<NodeReader> reader = MakeReader(*shared, options);
  cancellation->Attach(reader);
  pb::GetLockRequest request;
  request.set_name(std::move(name));
  request.set_stale(options.stale);
  request.set_queue_max(options.queue_max);
  request.set_ends_max(options.ends_max);
  pb::GetLockReply reply;
  for (;;) {
    const absl::Status status = co_await reader->Read(Opcode::kGetLock, request, &reply);
    if (!status.ok()) {
      done(status);
      co_return;
    }
    if (Accept(*shared, options, reply.stamp())) break;
    reader->Reject();
  }
  done(ToRecord(reply, options.stale));
}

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

constexpr uint32_t kPageRecordsMax = 1'000;  // nodes give no more
// A list that begins again and again, because the leaders change, ends at last by its timeout.
constexpr int kFreshStartsMax = 10;

template <typename List>
asio::awaitable<absl::Status> ReadPages(std::shared_ptr<ClientShared> shared,
                                        typename List::Request request, ReadOptions options,
                                        PageTaker<typename List::Record>* taker,
                                        std::shared_ptr<CallCancellation> cancellation) {
  const std::shared_ptr<NodeReader> reader = MakeReader(*shared, options);
  cancellation->Attach(reader);
  request.set_stale(options.stale);
  request.set_count_max(kPageRecordsMax);
  typename List::Reply reply;
  std::string page_from;
  int fresh_starts = 0;
  for (;;) {
    absl::Status status = co_await reader->Read(List::kOpcode, request, &reply);
    if (!status.ok()) co_return status;
    // A cursor means something to the node that gave it only: with another one, from the start.
    const bool is_same_node = request.cursor() == 0 || reader->address() == page_from;
    if (!is_same_node || !Accept(*shared, options, reply.stamp())) {
      reader->Reject();
      ++fresh_starts;
      if (request.cursor() != 0) status = taker->StartOver();
      if (!status.ok()) co_return status;
      request.set_cursor(0);
      continue;
    }
    page_from = reader->address();
    std::vector<typename List::Record> records;
    records.reserve(static_cast<size_t>(List::Items(reply).size()));
    for (const auto& item : List::Items(reply)) {
      records.push_back(ToRecord(item, reply.stamp(), AgeOf(options.stale, reply.age_ms())));
    }
    status = taker->Add(std::move(records));
    if (!status.ok() || reply.next_cursor() == 0) co_return status;
    request.set_cursor(reply.next_cursor());
    // The timeout is for a silent cluster, not for a long list, nor for a taker that is slow.
    if (fresh_starts < kFreshStartsMax) reader->RenewDeadline();
  }
}

template <typename List>
asio::awaitable<void> ReadList(
    std::shared_ptr<ClientShared> shared, typename List::Request request, ReadOptions options,
    std::shared_ptr<CallCancellation> cancellation,
    Completion<absl::StatusOr<std::vector<typename List::Record>>> done) {
  using Record = typename List::Record;
  internal::PageCollector<Record> all;
  const absl::Status status =
      co_await ReadPages<List>(shared, request, options, &all, cancellation);
  if (!status.ok()) {
    done(status);
    co_return;
  }
  std::sort(all.records.begin(), all.records.end(),
            [](const Record& a, const Record& b) { return List::Key(a) < List::Key(b); });
  done(std::move(all.records));
}

asio::awaitable<void> ReadLocksInto(std::shared_ptr<ClientShared> shared, std::string prefix,
                                    PageTaker<LockRecord>* taker, ReadOptions options,
                                    std::shared_ptr<CallCancellation> cancellation,
                                    Completion<absl::Status> done) {
  pb::ListLocksRequest request;
  request.set_prefix(std::move(prefix));
  const absl::Status status =
      co_await ReadPages<LockList>(shared, request, options, taker, cancellation);
  done(status);
}

asio::awaitable<void> ReadSessionsInto(std::shared_ptr<ClientShared> shared,
                                       PageTaker<SessionRecord>* taker, ReadOptions options,
                                       std::shared_ptr<CallCancellation> cancellation,
                                       Completion<absl::Status> done) {
  const pb::ListSessionsRequest request;
  const absl::Status status =
      co_await ReadPages<SessionList>(shared, request, options, taker, cancellation);
  done(status);
}

asio::awaitable<void> ReadStatus(std::shared_ptr<ClientShared> shared, std::string endpoint,
                                 ReadOptions options,
                                 std::shared_ptr<CallCancellation> cancellation,
                                 Completion<absl::StatusOr<NodeStatus>> done) {
  const absl::StatusOr<HostPort> parsed = ParseHostPort(endpoint);
  if (!parsed.ok()) {
    done(parsed.status());
    co_return;
  }
  const std::shared_ptr<NodeReader> reader = MakeReader(*shared, options, endpoint);
  cancellation->Attach(reader);
  const pb::StatusRequest request;
  pb::StatusReply reply;
  const absl::Status status = co_await reader->Read(Opcode::kStatus, request, &reply);
  if (status.ok()) {
    done(ToRecord(reply));
  } else {
    done(status);
  }
}

}  // namespace

void internal::StartReadLockPages(std::shared_ptr<ClientShared> shared, std::string prefix,
                                  PageTaker<LockRecord>* taker, ReadOptions options,
                                  asio::cancellation_slot slot, Completion<absl::Status> done) {
  Spawn(std::move(shared), slot, std::move(done), ReadLocksInto, std::move(prefix), taker, options);
}

void internal::StartReadSessionPages(std::shared_ptr<ClientShared> shared,
                                     PageTaker<SessionRecord>* taker, ReadOptions options,
                                     asio::cancellation_slot slot, Completion<absl::Status> done) {
  Spawn(std::move(shared), slot, std::move(done), ReadSessionsInto, taker, options);
}

void Client::StartGetLock(std::shared_ptr<Shared> shared, std::string name, ReadOptions options,
                          asio::cancellation_slot slot,
                          Completion<absl::StatusOr<LockRecord>> done) {
  Spawn(std::move(shared), slot, std::move(done), ReadLock, std::move(name), options);
}

void Client::StartListLocks(std::shared_ptr<Shared> shared, std::string prefix, ReadOptions options,
                            asio::cancellation_slot slot,
                            Completion<absl::StatusOr<std::vector<LockRecord>>> done) {
  pb::ListLocksRequest request;
  request.set_prefix(std::move(prefix));
  Spawn(std::move(shared), slot, std::move(done), ReadList<LockList>, std::move(request), options);
}

void Client::StartListSessions(std::shared_ptr<Shared> shared, ReadOptions options,
                               asio::cancellation_slot slot,
                               Completion<absl::StatusOr<std::vector<SessionRecord>>> done) {
  Spawn(std::move(shared), slot, std::move(done), ReadList<SessionList>, pb::ListSessionsRequest(),
        options);
}

void Client::StartGetStatus(std::shared_ptr<Shared> shared, std::string endpoint,
                            ReadOptions options, asio::cancellation_slot slot,
                            Completion<absl::StatusOr<NodeStatus>> done) {
  Spawn<Asks::kNode>(std::move(shared), slot, std::move(done), ReadStatus, std::move(endpoint),
                     options);
}

}  // namespace lockd
