#include "client/calls/principal_calls.h"

#include <algorithm>
#include <boost/asio/awaitable.hpp>

#include "client/calls/call.h"
#include "protocol/base/policy.h"
#include "protocol/client_messages.h"
#include "protocol/view/record_wire.h"

namespace lockd::internal {

using client::NodeReader;

namespace {

UsageRecord UsageOf(const pb::PrincipalUsage& usage, uint64_t node_id) {
  UsageRecord record{.principal = usage.principal(), .node_id = NodeId(node_id), .quotas = {}};
  for (const pb::QuotaUsage& quota : usage.quotas()) {
    UsageRecord::Quota& added = record.quotas.emplace_back();
    added.name = quota.name();
    added.used = quota.used();
    if (quota.limit() != kNoQuota) added.limit = quota.limit();
    added.refusals = quota.refusals();
  }
  return record;
}

const char* AuthenticationName(pb::Authentication authentication) {
  switch (authentication) {
    case pb::AUTHENTICATION_NONE:
      return "none";
    case pb::AUTHENTICATION_CERTIFICATE:
      return "certificate";
    case pb::AUTHENTICATION_TOKEN:
      return "token";
    case pb::AUTHENTICATION_UNKNOWN_TOKEN:
      return "unknown_token";
    default:
      return "other";
  }
}

bool MayEndSessions(const pb::WhoAmIReply& who) {
  return std::any_of(who.rights().begin(), who.rights().end(), [](const pb::Right& right) {
    return right.verb() == NameOf(Verb::kUnlock) && right.names_size() > 0 &&
           right.names(0).empty();
  });
}

Async<std::vector<SessionId>> FindSessionsOf(NodeReader& reader, std::string principal) {
  std::vector<SessionId> sessions;
  pb::ListSessionsRequest request;
  request.set_count_max(UINT32_MAX);  // as many as the node allows
  pb::ListSessionsReply page;
  uint64_t term = 0;
  do {
    const absl::Status status = co_await reader.Read(Opcode::kListSessions, request, &page);
    if (!status.ok()) co_return status;
    // A cursor is valid only at the leader that returned it.
    if (std::exchange(term, page.stamp().term()) != page.stamp().term() && request.cursor() != 0) {
      co_return absl::UnavailableError("the leader changed; no session was ended, so try again");
    }
    for (const pb::SessionRecord& session : page.sessions()) {
      if (session.principal() == principal) sessions.emplace_back(session.session_id());
    }
    request.set_cursor(page.next_cursor());
    reader.RenewDeadline();
  } while (request.cursor() != 0);
  std::sort(sessions.begin(), sessions.end());
  co_return sessions;
}

}  // namespace

struct WhoAmICall : ClusterCall {
  static Async<IdentityRecord> Run(CallContext& call, ReadOptions options) {
    pb::WhoAmIRequest request;
    request.set_stale(options.stale);
    pb::WhoAmIReply reply;
    const absl::Status status = co_await call.Ask(options, Opcode::kWhoAmI, request, &reply);
    if (!status.ok()) co_return status;
    IdentityRecord record;
    record.authentication = AuthenticationName(reply.authentication());
    record.tls = reply.is_encrypted();
    record.address = reply.address();
    record.has_policy = reply.has_policy();
    for (const pb::Right& right : reply.rights()) {
      record.rights.push_back({.verb = right.verb(),
                               .names = {right.names().begin(), right.names().end()},
                               .names_omitted = right.names_omitted()});
    }
    record.usage = UsageOf(reply.usage(), reply.node_id());
    co_return record;
  }
};
template struct CallStarter<WhoAmICall, absl::StatusOr<IdentityRecord>, ReadOptions>;

struct ListUsageCall : ClusterCall {
  static Async<std::vector<UsageRecord>> Run(CallContext& call, std::string principal,
                                             ReadOptions options) {
    NodeReader& reader = call.NewReader(ReaderOptionsOf(call.shared(), options));
    pb::ListUsageRequest request;
    request.set_stale(options.stale);
    request.set_principal(std::move(principal));
    pb::ListUsageReply page;
    std::vector<UsageRecord> records;
    for (;;) {
      const absl::Status status = co_await reader.Read(Opcode::kListUsage, request, &page);
      if (!status.ok()) co_return status;
      for (const pb::PrincipalUsage& usage : page.principals()) {
        records.push_back(UsageOf(usage, page.node_id()));
      }
      // The cursor is the name of a principal, so it is valid at any node, and it ascends.
      if (page.next_cursor() <= request.cursor()) co_return records;
      request.set_cursor(page.next_cursor());
      reader.RenewDeadline();
    }
  }
};
template struct CallStarter<ListUsageCall, absl::StatusOr<std::vector<UsageRecord>>, std::string,
                            ReadOptions>;

struct PeekLockCall : ClusterCall {
  static Async<LockRecord> Run(CallContext& call, std::string name, ReadOptions options) {
    NodeReader& reader = call.NewReader(ReaderOptionsOf(call.shared(), options));
    absl::Status status = co_await CheckMayRead(reader, name);
    if (!status.ok()) co_return status;
    pb::GetLockRequest request;
    request.set_name(std::move(name));
    request.set_queue_max(options.queue_max);
    pb::GetLockReply reply;
    status =
        co_await ReadMonotonic(call.shared(), reader, options, Opcode::kGetLock, request, &reply);
    if (!status.ok()) co_return status;
    co_return ToRecord(reply, /*is_stale=*/false);
  }
};
template struct CallStarter<PeekLockCall, absl::StatusOr<LockRecord>, std::string, ReadOptions>;

struct EndSessionsOfCall : ClusterCall {
  static boost::asio::awaitable<absl::Status> Run(CallContext& call, std::string principal,
                                                  EndSessionOptions options,
                                                  OnSessionEnded on_ended) {
    NodeReader& reader =
        call.NewReader(ReaderOptionsOf(call.shared(), {.timeout = options.timeout}));
    const pb::WhoAmIRequest ask_who;
    pb::WhoAmIReply who;
    absl::Status status = co_await reader.Read(Opcode::kWhoAmI, ask_who, &who);
    if (!status.ok()) co_return status;
    // A caller without the right would see an incomplete list. It sends one request without a
    // session instead, which the leader denies and audits as an attempt to end a session.
    absl::StatusOr<std::vector<SessionId>> sessions = std::vector<SessionId>(1);
    if (MayEndSessions(who)) sessions = co_await FindSessionsOf(reader, principal);
    if (!sessions.ok()) co_return sessions.status();
    pb::EndSessionRequest request;
    request.set_is_now(options.now);
    request.set_by(options.by);
    request.set_reason(options.reason);
    pb::EndSessionReply reply;
    for (const SessionId session : *sessions) {
      request.set_session_id(session.value());
      reader.RenewDeadline();
      status = co_await reader.Read(Opcode::kEndSession, request, &reply);
      if (!status.ok()) co_return status;
      const absl::StatusOr<EndSessionRecord> record = ToRecord(reply);
      if (!record.ok()) co_return record.status();
      if (record->status != EndSessionStatus::kNoSuchSession) on_ended(session, *record);
    }
    co_return absl::OkStatus();
  }
};
template struct CallStarter<EndSessionsOfCall, absl::Status, std::string, EndSessionOptions,
                            OnSessionEnded>;

}  // namespace lockd::internal
