// Client::Close.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "client/calls/call.h"
#include "client/calls/client_shared.h"
#include "client/calls/watch_core.h"
#include "client/driver/until_cancelled.h"
#include "client/net/boot_timer.h"
#include "protocol/base/text.h"

namespace lockd::internal {
namespace {

template <typename T>
std::vector<std::shared_ptr<T>> Living(const std::vector<std::weak_ptr<T>>& all) {
  std::vector<std::shared_ptr<T>> living;
  for (const std::weak_ptr<T>& weak : all) {
    if (std::shared_ptr<T> each = weak.lock()) living.push_back(std::move(each));
  }
  return living;
}

void CancelCalls(ClientShared& shared) {
  shared.kept->CloseAll();
  for (const auto& call : Living(shared.calls)) call->Request();
  for (const auto& watch : Living(shared.watches)) watch->Stop();
  for (const auto& session : Living(shared.sessions)) {
    session->CancelWaits();
    session->holds().CancelObservers();
  }
}

void WarnOfKeptHold(const ClientShared& shared) {
  std::string kept;
  for (const auto& session : Living(shared.own_sessions)) {
    if (kept.empty() && !session->holds().are_all_dropped()) kept = "a lost hold";
    session->holds().ForEach(
        [&kept](const HoldState& hold) { kept = QuoteForLog(hold.asked.name); });
  }
  if (kept.empty()) return;
  shared.loop.warnings->WarnUnlessQuiet(
      absl::StrCat("Close is still waiting for the release of ", kept,
                   " after 10 s; if the holder waits for Close, that is a deadlock"));
}

void CloseOwnSessions(const std::shared_ptr<ClientShared>& shared, Completion<absl::Status> done) {
  struct Closing {
    size_t sessions;
    Completion<absl::Status> done;
    client::BootTimer long_wait;
    absl::Status status{};
  };
  const auto sessions = Living(shared->own_sessions);
  if (sessions.empty()) return done(absl::OkStatus());
  const auto closing = std::make_shared<Closing>(
      Closing{sessions.size(), std::move(done), client::BootTimer(shared->loop.strand)});
  closing->long_wait.expires_after(kLongWait);
  closing->long_wait.async_wait([shared](const boost::system::error_code& error) {
    if (!error) WarnOfKeptHold(*shared);
  });
  for (const auto& session : sessions) {
    session->CloseWhenUnused([closing](const absl::Status& status) {
      closing->status.Update(status);
      if (--closing->sessions == 0) closing->done(closing->status);
    });
  }
}

}  // namespace

void StartClose(std::shared_ptr<ClientShared> shared, boost::asio::cancellation_slot slot,
                Completion<absl::Status> done) {
  const client::Loop loop = shared->loop;
  if (loop.background != nullptr && loop.background->IsInherited()) return done(absl::OkStatus());
  done = UntilCancelled(
      slot, loop, absl::CancelledError("the call was cancelled; the client is still being closed"),
      std::move(done));
  loop.Post([shared = std::move(shared), done = std::move(done)]() mutable {
    if (shared->closed.request_stop()) CancelCalls(*shared);
    CloseOwnSessions(shared, std::move(done));
  });
}

}  // namespace lockd::internal
