#include "tools/lockbench/load/idle_load.h"

#include <algorithm>
#include <utility>

#include "tools/lockbench/load/key_chooser.h"

namespace lockd::lockbench {

IdleLoad::IdleLoad(boost::asio::io_context& context, Opener& opener, uint64_t count, Meter& meter,
                   std::string prefix)
    : opener_(opener), count_(count), meter_(meter), prefix_(std::move(prefix)), timer_(context) {}

void IdleLoad::Open(absl::AnyInvocable<void(absl::Status)> done) {
  opened_ = std::move(done);
  timer_.expires_at(Clock::now());
  OpenFrom(0);
}

void IdleLoad::OpenFrom(uint64_t key) {
  opener_.Open([this, key](absl::StatusOr<Session> session) {
    if (!opened_) return;
    if (!session.ok()) return Finish(session.status());
    sessions_.push_back(*std::move(session));
    sessions_.back().Acquire(LockName(prefix_, key), AcquireOptions{},
                             [this](AcquireResult result) { Acquired(std::move(result)); });
  });
  if (key + 1 == count_) return;
  const Clock::duration period = opener_.options().ttl.value_or(kDefaultTtl) / 3;
  timer_.expires_at(timer_.expiry() + period / static_cast<int64_t>(count_));
  timer_.async_wait([this, key](const boost::system::error_code& error) {
    if (!error) OpenFrom(key + 1);
  });
}

void IdleLoad::Acquired(AcquireResult result) {
  if (!result.granted()) return Finish(result.ToStatus());
  result.lock.WaitForLoss([this](const absl::Status& why) {
    if (!why.ok()) counted_losses_ += meter_.Lost(Clock::now(), why);
  });
  locks_.push_back(std::move(result.lock));
  if (locks_.size() == count_) Finish(absl::OkStatus());
}

void IdleLoad::Finish(const absl::Status& status) {
  if (opened_) std::exchange(opened_, nullptr)(status);
}

// A lock that was lost before the measurement has left it with fewer holders.
void IdleLoad::CountOpenWork(Clock::time_point now, Measurement* /*measurement*/) {
  const auto lost = static_cast<size_t>(std::ranges::count(locks_, false, &DistributedLock::held));
  meter_.Lost(now, absl::AbortedError("its session ended early"), lost - counted_losses_);
}

void IdleLoad::Stop(absl::AnyInvocable<void()> done) {
  opened_ = nullptr;
  timer_.cancel();
  CloseAll(sessions_, std::move(done));
}

}  // namespace lockd::lockbench
