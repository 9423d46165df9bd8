#include "client/calls/watch_core.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "client/net/boot_timer.h"
#include "protocol/base/check.h"
#include "protocol/base/text.h"
#include "protocol/client_messages.h"

namespace lockd::internal {

namespace asio = boost::asio;
using client::NodeReader;
using std::chrono::milliseconds;

// ---- The core

WatchCore::WatchCore(std::shared_ptr<ClientShared> shared, WatchOptions options, bool is_view)
    : shared_(std::move(shared)),
      options_(std::move(options)),
      is_view_(is_view),
      progress_(options_, shared_->options.endpoints.size()),
      cluster_id_(options_.after_index == 0 ? ClusterId() : options_.after_cluster_id) {}

asio::awaitable<absl::StatusOr<LockEvent>> WatchCore::Next(
    milliseconds wait, std::shared_ptr<CallCancellation> cancellation) {
  if (is_busy_)
    co_return absl::FailedPreconditionError("another call of Next on this watch is in progress");
  is_busy_ = true;
  const Clock::time_point until =
      wait == kWaitWithoutLimit ? Clock::time_point::max() : Clock::now() + client::Saturated(wait);
  absl::Status status;
  for (bool has_polled = false; status.ok() && !progress_.has_event();) {
    const auto left = std::max(until - Clock::now(), Clock::duration::zero());
    const bool is_poll = !progress_.needs_state();
    if (is_poll && std::exchange(has_polled, true) && left == Clock::duration::zero()) {
      status = absl::DeadlineExceededError(absl::StrCat(
          "no event occurred within ", FormatDurationMs(client::Saturated(wait).count())));
    } else {
      status = co_await Step(std::chrono::ceil<milliseconds>(left), cancellation);
    }
  }
  is_busy_ = false;
  if (!status.ok()) co_return status;
  LockEvent event = progress_.Take();
  event.cluster_id = cluster_id_;
  co_return event;
}

asio::awaitable<absl::Status> WatchCore::Step(milliseconds wait,
                                              std::shared_ptr<CallCancellation> cancellation) {
  if (!options_.name.empty() && !options_.prefix.empty()) {
    co_return absl::InvalidArgumentError("a watch takes either a name or a prefix, not both");
  }
  if (is_stopped_) co_return absl::CancelledError("the watch has ended");
  if (!std::exchange(has_started_, true)) AddWeak(shared_->watches, shared_from_this());
  absl::Status status;
  if (!progress_.needs_state()) {
    status = co_await Poll(wait, cancellation);
  } else if (progress_.needs_lock_record()) {
    status = co_await ReadLock(Leader(*cancellation));
  } else {
    status = co_await ReadPage(Leader(*cancellation));
  }
  cancellation->Detach();
  if (leader_ != nullptr && !progress_.needs_state()) {
    // For a lone watch, a second place under quota.connections would cost more than its few dials.
    const bool is_worth_keeping = is_view_ || shared_->watches.size() > 1;
    if (status.ok() && is_worth_keeping && shared_->CheckOpen().ok()) leader_->KeepConnection();
    leader_ = nullptr;
  }
  if (absl::IsUnavailable(status)) takes_any_cluster_ = true;
  if (!status.ok()) {
    node_ = leader_ = nullptr;
    line_ = nullptr;
  }
  co_return status;
}

void WatchCore::Stop() {
  is_stopped_ = true;
  for (const Reader& reader : {std::exchange(node_, {}), std::exchange(leader_, {})}) {
    if (reader != nullptr) reader->Cancel();
  }
  line_ = nullptr;
}

// ---- Readers

client::NodeReaderOptions WatchCore::ReaderOptions(bool any_node) {
  client::NodeReaderOptions options =
      ReaderOptionsOf(*shared_, {.stale = any_node, .timeout = options_.timeout});
  options.expects_prompt_reply = !progress_.needs_state();
  if (!takes_any_cluster_) *options.cluster_id = cluster_id_;
  if (!any_node) options.kept = shared_->kept;
  return options;
}

WatchCore::Reader WatchCore::Leader(CallCancellation& cancellation) {
  if (leader_ == nullptr) {
    const client::NodeReaderOptions options = ReaderOptions(/*any_node=*/false);
    leader_ = std::make_shared<NodeReader>(shared_->watch_lines.ToLeader(shared_->loop, options),
                                           options);
  }
  leader_->RenewDeadline();
  cancellation.Attach(leader_);
  return leader_;
}

WatchCore::Reader WatchCore::Node(CallCancellation& cancellation) {
  if (node_ == nullptr) {
    const client::NodeReaderOptions options = ReaderOptions(/*any_node=*/true);
    line_ = shared_->watch_lines.ForEvents(shared_->loop, options, options_.prefix.size());
    node_ = std::make_shared<NodeReader>(line_->line(), options);
  }
  node_->RenewDeadline();
  cancellation.Attach(node_);
  return node_;
}

bool WatchCore::IsSameCluster(const NodeReader& reader) {
  takes_any_cluster_ = false;
  const ClusterId before = std::exchange(cluster_id_, reader.cluster_id());
  if (before.is_zero() || before == cluster_id_) return true;
  progress_.StartOver();
  return false;
}

// ---- Requests

asio::awaitable<absl::Status> WatchCore::ReadLock(Reader leader) {
  const pb::GetLockRequest request = progress_.LockRequest();
  pb::GetLockReply reply;
  const absl::Status status =
      co_await ReadMonotonic(*shared_, *leader, {}, Opcode::kGetLock, request, &reply);
  if (!status.ok() || !IsSameCluster(*leader)) co_return status;
  confirmed_at_ = leader->asked_at();
  progress_.OnLock(reply);
  co_return status;
}

asio::awaitable<absl::Status> WatchCore::ReadPage(Reader leader) {
  const pb::ListLocksRequest request = progress_.PageRequest();
  pb::ListLocksReply reply;
  absl::Status status = co_await leader->Read(Opcode::kListLocks, request, &reply);
  if (!status.ok() || !IsSameCluster(*leader)) co_return status;
  const std::string source = leader->SourceOf(reply.stamp().term());
  if (reply.is_filtered()) {
    // Such a page is no state. The node refuses the poll too, and explains why.
    const pb::WatchRequest poll = progress_.EventsRequest(milliseconds(0));
    pb::WatchReply unused;
    status = co_await leader->Read(Opcode::kWatch, poll, &unused);
    progress_.StartOver();
  } else if (request.cursor() != 0 && source != page_from_) {
    progress_.StartOver();
  } else if (Accept(*shared_, *leader, {}, reply.stamp())) {
    page_from_ = source;
    confirmed_at_ = leader->asked_at();
    progress_.OnPage(reply);
  } else {
    leader->Reject();
  }
  co_return status;
}

asio::awaitable<absl::Status> WatchCore::Poll(milliseconds wait,
                                              std::shared_ptr<CallCancellation> cancellation) {
  const Reader node = Node(*cancellation);
  const milliseconds interval = is_view_ ? kAgeInterval : kConfirmInterval;
  if (confirm_at_ == Clock::time_point()) confirm_at_ = line_->NextTick(interval);
  wait = std::min(wait, std::chrono::ceil<milliseconds>(confirm_at_ - Clock::now()));
  if (!progress_.has_reached_committed()) wait = std::min(wait, client::WatchLine::kCheckInterval);
  // A position in the log of another cluster could wait for ever.
  if (takes_any_cluster_ || wait.count() < 0) wait = milliseconds(0);
  line_->OnPoll(Clock::now() + wait);
  pb::WatchReply reply;
  absl::Status status = co_await node->Poll(progress_.EventsRequest(wait), &reply);
  if (!status.ok() || is_stopped_ || !IsSameCluster(*node)) co_return status;
  if (!progress_.OnEvents(reply)) node->Reject();
  if (progress_.is_consistent() && progress_.has_reached_committed()) current_at_ = confirmed_at_;
  const bool is_quiet = reply.events().empty() && !reply.is_gone();
  const bool needs_new_time = is_view_ && current_at_ == confirmed_at_;
  if ((!is_quiet && !needs_new_time) || Clock::now() < confirm_at_) co_return status;
  status = co_await Confirm(Leader(*cancellation));
  co_return status;
}

asio::awaitable<absl::Status> WatchCore::Confirm(Reader leader) {
  const absl::StatusOr<uint64_t> committed = co_await ReadCommittedIndex(*shared_, *leader);
  if (!committed.ok()) co_return committed.status();
  confirm_at_ = {};
  confirmed_at_ = leader->asked_at();
  progress_.OnCommitted(*committed);
  if (progress_.is_consistent() && progress_.has_reached_committed()) current_at_ = confirmed_at_;
  co_return absl::OkStatus();
}

// ---- Handles

WatchOwner::WatchOwner(std::shared_ptr<ClientShared> shared, WatchOptions options)
    : context_(shared->loop.MakeCompletionContext()),
      shared_(std::move(shared)),
      core_(std::make_shared<WatchCore>(shared_, std::move(options))) {}

WatchOwner::~WatchOwner() {
  if (IsInherited()) {
    client::NeverDestroy(core_);
    client::NeverDestroy(shared_);
    client::NeverDestroy(context_.io);
    return;
  }
  asio::post(shared_->loop.strand, [core = core_] { core->Stop(); });
}

const CompletionContext& ContextOf(const WatchOwner& watch) {
  return watch.context();
}

namespace {

struct NextEventCall : ClusterCall {
  static Async<LockEvent> Run(CallContext& call, std::shared_ptr<WatchCore> core,
                              milliseconds wait) {
    absl::StatusOr<LockEvent> event = co_await core->Next(wait, call.cancellation());
    co_return event;
  }
};

}  // namespace

void NextEvent(const std::shared_ptr<WatchOwner>& watch, milliseconds wait,
               asio::cancellation_slot slot, Completion<absl::StatusOr<LockEvent>> done) {
  if (watch->IsInherited()) {
    done(absl::UnavailableError("the watch belongs to the process that this one was forked from"));
    return;
  }
  using Starter = CallStarter<NextEventCall, absl::StatusOr<LockEvent>, std::shared_ptr<WatchCore>,
                              milliseconds>;
  Starter::Start(watch->shared(), watch->core(), wait, slot, std::move(done));
}

}  // namespace lockd::internal

namespace lockd {

Watch Client::Watch(WatchOptions options) const {
  return lockd::Watch(std::make_shared<internal::WatchOwner>(shared(), std::move(options)));
}

const std::shared_ptr<internal::WatchOwner>& Watch::owner() const {
  LOCKD_CHECK(owner_ != nullptr, "a call on a watch that is empty or was moved from");
  return owner_;
}

}  // namespace lockd
