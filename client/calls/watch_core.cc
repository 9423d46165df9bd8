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

WatchCore::WatchCore(std::shared_ptr<ClientShared> shared, WatchOptions options)
    : shared_(std::move(shared)),
      options_(std::move(options)),
      progress_(options_, shared_->options.endpoints.size()),
      confirmed_at_(Clock::now()),
      progress_at_(confirmed_at_) {}

asio::awaitable<absl::StatusOr<LockEvent>> WatchCore::Next(
    milliseconds wait, std::shared_ptr<CallCancellation> cancellation) {
  if (!options_.name.empty() && !options_.prefix.empty()) {
    co_return absl::InvalidArgumentError("a watch takes either a name or a prefix, not both");
  }
  if (is_busy_)
    co_return absl::FailedPreconditionError("another call of Next on this watch is in progress");
  if (!std::exchange(has_started_, true)) AddWeak(shared_->watches, shared_from_this());
  is_busy_ = true;
  absl::Status status = co_await Learn(wait, cancellation);
  is_busy_ = false;
  cancellation->Detach();
  if (status.ok()) {
    LockEvent event = progress_.Take();
    event.cluster_id = *cluster_id_;
    co_return event;
  }
  const NodeReader* const failed = leader_ != nullptr ? leader_.get() : node_.get();
  if (absl::IsUnavailable(status) && failed != nullptr && failed->has_met_other_cluster()) {
    status = absl::UnavailableError(absl::StrCat(
        status.message(), " (a watch stays with its cluster, so start a new one after a restore)"));
  }
  // If only the wait has ended, the connections are intact and are kept.
  if (!absl::IsDeadlineExceeded(status)) node_ = leader_ = nullptr;
  co_return status;
}

asio::awaitable<absl::Status> WatchCore::Learn(milliseconds wait,
                                               std::shared_ptr<CallCancellation> cancellation) {
  const Clock::time_point until =
      wait == kWaitWithoutLimit ? Clock::time_point::max() : Clock::now() + client::Saturated(wait);
  bool has_asked = false;
  while (!progress_.has_event()) {
    if (is_stopped_) co_return absl::CancelledError("the watch has ended");
    absl::Status status;
    if (progress_.needs_state()) {
      status = co_await ReadState(cancellation);
    } else {
      const auto left = std::max(until - Clock::now(), Clock::duration::zero());
      if (has_asked && left == Clock::duration::zero()) {
        co_return absl::DeadlineExceededError(absl::StrCat(
            "no event occurred within ", FormatDurationMs(client::Saturated(wait).count())));
      }
      has_asked = true;
      status =
          co_await Poll(std::min(std::chrono::ceil<milliseconds>(left), kPollWait), cancellation);
    }
    if (!status.ok()) co_return status;
  }
  co_return absl::OkStatus();
}

std::shared_ptr<NodeReader> WatchCore::Ready(std::shared_ptr<NodeReader>* reader, bool any_node,
                                             CallCancellation& cancellation) {
  if (*reader == nullptr) {
    const ReadOptions options{.stale = any_node, .timeout = options_.timeout};
    client::NodeReaderOptions of_reader = ReaderOptionsOf(*shared_, options);
    of_reader.expects_prompt_reply = !progress_.needs_state();
    *reader = MakeReader(shared_->loop, std::move(of_reader), cluster_id_);
  }
  (*reader)->RenewDeadline();
  cancellation.Attach(*reader);
  return *reader;
}

// ---- Requests

asio::awaitable<absl::Status> WatchCore::ReadState(std::shared_ptr<CallCancellation> cancellation) {
  const std::shared_ptr<NodeReader> leader = Ready(&leader_, false, *cancellation);
  absl::Status status;
  if (progress_.needs_lock_record()) {
    const pb::GetLockRequest request = progress_.LockRequest();
    pb::GetLockReply reply;
    status = co_await leader->Read(Opcode::kGetLock, request, &reply);
    const bool is_accepted = status.ok() && Accept(*shared_, *leader, {}, reply.stamp());
    if (is_accepted) progress_.OnLock(reply);
    if (!is_accepted) leader->Reject();
  } else {
    status = co_await ReadPage(leader);
  }
  if (!progress_.needs_state()) leader_ = nullptr;
  co_return status;
}

