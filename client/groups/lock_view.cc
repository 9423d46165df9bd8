#include <lockd/lock_view.h>

#include <utility>

#include "client/driver/until_cancelled.h"
#include "client/groups/handles.h"
#include "client/groups/view_core.h"
#include "client/net/callback_queue.h"

namespace lockd {

using client::HolderTable;
using internal::Internals;

LockView::LockView(Client& client, LockViewOptions options)
    : context_(Internals::SharedOf(client)->loop.MakeCompletionContext()) {
  if (options.on_change) {
    callbacks_ = std::make_shared<internal::CallbackQueue<HolderChange>>(
        context_, std::move(options.on_change));
  }
  const auto report = [callbacks = callbacks_](absl::StatusOr<std::vector<HolderChange>> changes) {
    if (callbacks == nullptr || !changes.ok()) return;
    for (HolderChange& change : *changes) callbacks->Post(std::move(change));
  };
  core_ = std::make_shared<internal::ViewCore>(
      Internals::SharedOf(client), WatchOptions{.prefix = std::move(options.prefix)}, report);
  if (core_->shared()->process.IsInherited()) return;
  core_->shared()->loop.Post([core = core_] { core->Start(); });
}

LockView::~LockView() {
  if (callbacks_ != nullptr) callbacks_->End();
  internal::StopOnLoop(context_, std::move(core_));
}

void internal::AwaitLoaded(const std::shared_ptr<ViewCore>& view,
                           boost::asio::cancellation_slot slot, Completion<absl::Status> done) {
  if (view->shared()->process.IsInherited()) return done(absl::UnavailableError(kClientEnded));
  const client::Loop& loop = view->shared()->loop;
  done =
      UntilCancelled(slot, loop, absl::CancelledError("the call was cancelled"), std::move(done));
  loop.Post([view, done = std::move(done)]() mutable { view->AwaitLoaded(std::move(done)); });
}

absl::Status LockView::WaitUntilLoaded(const std::stop_token& stop) const {
  return internal::BlockFor(&internal::AwaitLoaded, core_, stop);
}

std::optional<LockHolder> LockView::Holder(NameRef name) const {
  std::vector<LockHolder> oldest =
      core_->WithTable([&](const HolderTable& table) { return table.Holders(name.text, 1); });
  if (oldest.empty()) return std::nullopt;
  return std::move(oldest.front());
}

std::vector<LockHolder> LockView::Holders(NameRef name) const {
  return core_->WithTable([&](const HolderTable& table) { return table.Holders(name.text); });
}

std::map<std::string, std::vector<LockHolder>> LockView::All() const {
  return core_->WithTable([](const HolderTable& table) { return table.All(); });
}

std::chrono::milliseconds LockView::age() const {
  return core_->age();
}

}  // namespace lockd
