#include "client/calls/lease_calls.h"

#include <algorithm>
#include <boost/asio/awaitable.hpp>

#include "absl/strings/str_cat.h"
#include "client/calls/call.h"
#include "client/session/lease.h"
#include "client/session/operations/ticket.h"
#include "protocol/base/check.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "protocol/ticket.pb.h"
#include "protocol/view/from_wire.h"
#include "protocol/view/record_wire.h"

namespace lockd {

std::optional<LeaseRecord> LeaseOfTicket(std::string ticket) {
  pb::SessionTicket read;
  if (!client::ReadTicketText(ticket, &read) || read.holds_size() != 1 || read.grace_ms() != 0) {
    return std::nullopt;
  }
  client::AcquireSpec spec = client::MakeAcquireSpec(read.holds(0).request());
  std::vector<Claim> claims = std::move(spec.also);
  claims.push_back({.name = std::move(spec.name),
                    .mode = spec.options.mode,
                    .permits = spec.options.permits,
                    .of = spec.options.of});
  std::sort(claims.begin(), claims.end(),
            [](const Claim& a, const Claim& b) { return a.name < b.name; });
  const pb::Grant& grant = read.holds(0).grant();
  return LeaseRecord{.ticket = std::move(ticket),
                     .session_id = SessionId(read.session_id()),
                     .ttl = std::chrono::milliseconds(read.ttl_ms()),
                     .claims = std::move(claims),
                     .token = FencingToken(grant.token()),
                     .fence_floor = FencingToken(grant.fence_floor()),
                     .previous = FromWire(grant.previous())};
}

namespace internal {

// The requests of one call for one lease. They share the call's timeout, which bounds all retries.
class LeaseRequests {
 public:
  using AsyncStatus = boost::asio::awaitable<absl::Status>;

  LeaseRequests(CallContext& call, const std::string& ticket, const ReadOptions& options)
      : shared_(call.shared()), reader_(call.NewReader(ReaderOptionsOf(shared_, options))) {
    const bool is_lease = client::ReadTicketText(ticket, &ticket_) && ticket_.holds_size() == 1;
    LOCKD_CHECK(is_lease, "a LeaseRecord must come from LeaseOfTicket");
  }

  // Must come first, because another cluster would report that the session has ended.
  AsyncStatus CheckCluster() {
    const absl::StatusOr<uint64_t> index = co_await ReadCommittedIndex(shared_, reader_);
    // Version 0.3.0 wrote the id 0 if the cluster formed during the acquire.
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
    const pb::AttachSessionRequest request = AttachRequest();
    const absl::Status status = co_await reader_.Read(Opcode::kAttachSession, request, &attached_);
    if (absl::IsNotFound(status)) {
      co_return absl::NotFoundError("the lease has expired, or was released or revoked");
    }
    if (absl::IsUnauthenticated(status)) {
      co_return absl::NotFoundError("another process has taken over the session of the lease");
    }
    if (status.ok()) CountDeadlines();
    co_return status;
  }

  // Returns NotFound if the session lives, but its hold has ended.
  [[nodiscard]] absl::Status loss() const {
    if (is_revoked()) return absl::NotFoundError(client::kUnlockedByOperator);
    if (hold_deadline_ > BootClock::Read()) return absl::OkStatus();
    return absl::NotFoundError("the maximum hold time has passed");
  }
  [[nodiscard]] BootClock::time_point valid_until() const {
    return BootClock::ToTimePoint(std::min(session_deadline_, hold_deadline_));
  }
  // The cluster counts the maximum hold time with a margin. A close within it would be a release:
  // the lock-delay would not apply, and the next holder would not see "max_hold".
  [[nodiscard]] bool IsAboutToExpire() const {
    const int64_t hold_ms = ServerDurationMs(hold().request().max_hold_ms());
    return !loss().ok() && !is_revoked() &&
           attached_.stamp().cluster_time_ms() - hold_ms < hold().grant().granted_time_ms();
  }

  // Until it is acknowledged, the outcome of a queued acquire counts as a waiter.
  AsyncStatus AcknowledgeOutcomes() {
    if (attached_.outcomes().empty()) co_return absl::OkStatus();
    pb::KeepAliveRequest request;
    request.set_session_id(ticket_.session_id());
    request.set_transmission(ticket_.transmission() + 1);
    for (const pb::AcquireOutcome& outcome : attached_.outcomes()) {
      request.add_acknowledged_acquire_ids(outcome.acquire_id());
    }
    pb::KeepAliveReply reply;
    const absl::Status status = co_await reader_.Read(Opcode::kKeepAlive, request, &reply);
    co_return absl::IsAborted(status) ? absl::OkStatus() : status;  // The next renewal repeats it.
  }