asio::awaitable<absl::Status> WatchCore::ReadPage(std::shared_ptr<NodeReader> leader) {
  const pb::ListLocksRequest request = progress_.PageRequest();
  pb::ListLocksReply reply;
  const absl::Status status = co_await leader->Read(Opcode::kListLocks, request, &reply);
  if (!status.ok()) co_return status;
  const std::string source = leader->SourceOf(reply.stamp().term());
  const bool is_same_node = request.cursor() == 0 || source == page_from_;
  if (is_same_node && Accept(*shared_, *leader, {}, reply.stamp())) {
    page_from_ = source;
    progress_.OnPage(reply);
  } else {
    leader->Reject();
    progress_.StartOver();
  }
  co_return absl::OkStatus();
}

asio::awaitable<absl::Status> WatchCore::Poll(milliseconds wait,
                                              std::shared_ptr<CallCancellation> cancellation) {
  const std::shared_ptr<NodeReader> node = Ready(&node_, true, *cancellation);
  node->set_news_wait(wait);
  const pb::WatchRequest request = progress_.EventsRequest(wait);
  pb::WatchReply reply;
  const absl::Status status = co_await node->Read(Opcode::kWatch, request, &reply);
  if (!status.ok()) co_return status;
  if (!progress_.CheckCluster(*cluster_id_)) co_return absl::OkStatus();
  const bool is_current = progress_.OnEvents(reply);
  if (!is_current) node->Reject();
  const uint64_t applied_index = reply.stamp().applied_index();
  if (std::exchange(applied_index_, applied_index) != applied_index) progress_at_ = Clock::now();
  const bool is_quiet = reply.events().empty() && !reply.is_gone();
  if (!is_quiet) co_return absl::OkStatus();
  // The limit is half of kPollWait, so that CheckNode follows every full-length poll during which
  // the node applied no entry.
  const bool has_stalled = Clock::now() - progress_at_ >= kPollWait / 2;
  if (is_current && has_stalled) {
    const absl::Status checked = co_await CheckNode(node);
    if (!checked.ok()) co_return checked;
  }
  if (Clock::now() - confirmed_at_ < kConfirmInterval) co_return absl::OkStatus();
  const absl::Status confirmed = co_await Confirm(cancellation);
  co_return confirmed;
}

asio::awaitable<absl::Status> WatchCore::CheckNode(std::shared_ptr<NodeReader> node) {
  node->set_news_wait(milliseconds(0));
  node->RenewDeadline();
  const pb::StatusRequest request;
  pb::StatusReply reply;
  const absl::Status status = co_await node->Read(Opcode::kStatus, request, &reply);
  progress_at_ = Clock::now();
  if (status.ok() && reply.leader_id() == 0) node->Reject();
  co_return status;
}

asio::awaitable<absl::Status> WatchCore::Confirm(std::shared_ptr<CallCancellation> cancellation) {
  const std::shared_ptr<NodeReader> leader = Ready(&leader_, false, *cancellation);
  const absl::StatusOr<uint64_t> committed = co_await ReadCommittedIndex(*shared_, *leader);
  if (!committed.ok()) co_return committed.status();
  leader_ = nullptr;
  confirmed_at_ = Clock::now();
  progress_.OnCommitted(*committed);
  co_return absl::OkStatus();
}

void WatchCore::Stop() {
  is_stopped_ = true;
  for (const std::shared_ptr<NodeReader>& reader : {node_, leader_}) {
    if (reader != nullptr) reader->Cancel();
  }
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
