#include "client/calls/lease_calls.h"

#include <algorithm>
#include <boost/asio/awaitable.hpp>

#include "absl/strings/str_cat.h"
#include "client/calls/call.h"
#include "client/session/operations/ticket.h"
#include "protocol/base/check.h"
#include "protocol/base/time.h"
#include "protocol/client_messages.h"
#include "protocol/enum_wire.h"
#include "protocol/lease.h"
#include "protocol/view/record_wire.h"

namespace lockd {

std::optional<LeaseRecord> LeaseOfText(std::string text) {
  client::pb::SessionTicket read;
  const std::optional<LeaseHandle> handle = ParseLease(text, &read);
  if (!handle) return std::nullopt;
  LeaseRecord lease;
  lease.text = std::move(text);
  lease.session_id = SessionId(handle->session_id);
  lease.ttl = std::chrono::milliseconds(handle->ttl_ms);
  if (read.holds().empty()) return lease;
  client::AcquireSpec spec = client::MakeAcquireSpec(read.holds(0).request());
  std::vector<Claim> claims = std::move(spec.also);
  claims.push_back({.name = std::move(spec.name),
                    .mode = spec.options.mode,
                    .permits = spec.options.permits,
                    .of = spec.options.of});
  std::sort(claims.begin(), claims.end(),
            [](const Claim& a, const Claim& b) { return a.name < b.name; });
  const client::pb::Grant& grant = read.holds(0).grant();
  lease.claims = std::move(claims);
  lease.token = FencingToken(grant.token());
  lease.fence_floor = FencingToken(grant.fence_floor());
  lease.previous = FromWire(grant.previous());
  return lease;
}

namespace internal {

// The requests of one call for one lease. They share the call's timeout, which bounds all retries.
class LeaseRequests {
 public:
  using AsyncStatus = boost::asio::awaitable<absl::Status>;

  LeaseRequests(CallContext& call, const std::string& text, const ReadOptions& options)
      : shared_(call.shared()), reader_(call.NewReader(ReaderOptionsOf(shared_, options))) {
    lease_ = ParseLease(text, &ticket_).value_or(LeaseHandle());
    LOCKD_CHECK(!lease_.nonce.empty(), "a LeaseRecord must come from LeaseOfText");
  }

  // Must come first, because another cluster would report that the session has ended.
  AsyncStatus CheckCluster() {
    const absl::StatusOr<uint64_t> index = co_await ReadCommittedIndex(shared_, reader_);
    // A handle has no id, and a stored lease file can have the id 0.
    if (!index.ok() || ticket_.cluster_id() == 0 ||
        reader_.cluster_id().value() == ticket_.cluster_id()) {
      co_return index.status();
    }
    co_return absl::FailedPreconditionError(absl::StrCat(
        "the lease belongs to cluster ", ticket_.cluster_id(),
        ", but the endpoints lead to cluster ", reader_.cluster_id(),
        "; check the endpoints, or delete the lease if its cluster was restored or replaced"));
  }

  // Renews the session, and updates loss() and valid_until(). NotFound: the session is gone.
  AsyncStatus Attach() {
    const client::pb::AttachSessionRequest request = AttachRequestFor(lease_);
    const absl::Status status = co_await reader_.Read(Opcode::kAttachSession, request, &attached_);
    valid_until_ =
        reader_.asked_at() + std::chrono::milliseconds(LeaseValidMs(lease_, attached_.stamp()));
    co_return AsLoss(status);
  }

  // Returns NotFound if the session lives, but its hold has ended.
  [[nodiscard]] absl::Status loss() const {
    if (state() == LeaseState::kHeld) return absl::OkStatus();
    if (state() == LeaseState::kRevoked) return absl::NotFoundError(client::kUnlockedByOperator);
    return absl::NotFoundError("the maximum hold time has passed");
  }
  [[nodiscard]] LeaseState state() const { return StateOfLease(lease_, attached_); }
  [[nodiscard]] BootClock::time_point valid_until() const { return valid_until_; }

  // Until it is acknowledged, the outcome of a queued acquire counts as a waiter.
  AsyncStatus AcknowledgeOutcomes() {
    if (attached_.outcomes().empty()) co_return absl::OkStatus();
    client::pb::KeepAliveRequest request;
    request.set_session_id(lease_.session_id);
    for (const client::pb::AcquireOutcome& outcome : attached_.outcomes()) {
      request.add_acknowledged_acquire_ids(outcome.acquire_id());
    }
    client::pb::KeepAliveReply reply;
    const absl::Status status = co_await reader_.Read(Opcode::kKeepAlive, request, &reply);
    co_return absl::IsAborted(status) ? absl::OkStatus() : status;  // The next renewal repeats it.
  }

  // With a maximum hold, only an attach can tell why the lease was lost.
  [[nodiscard]] bool can_close_by_nonce() const { return lease_.max_hold_ms == 0; }

  // NotFound: the lease was lost before.
  AsyncStatus CloseByNonce(LeaseUse use) {
    client::pb::CloseSessionRequest request;
    request.set_session_id(lease_.session_id);
    request.set_nonce(lease_.nonce);
    request.set_is_unused(use == LeaseUse::kUnused);
    client::pb::CloseSessionReply reply;
    const absl::Status status = co_await reader_.Read(Opcode::kCloseSession, request, &reply);
    if (status.ok() && reply.was_lost()) co_return absl::NotFoundError(client::kUnlockedByOperator);
    co_return AsLoss(status);
  }

