#include "client/groups/shard_core.h"

#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/api/campaign.h"
#include "client/groups/hold_trigger.h"
#include "client/groups/members.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"

namespace lockd::internal {
namespace {

// These leave room for the rest of a name, and of a member's value.
constexpr size_t kPrefixBytesMax = 1'000;
constexpr size_t kAddressBytesMax = 4'000;
static_assert(kPrefixBytesMax + sizeof("shards/16383") <= kLockNameBytesMax &&
              kAddressBytesMax + sizeof("shards=16384 address=") <= kValueBytesMax);

// Sets `shards` to zero if the options are invalid.
absl::Status CheckOptions(ShardSetOptions& options) {
  std::string why;
  if (!absl::EndsWith(options.prefix, "/") || options.prefix.size() > kPrefixBytesMax) {
    why = absl::StrCat("prefix is ", QuoteForLog(options.prefix),
                       ", but must end with \"/\" and have at most ", kPrefixBytesMax, " bytes");
  } else if (options.shards == 0 || options.shards > kShardsMax) {
    why = absl::StrCat("shards is ", options.shards, ", but must be in 1..", kShardsMax);
  } else if (options.address.size() > kAddressBytesMax) {
    why = absl::StrCat("address has ", options.address.size(), " bytes, but may have at most ",
                       kAddressBytesMax);
  }
  if (why.empty()) return absl::OkStatus();
  options.shards = 0;
  return absl::InvalidArgumentError(why);
}

}  // namespace

ShardCore::ShardCore(std::shared_ptr<SessionSource> source, ShardSetOptions options)
    : source_(std::move(source)),
      options_(std::move(options)),
      options_status_(CheckOptions(options_)),
      members_lock_(options_.prefix + "members"),
      slots_(std::make_shared<ShardSlots>(shared(), options_)),
      timer_(shared()->loop.strand) {}

void ShardCore::Run(std::shared_ptr<void> run, Completion<absl::Status> done) {
  if (!options_status_.ok()) return done(options_status_);
  if (state_ != State::kStopped)
    return done(absl::FailedPreconditionError("another Run of this ShardSet is in progress"));
  run_ = std::move(run);
  done_ = std::move(done);
  slots_->set_listener(
      {.on_idle = Later(&ShardCore::FinishIfIdle), .on_final_error = Later(&ShardCore::Leave)});
  on_close_.emplace(shared()->closed.get_token(), [this] {
    shared()->loop.Schedule([leave = Later(&ShardCore::Leave)] { leave(absl::OkStatus()); });
  });
  Join();
}

void ShardCore::Cancel(const std::shared_ptr<void>& run) {
  if (run == run_) Leave(absl::OkStatus());
}

void ShardCore::Stop() {
  const absl::Status destroyed = absl::CancelledError("the ShardSet was destroyed");
  Leave(destroyed);
  result_.Update(destroyed);
  EndMembership();
  Finish();
}

// ---- Joining

void ShardCore::Join() {
  state_ = State::kJoining;
  is_waiting_ = true;
  LockRequest request{.claims = {{members_lock_, LockMode::kUpdate}},
                      .value = client::MemberValue(options_.shards, options_.address)};
  StartWait(source_, std::move(request), CampaignTerms(), cancel_wait_.slot(),
            Later(&ShardCore::OnJoined));
}

void ShardCore::OnJoined(WaitResult joined) {
  is_waiting_ = false;
  if (state_ != State::kJoining) return FinishIfIdle();
  if (shared()->closed.stop_requested()) return Leave(absl::OkStatus());
  if (joined.is_final) return Leave(FinalError(joined));
  if (!joined.acquired.granted()) return JoinLater(joined.ToStatus());
  membership_ = std::make_shared<const DistributedLock>(std::move(joined.acquired.lock));
  state_ = State::kChecking;
  HoldTrigger::Add(*membership_, Later(&ShardCore::OnMembershipState));
  // A new view starts with a linearizable read, so it has all members that were admitted before.
  members_ = std::make_shared<ViewCore>(shared(), WatchOptions{.name = members_lock_},
                                        [on_members = Later(&ShardCore::OnMembers)](
                                            const auto& changes) { on_members(changes.status()); });
  members_->Start();
}

void ShardCore::OnMembers(const absl::Status& status) {
  if (absl::IsPermissionDenied(status)) return Leave(status);
  if (!status.ok()) {
    if (state_ == State::kChecking) JoinLater(status);  // The hold blocks other newcomers.
    return;
  }
  const std::vector<LockHolder> holders = members_->WithTable(
      [this](const client::HolderTable& table) { return table.Holders(members_lock_); });
  if (state_ == State::kChecking) {
    if (!membership_->held()) return;
    const absl::Status agreed = client::CheckAgreement(members_lock_, holders, options_.shards);
    if (!agreed.ok()) return Leave(agreed);
    state_ = State::kMember;
    ConvertHold(StateOf(*membership_), LockMode::kShared, {}, {},
                [weak = weak_from_this(), of = membership_->token()](const ConvertResult& result) {
                  const std::shared_ptr<ShardCore> self = weak.lock();
                  if (result.converted() || self == nullptr || self->state_ != State::kMember)
                    return;
                  if (self->membership_->token() == of) self->JoinLater(result.ToStatus());
                });
    return;
  }
  const bool is_member = state_ == State::kMember;
  client::Share share = client::ShareOf(membership_->token(), holders, options_.shards);
  if (is_member) return slots_->SetShare(membership_, std::move(share.is_mine));
  if (!share.has_others) slots_->GiveUpAll();
}

void ShardCore::OnMembershipState() {
  if (membership_ == nullptr || membership_->state() == SessionState::kHealthy) return;
  // No next owner will come soon, and the program may still want to finish under its shards.
  if (state_ == State::kLeaving) return GiveUpAll();
  if (!membership_->held()) JoinLater(absl::OkStatus());
}

// The session has already warned of a loss.
void ShardCore::JoinLater(const absl::Status& why) {
  if (!why.ok() && std::exchange(last_warning_, why) != why) {
    shared()->loop.warnings->WarnUnlessQuiet(absl::StrCat(
        "cannot join ", QuoteForLog(members_lock_), ": ", why.message(), "; trying again"));
  }
  EndMembership();
  state_ = State::kPaused;
  SetTimer(why.ok() ? std::chrono::milliseconds(0) : kRetryPause, &ShardCore::Join);
}

void ShardCore::EndMembership() {
  if (members_ != nullptr) std::exchange(members_, nullptr)->Stop();
  slots_->GiveUpAll();
  membership_ = nullptr;
}

// ---- Leaving

void ShardCore::Leave(const absl::Status& result) {
  if (state_ == State::kStopped || state_ >= State::kLeaving) return;
  const bool was_member = std::exchange(state_, State::kLeaving) == State::kMember;
  result_ = result;
  ++timers_set_;
  if (is_waiting_) cancel_wait_.emit(boost::asio::cancellation_type::terminal);
  if (!was_member) {
    EndMembership();
  } else if (!slots_->is_idle()) {
    SetHoldValue(StateOf(*membership_), client::LeavingValue(options_.shards), {},
                 [](SetValueStatus /*status*/) {});
    slots_->SetShare(membership_, std::vector<bool>(options_.shards));
    const bool can_hand_over =
        result.ok() && shared()->CheckOpen().ok() && membership_->state() == SessionState::kHealthy;
    SetTimer(can_hand_over ? source_->operation_timeout() : std::chrono::milliseconds(0),
             &ShardCore::GiveUpAll);
  }
  FinishIfIdle();
}

void ShardCore::GiveUpAll() {
  slots_->GiveUpAll();
}

void ShardCore::FinishIfIdle() {
  if (state_ != State::kLeaving || is_waiting_ || !slots_->is_idle()) return;
  state_ = State::kReleasing;
  const std::shared_ptr<const DistributedLock> membership = membership_;
  EndMembership();
  if (membership == nullptr) return Finish();
  // The session sends this after the releases of the shards.
  ReleaseHold(
      StateOf(*membership), /*is_unused=*/false, [weak = weak_from_this()](ReleaseStatus released) {
        const std::shared_ptr<ShardCore> self = weak.lock();
        if (self == nullptr) return;
        if (released != ReleaseStatus::kReleased) {
          self->result_.Update(absl::UnavailableError(absl::StrCat(
              "the cluster did not confirm the release of ", QuoteForLog(self->members_lock_),
              "; the shards may have been lost, or stay blocked until the session expires")));
        }
        self->Finish();
      });
}

void ShardCore::Finish() {
  state_ = State::kStopped;
  run_ = nullptr;
  on_close_.reset();
  ++timers_set_;
  timer_.cancel();
  if (done_) std::exchange(done_, nullptr)(result_);
}

void ShardCore::SetTimer(std::chrono::milliseconds time, void (ShardCore::*step)()) {
  timer_.expires_after(time);
  timer_.async_wait([weak = weak_from_this(), step,
                     number = ++timers_set_](const boost::system::error_code& /*error*/) {
    const std::shared_ptr<ShardCore> self = weak.lock();
    if (self != nullptr && self->timers_set_ == number) (*self.*step)();
  });
}

}  // namespace lockd::internal
