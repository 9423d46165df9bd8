#include "server/node/clients/requests/group_commit.h"

#include <algorithm>
#include <utility>

#include "server/state/command.h"

namespace lockd::node {
namespace {

constexpr size_t kWaitersExpectedMax = 2'048;  // of one entry
constexpr size_t kKeptBytesMax = 1024 * 1024;  // an overload does not pin its memory

}  // namespace

bool GroupCommit::Admits(Admission admission, size_t bytes, size_t uncommitted_bytes) const {
  if (admission == Admission::kAlways) return true;
  const size_t factor = admission == Admission::kNewWork ? 1 : 2;
  return pending_bytes_ + bytes <= factor * pending_bytes_max_ &&
         uncommitted_bytes + pending_bytes_ + bytes <= factor * uncommitted_bytes_max_;
}

void GroupCommit::Add(const state::Command& command, size_t bytes, Waiter waiter,
                      size_t clean_up_bytes) {
  const auto* const acquire = empty() ? std::get_if<state::Acquire>(&command) : nullptr;
  has_lone_waiting_acquire_ =
      acquire != nullptr && acquire->wait_ms != 0 && acquire->spec.mode == LockMode::kExclusive;
  if (has_lone_waiting_acquire_) lone_name_ = acquire->name;
  const size_t before = envelopes_.size();
  state::AppendEnvelope(&envelopes_, command);
  pending_.push_back({bytes, clean_up_bytes, envelopes_.size() - before, std::move(waiter)});
  pending_bytes_ += bytes;
}

void GroupCommit::OnTime(LocalTime now) {
  for (auto pending = pending_.rbegin(); pending != pending_.rend(); ++pending) {
    auto* const request = std::get_if<RequestRef>(&pending->waiter);
    if (request == nullptr) continue;  // a few, of the node itself
    if (request->since != LocalTime{}) return;
    request->since = now;
  }
}

GroupCommit::Draft GroupCommit::Take(KeepAliveCollector& keep_alives, WallTime wall_time) {
  Draft draft;
  draft.waiters.reserve(1 + std::min(pending_.size() - first_, kWaitersExpectedMax));
  state::BatchBuilder builder(std::min(envelopes_.size() - first_byte_, batch_bytes_max_));
  size_t used_bytes = 0;
  if (!keep_alives.empty() && !is_owed_to_commands_) {
    KeepAliveCollector::Taken taken = keep_alives.Take(batch_bytes_max_);
    used_bytes = taken.reply_bytes;
    builder.Add(std::move(taken.command));
    draft.waiters.emplace_back(std::move(taken.waiters));
  }
  used_bytes += builder.bytes();
  size_t envelope_bytes = 0;
  uint32_t count = 0;
  for (; !empty(); ++first_, ++count) {
    Pending& next = pending_[first_];
    const size_t more = next.bytes + next.clean_up_bytes;
    if (!draft.waiters.empty() && used_bytes + more > batch_bytes_max_) break;
    used_bytes += next.envelope_bytes + next.clean_up_bytes;
    envelope_bytes += next.envelope_bytes;
    draft.waiters.push_back(std::move(next.waiter));
    pending_bytes_ -= next.bytes;
  }
  is_owed_to_commands_ = count == 0 && !empty();
  builder.AddEnvelopes(absl::string_view(envelopes_).substr(first_byte_, envelope_bytes), count);
  first_byte_ += envelope_bytes;
  ForgetTaken();
  draft.payload = builder.Take(wall_time);
  return draft;
}

std::vector<Waiter> GroupCommit::TakeAllWaiters() {
  std::vector<Waiter> waiters;
  waiters.reserve(pending_.size() - first_);
  for (; !empty(); ++first_) waiters.push_back(std::move(pending_[first_].waiter));
  is_owed_to_commands_ = false;
  first_byte_ = envelopes_.size();
  pending_bytes_ = 0;
  ForgetTaken();
  return waiters;
}

// Only when it is more than what is left, so that a backlog is not moved for each entry.
void GroupCommit::ForgetTaken() {
  if (2 * first_byte_ < envelopes_.size()) return;
  pending_.erase(pending_.begin(), pending_.begin() + static_cast<ptrdiff_t>(first_));
  envelopes_.erase(0, first_byte_);
  first_ = 0;
  first_byte_ = 0;
  if (empty() && envelopes_.capacity() > kKeptBytesMax) {
    pending_.shrink_to_fit();
    envelopes_.shrink_to_fit();
  }
}

}  // namespace lockd::node
