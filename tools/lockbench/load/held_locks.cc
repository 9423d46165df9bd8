#include "tools/lockbench/load/held_locks.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace lockd::lockbench {

HeldLocks::HeldLocks(Opener& opener, uint64_t count, std::string prefix)
    : opener_(opener), count_(count), prefix_(std::move(prefix)) {
  locks_.reserve(count);
}

void HeldLocks::Acquire(absl::AnyInvocable<void(absl::Status)> done) {
  acquired_ = std::move(done);
  if (count_ == 0) {
    Finish(absl::OkStatus());
    return;
  }
  OpenNext();
}

void HeldLocks::Finish(const absl::Status& status) {
  if (acquired_) std::exchange(acquired_, nullptr)(status);
}

void HeldLocks::OpenNext() {
  opener_.Open([this](absl::StatusOr<Session> session) {
    if (!acquired_) return;
    if (!session.ok()) {
      Finish(session.status());
      return;
    }
    sessions_.push_back(*std::move(session));
    AcquireMore();
  });
}

// One session after another; each asks for many at once.
void HeldLocks::AcquireMore() {
  const uint64_t end = std::min(count_, sessions_.size() * kLocksPerSession);
  while (asked_ < end && asked_ - locks_.size() < kInFlightMax) {
    sessions_.back().Acquire(absl::StrCat(prefix_, asked_++), AcquireOptions{},
                             [this](AcquireResult result) { OnAcquired(std::move(result)); });
  }
}

void HeldLocks::OnAcquired(AcquireResult result) {
  if (!acquired_) return;  // failed before
  if (!result.granted()) {
    Finish(result.ToStatus());
    return;
  }
  locks_.push_back(std::move(result.lock));
  if (locks_.size() == count_) {
    Finish(absl::OkStatus());
  } else if (locks_.size() == sessions_.size() * kLocksPerSession) {
    OpenNext();
  } else {
    AcquireMore();
  }
}

void HeldLocks::CountLosses(Meter::Time now, Meter& meter) const {
  for (uint64_t first = 0; first < locks_.size(); first += kLocksPerSession) {
    const absl::Status status = locks_[first].ToStatus();
    if (!status.ok()) meter.Lost(now, status, std::min(kLocksPerSession, locks_.size() - first));
  }
}

void HeldLocks::Close(absl::AnyInvocable<void()> done) {
  acquired_ = nullptr;
  CloseAll(sessions_, std::move(done));
}

}  // namespace lockd::lockbench