  // Aborted: the session must be attached again, after a failover or a concurrent call.
  AsyncStatus Close(LeaseUse use) {
    if (use == LeaseUse::kUnused) {
      const client::pb::ReconcileRequest give_back = GiveBackRequestFor(lease_);
      client::pb::ReconcileReply given;
      const absl::Status status = co_await reader_.Read(Opcode::kReconcile, give_back, &given);
      if (!status.ok()) co_return status;
    }
    const client::pb::CloseSessionRequest request = CloseRequestFor(lease_);
    client::pb::CloseSessionReply reply;
    const absl::Status status = co_await reader_.Read(Opcode::kCloseSession, request, &reply);
    co_return status;
  }

  // An attach with a wrong secret shows whether the session lives. It needs no right, and does not
  // renew the session, which would let a job that restarts in a loop keep its old lease for ever.
  Async<bool> MaySessionLive() {
    client::pb::AttachSessionRequest request = AttachRequestFor(lease_);
    request.mutable_nonce()->front() ^= 1;
    const absl::Status status = co_await reader_.Read(Opcode::kAttachSession, request, &attached_);
    if (absl::IsNotFound(status)) co_return false;
    if (absl::IsUnauthenticated(status) || absl::IsPermissionDenied(status)) co_return true;
    if (!status.ok()) co_return status;
    co_return true;
  }

  Async<bool> MayHoldLive() {
    if (ticket_.holds().empty()) co_return true;
    client::pb::GetLockRequest request;
    request.set_name(hold().request().name());
    client::pb::GetLockReply reply;
    absl::Status status = co_await CheckMayRead(reader_, request.name());
    if (status.ok()) status = co_await reader_.Read(Opcode::kGetLock, request, &reply);
    if (absl::IsPermissionDenied(status)) co_return true;
    if (!status.ok()) co_return status;
    const LockRecord lock = ToRecord(reply, /*is_stale=*/false);
    for (const HoldRecord& holder : lock.holders) {
      if (holder.token.value() != hold().grant().token()) continue;
      co_return !holder.is_closed && !holder.is_revoked;
    }
    co_return lock.holds > lock.holders.size();
  }

 private:
  static absl::Status AsLoss(const absl::Status& status) {
    if (absl::IsNotFound(status)) {
      return absl::NotFoundError("the lease has expired, or was released or revoked");
    }
    if (absl::IsUnauthenticated(status)) {
      return absl::NotFoundError("another process has taken over the session of the lease");
    }
    return status;
  }

  [[nodiscard]] const client::pb::TicketHold& hold() const { return ticket_.holds(0); }

  ClientShared& shared_;
  client::NodeReader& reader_;
  client::pb::SessionTicket ticket_;  // empty for a handle
  LeaseHandle lease_;
  client::pb::AttachSessionReply attached_;
  BootClock::time_point valid_until_;
};

struct RenewLeaseCall : ClusterCall {
  static Async<BootClock::time_point> Run(CallContext& call, std::string text,
                                          ReadOptions options) {
    LeaseRequests lease(call, text, options);
    absl::Status status = co_await lease.CheckCluster();
    while (status.ok()) {
      status = co_await lease.Attach();
      if (status.ok()) status = lease.loss();
      if (status.ok()) status = co_await lease.AcknowledgeOutcomes();
      // A reply that took a whole TTL proves nothing about the present.
      if (status.ok() && BootClock::now() < lease.valid_until()) co_return lease.valid_until();
    }
    co_return status;
  }
};
template struct CallStarter<RenewLeaseCall, absl::StatusOr<BootClock::time_point>, std::string,
                            ReadOptions>;

struct ReleaseLeaseCall : ClusterCall {
  static boost::asio::awaitable<absl::Status> Run(CallContext& call, std::string text, LeaseUse use,
                                                  ReadOptions options) {
    LeaseRequests lease(call, text, options);
    absl::Status status = co_await lease.CheckCluster();
    if (status.ok() && lease.can_close_by_nonce()) {
      status = co_await lease.CloseByNonce(use);
      co_return status;
    }
    if (status.ok()) status = co_await lease.Attach();
    if (!status.ok()) co_return status;
    // The work ended before this attach, so later events do not change the result.
    const absl::Status loss = lease.loss();
    if (lease.state() == LeaseState::kEnding) co_return loss;
    for (;;) {
      status = co_await lease.Close(use);
      if (!absl::IsAborted(status)) break;
      status = co_await lease.Attach();
      if (!status.ok()) break;
    }
    // If the session has ended meanwhile, the reply to the close was probably lost.
    co_return (!loss.ok() || absl::IsNotFound(status)) ? loss : status;
  }
};
template struct CallStarter<ReleaseLeaseCall, absl::Status, std::string, LeaseUse, ReadOptions>;

struct ProbeLeaseCall : ClusterCall {
  static Async<bool> Run(CallContext& call, std::string text, ReadOptions options) {
    LeaseRequests lease(call, text, options);
    const absl::Status status = co_await lease.CheckCluster();
    if (!status.ok()) co_return status;
    absl::StatusOr<bool> may_live = co_await lease.MaySessionLive();
    if (may_live.value_or(false)) may_live = co_await lease.MayHoldLive();
    co_return may_live;
  }
};
template struct CallStarter<ProbeLeaseCall, absl::StatusOr<bool>, std::string, ReadOptions>;

}  // namespace internal
}  // namespace lockd
