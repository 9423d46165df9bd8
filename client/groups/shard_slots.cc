#include "client/groups/shard_slots.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/groups/hold_trigger.h"
#include "client/groups/view_core.h"
#include "protocol/base/text.h"

namespace lockd::internal {

namespace {

// The next owner then learns how the previous one has ended, as if this grant had not happened.
void ReleaseUnused(DistributedLock lock) {
  if (StateOf(lock) != nullptr) ReleaseHold(StateOf(lock), /*is_unused=*/true, nullptr);
}

}  // namespace

ShardHold::~ShardHold() {
  const std::shared_ptr<SessionOwner> session = StateOf(lock)->session;
  is_used ? lock.Reset() : ReleaseUnused(std::move(lock));
  if (session->core()->validity()->process.IsInherited()) return;
  session->core()->loop().Post(std::move(on_dropped));
}

ShardSlots::ShardSlots(std::shared_ptr<ClientShared> shared, ShardSetOptions& options)
    : shared_(std::move(shared)),
      prefix_(options.prefix),
      address_(options.address),
      has_callbacks_(options.on_acquired || options.on_give_up),
      callbacks_(std::make_shared<CallbackQueue<Notice>>(
          shared_->loop.MakeCompletionContext(),
          [on_acquired = std::exchange(options.on_acquired, nullptr),
           on_give_up = std::exchange(options.on_give_up, nullptr)](const Notice& notice) {
            ShardHold& hold = *notice.hold;
            if (!notice.is_acquired) {
              if (hold.is_announced && on_give_up) on_give_up(Shard(notice.hold));
            } else if (!hold.is_withdrawn && hold.lock.held()) {
              hold.is_used = true;
              if (on_acquired) on_acquired(Shard(notice.hold));
              hold.is_announced = true;
            }
          })),
      is_mine_(options.shards),
      slots_(options.shards),
      pause_(shared_->loop.strand),
      copies_timer_(shared_->loop.strand),
      offered_(options.shards) {}

Shard ShardSlots::Find(uint32_t number) const {
  if (shared_->process.IsInherited()) return {};
  std::shared_ptr<ShardHold> hold;
  if (const MutexLock lock(&mutex_); number < offered_.size()) hold = offered_[number];
  if (hold == nullptr || !hold->is_announced || !hold->lock.held()) return {};
  hold->is_used = true;
  return Shard(std::move(hold));
}

void ShardSlots::SetShare(std::shared_ptr<const DistributedLock> membership,
                          std::vector<bool> is_mine) {
  membership_ = std::move(membership);
  is_mine_ = std::move(is_mine);
  UpdateAll();
}

void ShardSlots::GiveUpAll() {
  pause_.cancel();
  SetShare(nullptr, std::vector<bool>(slots_.size()));
}

void ShardSlots::UpdateAll() {
  for (uint32_t number = 0; number < slots_.size(); ++number) Update(number);
}

void ShardSlots::Update(uint32_t number) {
  Slot& slot = slots_[number];
  const bool is_mine = is_mine_[number];
  if (slot.state == State::kIdle) {
    if (is_mine && !is_paused_ && membership_->held()) StartRequest(number);
  } else if (slot.state == State::kRequested) {
    if (is_mine || std::exchange(slot.request->cancellation.requested, true)) return;
    if (const auto session = slot.request->session.lock())
      session->Cancel(slot.request->cancellation);
  } else if (slot.state == State::kOffered) {
    const DistributedLock& lock = offered_[number]->lock;
    if (!lock.held() || membership_ == nullptr || (!is_mine && lock.is_wanted())) Withdraw(number);
  }
}

void ShardSlots::StartRequest(uint32_t number) {
  const std::shared_ptr<SessionCore>& session = StateOf(*membership_)->session->core();
  const auto request = std::make_shared<Request>(Request{{}, session});
  slots_[number] = {State::kRequested, request};
  ++busy_;
  LockRequest wanted = LockRequest::For(ShardName(prefix_, number), {.wants_notice = true});
  wanted.value = address_;
  auto done = [weak = weak_from_this(), number](AcquireResult result) {
    if (const auto self = weak.lock()) self->OnResult(number, std::move(result));
  };
  session->Acquire(
      {.done = std::move(done),
       .hold = std::make_shared<HoldState>(client::MakeAcquireSpec(std::move(wanted)))},
      {request, &request->cancellation});
}

void ShardSlots::OnResult(uint32_t number, AcquireResult result) {
  const bool is_cancelled = std::exchange(slots_[number].request, nullptr)->cancellation.requested;
  if (!is_cancelled && result.granted()) return Offer(number, std::move(result.lock));
  ReleaseUnused(std::move(result.lock));
  if (!is_cancelled) PauseRequests(result.status == AcquireStatus::kLimit ? result.message : "");
  BecomeIdle(number);
  if (result.status == AcquireStatus::kDenied || result.status == AcquireStatus::kInvalid)
    listener_.on_final_error(result.ToStatus());
}

void ShardSlots::PauseRequests(const std::string& why) {
  if (!why.empty() && std::exchange(last_warning_, why) != why) {
    shared_->loop.warnings->WarnUnlessQuiet(absl::StrCat(
        "cannot take all shards of ", QuoteForLog(prefix_), ": ", why, "; trying again"));
  }
  if (std::exchange(is_paused_, true)) return;
  pause_.expires_after(kRetryPause);
  pause_.async_wait([weak = weak_from_this()](const boost::system::error_code& /*error*/) {
    const std::shared_ptr<ShardSlots> self = weak.lock();
    if (self == nullptr) return;
    self->is_paused_ = false;
    self->UpdateAll();
  });
}

void ShardSlots::Offer(uint32_t number, DistributedLock lock) {
  const auto hold = std::make_shared<ShardHold>();
  hold->number = number;
  hold->membership = membership_;
  hold->lock = std::move(lock);
  hold->on_dropped = Later(&ShardSlots::BecomeIdle, number);
  hold->is_announced = !has_callbacks_;
  slots_[number].state = State::kOffered;
  {
    const MutexLock guard(&mutex_);
    offered_[number] = hold;
  }
  HoldTrigger::Add(hold->lock, Later(&ShardSlots::Update, number));
  if (has_callbacks_) callbacks_->Post({hold, /*is_acquired=*/true});
}

void ShardSlots::Withdraw(uint32_t number) {
  slots_[number] = {State::kDraining, nullptr, BootClock::now() + kLongWait};
  if (!awaits_copies_) WarnOfKeptCopies();
  std::shared_ptr<ShardHold> hold;
  {
    const MutexLock guard(&mutex_);
    hold.swap(offered_[number]);
  }
  hold->is_withdrawn = true;
  if (has_callbacks_) callbacks_->Post({std::move(hold), /*is_acquired=*/false});
}

// Warns of those that are due, and waits for the next.
void ShardSlots::WarnOfKeptCopies() {
  const BootClock::time_point now = BootClock::now();
  BootClock::time_point next = BootClock::time_point::max();
  std::vector<uint32_t> kept;
  for (uint32_t number = 0; number < slots_.size(); ++number) {
    BootClock::time_point& warn_at = slots_[number].warn_at;
    if (warn_at <= now) {
      kept.push_back(number);
      warn_at = BootClock::time_point::max();
    }
    next = std::min(next, warn_at);
  }
  if (!kept.empty()) {
    shared_->loop.warnings->WarnUnlessQuiet(absl::StrCat(
        QuoteForLog(ShardName(prefix_, kept.front())),
        kept.size() > 1 ? absl::StrCat(" and ", kept.size() - 1, " more") : "",
        ": a copy of the Shard still exists 10 s after it was given up; destroy it, or "
        "the shard cannot move"));
  }
  awaits_copies_ = next != BootClock::time_point::max();
  if (!awaits_copies_) return;
  copies_timer_.expires_at(std::max(next, now + kRetryPause));
  copies_timer_.async_wait([weak = weak_from_this()](const boost::system::error_code& /*error*/) {
    if (const std::shared_ptr<ShardSlots> self = weak.lock()) self->WarnOfKeptCopies();
  });
}

void ShardSlots::BecomeIdle(uint32_t number) {
  slots_[number] = {};
  --busy_;
  Update(number);
  if (!is_idle()) return;
  copies_timer_.cancel();
  listener_.on_idle();
}

std::function<void()> ShardSlots::Later(void (ShardSlots::*step)(uint32_t), uint32_t number) {
  return [weak = weak_from_this(), step, number] {
    if (const std::shared_ptr<ShardSlots> self = weak.lock()) (*self.*step)(number);
  };
}

}  // namespace lockd::internal
