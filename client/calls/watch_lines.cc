#include "client/calls/watch_lines.h"

#include <algorithm>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/co_spawn.hpp>
#include <exception>
#include <utility>

#include "absl/status/status.h"
#include "client/driver/session_registry.h"
#include "protocol/client_messages.h"
#include "protocol/limits.h"

namespace lockd::client {
namespace {

// A cancelled poll stays at the node until its wait is over, so a line uses only half of the limit.
constexpr long kUsersMax = kWatchesPerConnectionMax / 2;

// A watch that accepts any cluster must not wait for one that may have been replaced.
bool HasRoom(long users, const NodeLine& line, ClusterId wanted) {
  return users <= kUsersMax &&
         (line.cluster_id() == wanted || (wanted.is_zero() && line.is_connected()));
}

// A node without a leader receives no new events.
boost::asio::awaitable<void> LeaveIfCutOff(std::shared_ptr<NodeReader> node) {
  node->RenewDeadline();
  const pb::StatusRequest request;
  pb::StatusReply reply;
  const absl::Status status = co_await node->Read(Opcode::kStatus, request, &reply);
  if (status.ok() && reply.leader_id() == 0) node->Reject();
}

}  // namespace

WatchLine::WatchLine(const Loop& loop, const NodeLineOptions& options)
    : line_(std::make_shared<NodeLine>(loop, options)),
      checker_(std::make_shared<NodeReader>(line_, ReplyTimes{.expects_prompt_reply = true})),
      timer_(loop.strand) {}

WatchLine::~WatchLine() {
  checker_->Cancel();
}

void WatchLine::OnPoll(BootClock::time_point ends_at) {
  polled_until_ = std::max(polled_until_, ends_at);
  if (!std::exchange(is_checking_, true)) AwaitCheck();
}

void WatchLine::AwaitCheck() {
  timer_.expires_after(kCheckInterval);
  timer_.async_wait([weak = weak_from_this()](const boost::system::error_code& /*error*/) {
    if (const std::shared_ptr<WatchLine> self = weak.lock()) self->Check();
  });
}

void WatchLine::Check() {
  boost::asio::co_spawn(line_->loop().strand, LeaveIfCutOff(checker_),
                        [weak = weak_from_this()](const std::exception_ptr& /*none*/) {
                          const std::shared_ptr<WatchLine> self = weak.lock();
                          if (self == nullptr) return;
                          self->is_checking_ = BootClock::now() < self->polled_until_;
                          if (self->is_checking_) self->AwaitCheck();
                        });
}

BootClock::time_point WatchLine::NextTick(std::chrono::milliseconds interval) const {
  return created_at_ + ((BootClock::now() - created_at_) / interval + 1) * interval;
}

std::shared_ptr<WatchLine> WatchLines::ForEvents(const Loop& loop, const NodeLineOptions& options,
                                                 size_t prefix_length) {
  const auto has_room = [&](const std::weak_ptr<WatchLine>& weak) {
    const std::shared_ptr<WatchLine> each = weak.lock();
    return each != nullptr && HasRoom(each.use_count(), *each->line_, *options.cluster_id) &&
           (each->prefix_lengths_.size() < kWatchPrefixLengthsPerConnectionMax ||
            each->prefix_lengths_.contains(prefix_length));
  };
  const auto found = std::ranges::find_if(for_events_, has_room);
  const bool is_new = found == for_events_.end();
  auto line = is_new ? std::make_shared<WatchLine>(loop, options) : found->lock();
  if (is_new) internal::AddWeak(for_events_, line);
  line->prefix_lengths_.insert(prefix_length);
  return line;
}

std::shared_ptr<NodeLine> WatchLines::ToLeader(const Loop& loop, const NodeLineOptions& options) {
  for (const std::weak_ptr<NodeLine>& weak : to_leader_) {
    std::shared_ptr<NodeLine> each = weak.lock();
    if (each != nullptr && HasRoom(each.use_count(), *each, *options.cluster_id)) return each;
  }
  auto line = std::make_shared<NodeLine>(loop, options);
  internal::AddWeak(to_leader_, line);
  return line;
}

}  // namespace lockd::client
