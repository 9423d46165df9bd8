// The calls with which operators end the holds and sessions of other clients.
#include "client/calls/unlock_calls.h"

#include <boost/asio/awaitable.hpp>
#include <string>
#include <utility>

#include <lockd/client.h>
#include "absl/status/statusor.h"
#include "client/calls/call.h"
#include "client/calls/client_shared.h"
#include "protocol/client_messages.h"
#include "protocol/view/record_wire.h"

namespace lockd::internal {

using client::NodeReader;

namespace {

// Returns the token of the lock's only hold. Returns zero if there is not exactly one hold, or if
// it has no token.
FencingToken OnlyToken(const pb::LockRecord& lock) {
  const bool has_one = lock.holds_size() == 1 && lock.hold_count() <= 1;
  return FencingToken(has_one ? lock.holds(0).token() : 0);
}

// Session ids and tokens come from one counter, and a restore ends all sessions. So a live session
// with an id up to `through` shows that the endpoints or the token are wrong.
boost::asio::awaitable<absl::Status> CheckIsRestored(NodeReader& reader, FencingToken through) {
  pb::ListSessionsRequest request;
  request.set_count_max(UINT32_MAX);  // as many as the node allows
  pb::ListSessionsReply page;
  do {
    const uint64_t term = page.stamp().term();
    reader.RenewDeadline();
    const absl::Status status = co_await reader.Read(Opcode::kListSessions, request, &page);
    if (!status.ok()) co_return status;
    if (page.is_filtered()) {
      co_return absl::PermissionDeniedError("this needs the right to unlock all names");
    }
    if (request.cursor() != 0 && page.stamp().term() != term) {
      co_return absl::UnavailableError("the leader changed; no hold was ended, so try again");
    }
    for (const pb::SessionRecord& session : page.sessions()) {
      if (session.session_id() > through.value()) continue;
      co_return absl::FailedPreconditionError(
          "a live session is older than this token, so this is not the restored cluster; "
          "check the endpoints and the token");
    }
    request.set_cursor(page.next_cursor());
  } while (request.cursor() != 0);
  co_return absl::OkStatus();
}

// Sends `request` only if there is a delay, because a cluster below feature level 7 would refuse it.
boost::asio::awaitable<absl::Status> EndRestoreDelay(NodeReader& reader,
                                                     pb::UnlockRequest request) {
  pb::GetLockRequest any;
  any.set_name("-");
  pb::GetLockReply lock;
  reader.RenewDeadline();
  absl::Status status = co_await reader.Read(Opcode::kGetLock, any, &lock);
  if (!status.ok() || lock.lock().restore_delay_until() == 0) co_return status;
  pb::UnlockReply reply;
  status = co_await reader.Read(Opcode::kUnlock, request, &reply);
  if (!status.ok() || reply.result() == pb::UNLOCK_RESULT_FREED) co_return status;
  co_return absl::FailedPreconditionError(
      "the restore has printed a higher token, so nothing was ended; lockctl health shows it");
}

}  // namespace

struct UnlockCall : ClusterCall {
  static Async<UnlockRecord> Run(CallContext& call, std::string name, UnlockOptions options) {
    NodeReader& reader =
        call.NewReader(ReaderOptionsOf(call.shared(), {.timeout = options.timeout}));
    if (options.token.is_zero()) {
      // The unlock request is repeated if its reply is lost. If the lock has a single hold, the
      // request names that hold's token, so that a repetition cannot end the next holder's hold.
      // A caller that may not read the lock may not unlock it either. It skips the read, so that
      // the audit log records a denied unlock.
      pb::GetLockRequest which;
      which.set_name(name);
      pb::GetLockReply lock;
      absl::Status status = co_await CheckMayRead(reader, name);
      const bool is_denied = absl::IsPermissionDenied(status);
      if (status.ok()) status = co_await reader.Read(Opcode::kGetLock, which, &lock);
      if (!status.ok() && !is_denied) co_return status;
      options.token = OnlyToken(lock.lock());
    }
    pb::UnlockRequest request;
    request.set_name(std::move(name));
    request.set_token(options.token.value());
    request.set_is_now(options.now);
    request.set_by(options.by.empty() ? DefaultOwnerId() : options.by);
    request.set_reason(options.reason);
    pb::UnlockReply reply;
    const absl::Status status = co_await reader.Read(Opcode::kUnlock, request, &reply);
    if (!status.ok()) co_return status;
    co_return ToRecord(reply);
  }
};
template struct CallStarter<UnlockCall, absl::StatusOr<UnlockRecord>, std::string, UnlockOptions>;

struct UnlockThroughCall : ClusterCall {
  static Async<uint64_t> Run(CallContext& call, UnlockOptions options) {
    NodeReader& reader =
        call.NewReader(ReaderOptionsOf(call.shared(), {.timeout = options.timeout}));
    pb::ListLocksRequest list;
    list.set_each_hold(true);
    pb::ListLocksReply page;
    pb::UnlockRequest request;
    request.set_token(options.token.value());
    request.set_is_now(true);
    request.set_by(options.by);
    request.set_reason(options.reason);
    pb::UnlockReply reply;
    uint64_t ended = 0;
    for (;;) {
      const uint64_t term = page.stamp().term();
      reader.RenewDeadline();
      absl::Status status = co_await reader.Read(Opcode::kListLocks, list, &page);
      if (!status.ok()) co_return status;
      if (page.is_filtered()) {
        co_return absl::PermissionDeniedError("this needs the right to unlock all names");
      }
      // The check follows the first page, so that it covers every session on that page.
      if (term == 0) status = co_await CheckIsRestored(reader, options.token);
      if (term == 0 && status.ok()) status = co_await EndRestoreDelay(reader, request);
      if (!status.ok()) co_return status;
      for (const pb::LockRecord& lock : page.locks()) {
        if (lock.holds().empty() || lock.holds(0).is_closed()) continue;
        const uint64_t token = lock.holds(0).token();
        if (token == 0 || token > options.token.value()) continue;
        request.set_name(lock.lock_id());
        request.set_token(token);
        reader.RenewDeadline();
        status = co_await reader.Read(Opcode::kUnlock, request, &reply);
        if (!status.ok()) co_return status;
        if (reply.result() == pb::UNLOCK_RESULT_TOO_MANY) {
          co_return absl::ResourceExhaustedError(
              "a live session has too many unconfirmed revocations; end it with lockctl session "
              "end");
        }
        if (reply.result() == pb::UNLOCK_RESULT_FREED) ++ended;
      }
      // A cursor is valid only at the leader that returned it.
      const bool starts_over = list.cursor() != 0 && page.stamp().term() != term;
      if (!starts_over && page.next_cursor() == 0) co_return ended;
      list.set_cursor(starts_over ? 0 : page.next_cursor());
    }
  }
};
template struct CallStarter<UnlockThroughCall, absl::StatusOr<uint64_t>, UnlockOptions>;

struct EndSessionCall : ClusterCall {
  static Async<EndSessionRecord> Run(CallContext& call, SessionId session,
                                     EndSessionOptions options) {
    NodeReader& reader =
        call.NewReader(ReaderOptionsOf(call.shared(), {.timeout = options.timeout}));
    pb::EndSessionRequest request;
    request.set_session_id(session.value());
    request.set_is_now(options.now);
    request.set_by(options.by.empty() ? DefaultOwnerId() : options.by);
    request.set_reason(options.reason);
    pb::EndSessionReply reply;
    const absl::Status status = co_await reader.Read(Opcode::kEndSession, request, &reply);
    if (!status.ok()) co_return status;
    co_return ToRecord(reply);
  }
};
template struct CallStarter<EndSessionCall, absl::StatusOr<EndSessionRecord>, SessionId,
                            EndSessionOptions>;

}  // namespace lockd::internal
