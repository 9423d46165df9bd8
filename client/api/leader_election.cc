#include <lockd/leader_election.h>

#include <algorithm>
#include <utility>

#include <lockd/lock_request.h>
#include <lockd/run_while_held.h>
#include "absl/cleanup/cleanup.h"
#include "client/api/blocking_call.h"
#include "client/api/campaign.h"
#include "client/calls/call.h"
#include "client/net/pause.h"
#include "protocol/limits.h"

namespace lockd {
namespace {

absl::StatusOr<std::optional<HoldRecord>> LeaderOf(const absl::StatusOr<LockRecord>& lock) {
  if (!lock.ok()) return lock.status();
  // Skip entries that only delay the name, or reserve it for a waiting request.
  const auto leader =
      std::find_if(lock->holders.begin(), lock->holders.end(), [](const HoldRecord& hold) {
        return hold.mode == LockMode::kExclusive && !hold.is_closed && !hold.is_reserved &&
               !hold.is_restored;
      });
  if (leader == lock->holders.end()) return std::nullopt;
  return *leader;
}

}  // namespace

void internal::StartLeader(std::shared_ptr<ClientShared> shared, std::string name,
                           ReadOptions options, boost::asio::cancellation_slot slot,
                           Completion<absl::StatusOr<std::optional<HoldRecord>>> done) {
  CallStarter<GetLockCall, absl::StatusOr<LockRecord>, std::string, ReadOptions>::Start(
      std::move(shared), std::move(name), options, slot,
      [done = std::move(done)](const absl::StatusOr<LockRecord>& lock) mutable {
        done(LeaderOf(lock));
      });
}

LeaderElection::LeaderElection(BlockingClient& client, std::string name, ElectionOptions options)
    : client_(client),
      name_(std::move(name)),
      options_(std::move(options)),
      value_(options_.value) {}

absl::Status LeaderElection::Run(std::chrono::milliseconds pause, const Step& step,
                                 const std::stop_token& stop) {
  const auto loop = internal::Internals::LoopOf(client_);  // Another thread may destroy the client.
  const std::shared_ptr<internal::ClientShared> shared =
      internal::Internals::SharedOf(client_.async());
  const auto source = internal::SourceFor(client_.async(), options_.session);
  std::stop_source end;
  const std::stop_callback when_stopped(stop, [&end] { end.request_stop(); });
  const std::stop_callback when_closed(shared->closed.get_token(),
                                       [&] { shared->loop.RequestStop(end); });
  const std::stop_token over = end.get_token();
  while (!over.stop_requested()) {
    LockRequest request{.claims = {{name_}}};
    {
      const std::scoped_lock guard(value_mutex_);
      request.value = value_;
    }
    internal::WaitResult campaign =
        internal::WaitForLock(source, request, internal::CampaignTerms(), over);
    absl::Status ended = campaign.ToStatus();
    if (ended.ok()) {
      const auto term = std::make_shared<const Term>(
          Term{internal::Internals::Blocking(campaign.session), std::move(campaign.acquired.lock)});
      // This also runs if a step throws. Another thread may still have the term.
      const absl::Cleanup resign = [&] {
        internal::WarnIfUnconfirmed(
            *shared, name_, internal::ReleaseAndWait(*loop, internal::StateOf(term->lead), {}));
      };
      ended = Lead(term, request.value, pause, step, over);
    }
    if (ended.ok() || over.stop_requested() || shared->closed.stop_requested()) break;
    if (campaign.is_final) return internal::FinalError(campaign);
    if (options_.on_retry) options_.on_retry(ended);
    client::PauseFor(options_.retry_pause, over);
  }
  return absl::OkStatus();
}

absl::Status LeaderElection::Lead(const std::shared_ptr<const Term>& term, const std::string& value,
                                  std::chrono::milliseconds pause, const Step& step,
                                  const std::stop_token& stop) {
  const absl::Cleanup end_term = [this] { set_term(nullptr); };
  Begin(term, value);
  const bool has_resigned = RunWhileHeld(
      term->lead, pause, [&](const std::stop_token& over) { return step(term->lead, over); }, stop);
  return has_resigned ? absl::OkStatus() : internal::LeadershipLost();
}

// Starts a term. `value` was sent with the acquire request. If Proclaim has set another value while
// that request waited, the new value is sent now.
void LeaderElection::Begin(const std::shared_ptr<const Term>& term, const std::string& value) {
  const std::scoped_lock guard(value_mutex_);
  set_term(term);
  if (value_ != value) term->session.SetValue(term->lead, value_);
}

SetValueStatus LeaderElection::ProclaimOrStop(std::string value, const std::stop_token& stop) {
  if (value.size() > kValueBytesMax) return SetValueStatus::kLimit;
  const std::scoped_lock guard(value_mutex_);
  value_ = std::move(value);
  const std::shared_ptr<const Term> now = term();
  if (now == nullptr) return SetValueStatus::kNotHeld;
  return now->session.SetValueOrStop(now->lead, value_, stop);
}

bool LeaderElection::leads() const {
  const std::shared_ptr<const Term> now = term();
  return now != nullptr && now->lead.held();
}

void LeaderElection::set_term(std::shared_ptr<const Term> term) {
  const std::scoped_lock guard(term_mutex_);
  term_ = std::move(term);
}

std::shared_ptr<const LeaderElection::Term> LeaderElection::term() const {
  const std::scoped_lock guard(term_mutex_);
  return term_;
}

absl::StatusOr<std::optional<HoldRecord>> LeaderElection::LeaderOrStop(
    ReadOptions options, const std::stop_token& stop) const {
  return LeaderOf(client_.GetLockOrStop(name_, options, stop));
}

}  // namespace lockd
