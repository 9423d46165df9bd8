#include "tests/sim/client_checks.h"

#include <algorithm>

#include "protocol/base/check.h"
#include "protocol/base/lock_mode.h"
#include "tests/support/history/check_history.h"

namespace lockd::sim {
namespace {

// What the client was told of the lock, not of its own affairs: an acquire that it gave up may
// have been granted, or may yet be.
history::AcquireOutcome OutcomeOf(client::AcquireStatus status) {
  switch (status) {
    case client::AcquireStatus::kGranted:
      return history::AcquireOutcome::kGranted;
    case client::AcquireStatus::kBusy:
    case client::AcquireStatus::kLimit:
    case client::AcquireStatus::kDenied:
    case client::AcquireStatus::kInvalid:
    case client::AcquireStatus::kDeadlock:
      return history::AcquireOutcome::kNotGranted;
    case client::AcquireStatus::kTimedOut:
    case client::AcquireStatus::kCancelled:
    case client::AcquireStatus::kUnavailable:
    case client::AcquireStatus::kSessionLost:
      return history::AcquireOutcome::kUnknown;
  }
  LOCKD_UNREACHABLE("acquire status");
}

history::ReleaseOutcome OutcomeOf(client::ReleaseStatus status) {
  switch (status) {
    case client::ReleaseStatus::kReleased:
      return history::ReleaseOutcome::kReleased;
    default:
      return history::ReleaseOutcome::kUnknown;
  }
}

}  // namespace

void ClientChecks::OnAcquireCalled(const ClientProcess& client, const std::string& lock,
                                   client::OperationId operation) {
  acquires_[{client.host(), operation}] =
      recorder_.OnInvokeAcquire(lock, client.host().value(), scheduler_->now());
}

void ClientChecks::OnAcquireEnded(const ClientProcess& client, const std::string&,
                                  client::OperationId operation, client::AcquireStatus status,
                                  FencingToken token) {
  hash_ = hash_ * 0x9e3779b97f4a7c15u + token.value();
  const auto found = acquires_.find({client.host(), operation});
  LOCKD_CHECK(found != acquires_.end(), "an acquire that nobody called has ended");
  recorder_.OnAcquireDone(found->second, scheduler_->now(), OutcomeOf(status), token);
  acquires_.erase(found);
}

// The library may tell the server at once to take the lock back.
void ClientChecks::OnHoldLost(const ClientProcess&, const std::string& lock, FencingToken token) {
  recorder_.OnHoldEnded(lock, token, scheduler_->now());
}

void ClientChecks::OnReleaseCalled(const ClientProcess& client, const std::string& lock,
                                   FencingToken token) {
  releases_[token] =
      recorder_.OnInvokeRelease(lock, client.host().value(), token, scheduler_->now());
}

void ClientChecks::OnReleaseEnded(const ClientProcess&, const std::string&, FencingToken token,
                                  client::ReleaseStatus status) {
  const auto found = releases_.find(token);
  LOCKD_CHECK(found != releases_.end(), "a release that nobody called has ended");
  recorder_.OnReleaseDone(found->second, scheduler_->now(), OutcomeOf(status));
  releases_.erase(found);
}

void ClientChecks::OnReleaseDenied(const ClientProcess& client, const std::string& lock,
                                   FencingToken token) {
  LOCKD_CHECK(freed_now_.contains(token), "ExactlyOnce: client ", client.host(), " holds ", lock,
              " under token ", token, ", and is told that it does not");
}

void ClientChecks::OnHoldEnded(const std::string& lock, FencingToken token) {
  recorder_.OnHoldEnded(lock, token, scheduler_->now());
  CheckBelievedNoMore(lock, token);
}

// Its owner has given it back, or knows that an operator wants it, or its time is over, which its
// owner counts too.
void ClientChecks::CheckBelievedNoMore(const std::string& lock, FencingToken token) const {
  if (freed_now_.contains(token)) return;
  for (const ClientProcess* const client : *clients_) {
    const std::vector<FencingToken> believed = client->BelievedHolds(lock);
    LOCKD_CHECK(std::find(believed.begin(), believed.end(), token) == believed.end(),
                "NeverEarly: ", lock, " was freed of token ", token, ", in which client ",
                client->host(), " still believes");
  }
}

void ClientChecks::OnRestored(FencingToken last, const Holders& at_end, const Holders& at_begin,
                              bool outlasts_all) {
  eras_.Begins(last, at_end, at_begin, outlasts_all);
  // What the backup does not know is over.
  for (const auto& [lock, token] : at_end) {
    const auto kept = at_begin.find(lock);
    const bool goes_on = kept != at_begin.end() && kept->second == token;
    if (!token.is_zero() && !goes_on) recorder_.OnHoldEnded(lock, token, scheduler_->now());
  }
}

void ClientChecks::OnOwnerRead(const std::string& lock, Time asked_at, size_t era,
                               FencingToken owner) {
  constexpr uint64_t kReader = 0;
  ++reads_;
  if (eras_.SaysNothing(era, owner)) return;
  const history::OperationId read =
      recorder_.OnInvokeObservation(lock, kReader, history::ObservationKind::kOwner, asked_at);
  recorder_.OnObservationDone(read, scheduler_->now(), owner);
}

void ClientChecks::CheckHistories() {
  const std::string broken = history::CheckHistories(recorder_.histories());
  LOCKD_CHECK(broken.empty(), "Histories: ", broken);
}

void ClientChecks::CheckKnown(const ClientProcess& owner, FencingToken token) const {
  const auto freed = freed_now_.find(token);
  LOCKD_CHECK(freed == freed_now_.end() || scheduler_->now() <= freed->second,
              "KnownInTime: client ", owner.host(), " still believes in token ", token,
              ", which an operator has freed");
}

void ClientChecks::OnHoldBelieved(const ClientProcess& owner, const std::string& lock,
                                  FencingToken token) {
  CheckKnown(owner, token);
  for (const ClientProcess* const client : *clients_) {
    for (const FencingToken other : client->BelievedHolds(lock)) {
      LOCKD_CHECK(other == token || MayMeet(token, other), "Exclusion: client ", owner.host(),
                  " has ", lock, " under token ", token, " and client ", client->host(),
                  " believes that it has it too, under ", other);
    }
  }
}

void ClientChecks::OnClaimsBelieved(const ClientProcess& owner,
                                    const ClientProcess::Claimed& claimed) {
  CheckKnown(owner, claimed.token);
  for (const Claim& claim : claimed.claims) {
    uint64_t permits = claim.permits;
    for (const ClientProcess* const client : *clients_) {
      for (const ClientProcess::Claimed& other : client->BelievedClaims()) {
        if (other.token == claimed.token || MayMeet(claimed.token, other.token)) continue;
        for (const Claim& beside : other.claims) {
          if (beside.name != claim.name) continue;
          // Others may have got the permits of a freed hold.
          if (!freed_now_.contains(other.token)) permits += beside.permits;
          LOCKD_CHECK(AreCompatible(claim.mode, beside.mode), "ClaimsFit: client ", owner.host(),
                      " has ", claim.name, " as ", ToString(claim.mode), " under token ",
                      claimed.token, " and client ", client->host(), " as ", ToString(beside.mode),
                      " under ", other.token);
        }
      }
    }
    LOCKD_CHECK(permits <= claim.of || claim.permits == 0, "ClaimsFit: ", permits, " permits of ",
                claim.name, " are given, there are ", claim.of);
  }
  CheckGates(claimed);
}

void ClientChecks::CheckGates(const ClientProcess::Claimed& claimed) {
  if (eras_.era() > 0 || freed_now_.contains(claimed.token)) return;
  for (const Claim& claim : claimed.claims) {
    FenceGate& gate = claim_gates_[claim.name];
    const bool is_admitted = gate.Admit(claimed.token, claim.mode, claimed.fence_floor);
    LOCKD_CHECK(is_admitted, "FencedClaims: a valid holder of ", claim.name, " as ",
                ToString(claim.mode), " under token ", claimed.token,
                " was refused; the resource has seen token ", gate.largest_token(), " and floor ",
                gate.floor());
  }
}

void ClientChecks::OnLease(SessionId session, Time sent_at, int64_t ttl_ms) {
  const std::string broken =
      sessions_.Credited(session, SessionLedger::Lease::kTtl, sent_at, ttl_ms);
  LOCKD_CHECK(broken.empty(), broken);
}

void ClientChecks::OnSessionGivenUp(SessionId session) {
  if (!session.is_zero()) sessions_.GivenUp(session);
}

void ClientChecks::OnSessionExpired(SessionId session) {
  const std::string broken = sessions_.Ended(session, scheduler_->now());
  LOCKD_CHECK(broken.empty(), broken);
  for (const ClientProcess* const client : *clients_) {
    LOCKD_CHECK(client->session_id() != session || !client->BelievesInSession(),
                "NeverEarly: session ", session, " of client ", client->host(),
                " was ended while the client still counts on it");
  }
}

bool ClientChecks::Admit(const std::string& lock, Resource& resource, FencingToken token,
                         bool is_believed) {
  const bool admitted = resource.gate.Admit(token);
  const bool may_be_refused = !is_believed || MayMeet(token, resource.largest_seen);
  LOCKD_CHECK(admitted || may_be_refused, "FencedWork: a valid holder's access under token ", token,
              " to ", lock, " was refused; the resource has seen ", resource.largest_seen);
  LOCKD_CHECK(!admitted || token >= resource.largest_seen, "NoStaleWrite: token ", token, " to ",
              lock, " was accepted after ", resource.largest_seen);
  if (admitted) {
    resource.largest_seen = token;
  } else {
    ++stale_writes_refused_;
  }
  return admitted;
}

std::optional<uint64_t> ClientChecks::Read(const std::string& lock, FencingToken token,
                                           bool is_believed) {
  Resource& resource = resources_[lock];
  if (!Admit(lock, resource, token, is_believed)) return std::nullopt;
  return resource.value;
}

bool ClientChecks::Write(const std::string& lock, FencingToken token, uint64_t seen,
                         bool is_believed) {
  Resource& resource = resources_[lock];
  if (!Admit(lock, resource, token, is_believed)) return false;
  LOCKD_CHECK(resource.value == seen, "NoLostUpdate: token ", token, " writes to ", lock,
              " over value ", resource.value, " having read ", seen);
  ++resource.value;
  ++works_;
  return true;
}

}  // namespace lockd::sim
