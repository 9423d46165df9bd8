#include "client/groups/view_core.h"

#include <boost/asio/awaitable.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/calls/call.h"
#include "protocol/base/text.h"

namespace lockd::internal {
namespace {

using std::chrono::milliseconds;

// A poll without events does not end when its node reaches the last page of the state.
constexpr milliseconds kLoadingWait{20};

struct StepCall : ClusterCall {
  static boost::asio::awaitable<absl::Status> Run(CallContext& call,
                                                  std::shared_ptr<WatchCore> watch,
                                                  milliseconds wait) {
    absl::Status status = co_await watch->Step(wait, call.cancellation());
    co_return status;
  }
};

}  // namespace

ViewCore::ViewCore(std::shared_ptr<ClientShared> shared, const WatchOptions& options,
                   Listener listener)
    : shared_(std::move(shared)),
      subject_(options.name + options.prefix),
      watch_(std::make_shared<WatchCore>(shared_, options, /*is_view=*/true)),
      listener_(std::move(listener)),
      pause_(shared_->loop.strand) {}

void ViewCore::Stop() {
  end_.Update(absl::CancelledError("the view has ended"));
  watch_->Stop();
  pause_.cancel();
  Complete(end_);
}

void ViewCore::AwaitLoaded(Completion<absl::Status> done) {
  waiting_.push_back(std::move(done));
  if (is_loaded_ || !end_.ok()) Complete(is_loaded_ ? absl::OkStatus() : end_);
}

void ViewCore::Complete(const absl::Status& status) {
  for (Completion<absl::Status>& done : std::exchange(waiting_, {})) done(status);
}

void ViewCore::Step() {
  if (!end_.ok()) return;
  const milliseconds wait = loading_.has_value() ? kLoadingWait : WatchCore::kConfirmInterval;
  CallStarter<StepCall, absl::Status, std::shared_ptr<WatchCore>, milliseconds>::Start(
      shared_, watch_, wait, {}, [weak = weak_from_this()](const absl::Status& status) {
        if (const std::shared_ptr<ViewCore> self = weak.lock()) self->OnStep(status);
      });
}

void ViewCore::OnStep(const absl::Status& status) {
  if (!end_.ok()) return;
  std::vector<HolderChange> changes = TakeEvents();
  if (!changes.empty()) listener_(std::move(changes));
  if (!status.ok()) return OnError(status);
  if (watch_->progress().is_consistent()) {
    is_loaded_ = true;
    has_warned_ = false;
    Complete(status);
  }
  Step();
}

void ViewCore::OnError(const absl::Status& error) {
  end_.Update(shared_->CheckOpen());
  if (!end_.ok()) return Stop();
  if (waiting_.empty() && !std::exchange(has_warned_, true)) {
    shared_->loop.warnings->WarnUnlessQuiet(absl::StrCat(
        "cannot update the view of ", QuoteForLog(subject_), ": ", EscapeName(error.message())));
  }
  Complete(error);
  pause_.expires_after(kRetryPause);
  pause_.async_wait([weak = weak_from_this()](const boost::system::error_code& /*error*/) {
    if (const std::shared_ptr<ViewCore> self = weak.lock()) self->Step();
  });
  listener_(error);
}

std::vector<HolderChange> ViewCore::TakeEvents() {
  client::WatchProgress& progress = watch_->progress();
  std::vector<HolderChange> changes;
  bool is_exact = true;
  while (progress.has_event()) {
    LockEvent event = progress.Take();
    if (event.starts_over) {
      loading_.emplace();
      entry_.clear();
    }
    if (loading_.has_value()) {
      std::vector<HolderChange> unused;
      is_exact = is_exact && loading_->Apply(event, &unused);
    } else if (entry_.emplace_back(std::move(event)).ends_entry) {
      const MutexLock lock(&mutex_);
      for (const LockEvent& each : std::exchange(entry_, {}))
        is_exact = is_exact && table_.Apply(each, &changes);
    }
  }
  if (!is_exact) progress.StartOver();
  if (!progress.is_consistent()) return changes;
  std::optional<client::HolderTable> loaded = std::exchange(loading_, std::nullopt);
  if (loaded.has_value()) changes = loaded->ChangesSince(table_);
  const MutexLock lock(&mutex_);
  if (loaded.has_value()) std::swap(table_, *loaded);
  current_at_ = watch_->current_at();
  return changes;
}

milliseconds ViewCore::age() const {
  const MutexLock lock(&mutex_);
  if (!current_at_.has_value()) return milliseconds::max();
  return std::chrono::ceil<milliseconds>(BootClock::now() - *current_at_);
}

}  // namespace lockd::internal
