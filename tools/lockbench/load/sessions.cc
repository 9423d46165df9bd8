#include "tools/lockbench/load/sessions.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/calls/client_shared.h"

namespace lockd::lockbench {
namespace {

// The most sessions that are opened concurrently. More would only queue in the server.
constexpr size_t kOpeningMax = 64;

bool IsAlive(const Session& session) {
  const SessionState state = session.state();
  return state == SessionState::kHealthy || state == SessionState::kJeopardy;
}

}  // namespace

void Opener::Open(absl::AnyInvocable<void(absl::StatusOr<Session>)> done) {
  client_.OpenSession(options_, [this, before = opened_,
                                 done = std::move(done)](absl::StatusOr<Session> session) mutable {
    if (session.ok()) {
      ++opened_;
    } else if (absl::IsUnavailable(session.status()) && opened_ > before) {
      return Open(std::move(done));
    } else if (opened_ > 0) {
      session =
          absl::Status(session.status().code(),
                       absl::StrCat("only ", opened_,
                                    " sessions could be opened: ", session.status().message()));
    }
    done(std::move(session));
  });
}

void CloseAll(const std::vector<Session>& sessions, absl::AnyInvocable<void()> done) {
  if (sessions.empty()) return done();
  struct Closing {
    size_t left;
    absl::AnyInvocable<void()> done;
  };
  const auto closing = std::make_shared<Closing>(Closing{sessions.size(), std::move(done)});
  for (const Session& session : sessions) {
    internal::FinishHolds(session);
    session.Close([closing](const absl::Status&) {
      if (--closing->left == 0) closing->done();
    });
  }
}

Sessions::Sessions(boost::asio::io_context& context, Opener& opener, size_t count,
                   absl::AnyInvocable<void(uint32_t)> rested)
    : opener_(opener), rested_(std::move(rested)), connections_(count), rest_timer_(context) {}

void Sessions::Open(absl::AnyInvocable<void(absl::Status)> done) {
  opened_ = std::move(done);
  OpenNext();
}

// The first opens are few, so that one succeeds even on a busy machine.
void Sessions::OpenNext() {
  while (next_to_open_ - open_ < std::min(kOpeningMax, open_ + 1) &&
         next_to_open_ < connections_.size()) {
    Connection& connection = connections_[next_to_open_++];
    opener_.Open([this, &connection](absl::StatusOr<Session> session) {
      if (!opened_) return;  // an earlier open has failed
      if (!session.ok()) {
        std::exchange(opened_, nullptr)(session.status());
        return;
      }
      connection.session = *std::move(session);
      ++open_;
      OpenNext();
      if (open_ == connections_.size()) std::exchange(opened_, nullptr)(absl::OkStatus());
    });
  }
}

void Sessions::Close(absl::AnyInvocable<void()> done) {
  is_closed_ = true;
  rest_timer_.cancel();
  std::vector<Session> sessions;
  sessions.reserve(connections_.size());
  for (const Connection& connection : connections_) {
    if (connection.session) sessions.push_back(connection.session);
  }
  CloseAll(sessions, std::move(done));
}

uint64_t Sessions::CountLost() const {
  const auto has_ended = [](const Connection& connection) { return !IsAlive(connection.session); };
  return replaced_ + static_cast<uint64_t>(std::ranges::count_if(connections_, has_ended));
}

void Sessions::Rest(uint32_t client) {
  connections_[IndexOf(client)].resting.push_back(client);
  WakeUpLater();
}

void Sessions::WakeUpLater() {
  if (is_rest_timer_set_) return;
  is_rest_timer_set_ = true;
  rest_timer_.expires_after(kRestAfterFailure);
  rest_timer_.async_wait([this](const boost::system::error_code& error) {
    is_rest_timer_set_ = false;
    if (error || is_closed_) return;
    for (Connection& connection : connections_) {
      if (!connection.resting.empty()) WakeUp(connection);
    }
  });
}

void Sessions::WakeUp(Connection& connection) {
  if (connection.is_opening) return;
  if (IsAlive(connection.session)) {
    for (const uint32_t client : std::exchange(connection.resting, {})) rested_(client);
    return;
  }
  connection.is_opening = true;
  opener_.Open([this, &connection](absl::StatusOr<Session> session) {
    connection.is_opening = false;
    if (is_closed_) return;
    if (session.ok()) {
      connection.session = *std::move(session);
      ++replaced_;
    }
    WakeUpLater();
  });
}

}  // namespace lockd::lockbench