  // Aborted: the session must be attached again, after a failover or a concurrent call.
  AsyncStatus Close(LeaseUse use) {
    if (use == LeaseUse::kUnused && hold().request().at_least_ms() > 0) {
      pb::ReleaseRequest release;
      pb::Mutation& mutation = *release.mutable_mutation();
      mutation.set_session_id(ticket_.session_id());
      mutation.set_sequence(ticket_.sequence() + 1);
      mutation.set_acknowledged_through(ticket_.sequence());
      release.set_acquire_id(hold().request().mutation().sequence());
      release.set_is_unused(true);
      pb::ReleaseReply released;
      const absl::Status status = co_await reader_.Read(Opcode::kRelease, release, &released);
      if (!status.ok()) co_return status;
    }
    pb::CloseSessionRequest request;
    request.set_session_id(ticket_.session_id());
    pb::CloseSessionReply reply;
    const absl::Status status = co_await reader_.Read(Opcode::kCloseSession, request, &reply);
    co_return status;
  }

  // An attach with a wrong secret shows whether the session lives. It needs no right, and does not
  // renew the session, which would let a job that restarts in a loop keep its old lease for ever.
  Async<bool> MaySessionLive() {
    pb::AttachSessionRequest request = AttachRequest();
    request.mutable_nonce()->front() ^= 1;
    const absl::Status status = co_await reader_.Read(Opcode::kAttachSession, request, &attached_);
    if (absl::IsNotFound(status)) co_return false;
    if (absl::IsUnauthenticated(status) || absl::IsPermissionDenied(status)) co_return true;
    if (!status.ok()) co_return status;
    co_return true;
  }

  Async<bool> MayHoldLive() {
    pb::GetLockRequest request;
    request.set_name(hold().request().name());
    pb::GetLockReply reply;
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
  [[nodiscard]] const pb::TicketHold& hold() const { return ticket_.holds(0); }
  [[nodiscard]] bool is_revoked() const { return !attached_.marks().revoked_acquire_ids().empty(); }

  [[nodiscard]] pb::AttachSessionRequest AttachRequest() const {
    pb::AttachSessionRequest request;
    request.set_session_id(ticket_.session_id());
    request.set_nonce(ticket_.nonce());
    return request;
  }

  void CountDeadlines() {
    client::Lease lease(ticket_.ttl_ms(), /*grace_ms=*/0);
    lease.CreditRenewal(BootClock::ToLocal(reader_.asked_at()),
                        client::ToClusterTime(attached_.stamp().cluster_time_ms()));
    session_deadline_ = lease.deadline();
    const pb::Grant& grant = hold().grant();
    if (grant.hold_deadline_ms() == 0) return;
    hold_deadline_ =
        lease.HoldDeadline(client::kLongAgo, client::ToClusterTime(grant.granted_time_ms()),
                           client::ToClusterTime(grant.hold_deadline_ms()));
  }

  ClientShared& shared_;
  client::NodeReader& reader_;
  pb::SessionTicket ticket_;
  pb::AttachSessionReply attached_;
  LocalTime session_deadline_;
  LocalTime hold_deadline_ = kNeverLocal;
};

struct RenewLeaseCall : ClusterCall {
  static Async<BootClock::time_point> Run(CallContext& call, std::string ticket,
                                          ReadOptions options) {
    LeaseRequests lease(call, ticket, options);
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
  static boost::asio::awaitable<absl::Status> Run(CallContext& call, std::string ticket,
                                                  LeaseUse use, ReadOptions options) {
    LeaseRequests lease(call, ticket, options);
    absl::Status status = co_await lease.CheckCluster();
    if (status.ok()) status = co_await lease.Attach();
    if (!status.ok()) co_return status;
    // The work ended before this attach, so later events do not change the result.
    const absl::Status loss = lease.loss();
    if (!loss.ok() && lease.IsAboutToExpire()) co_return loss;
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
  static Async<bool> Run(CallContext& call, std::string ticket, ReadOptions options) {
    LeaseRequests lease(call, ticket, options);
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
