#include "client/calls/lost_sessions.h"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <chrono>

#include "absl/status/status.h"
#include "protocol/client_messages.h"

namespace lockd::internal {
namespace {

// After this time, an idle client stops dialling until its next session. Its cluster may be gone.
constexpr std::chrono::minutes kGiveBackTimeout{10};

boost::asio::awaitable<absl::Status> SendGiveBack(client::NodeReader& reader, LostSession session) {
  absl::Status status;
  if (session.close.has_value()) {
    pb::CloseSessionRequest request;
    request.set_session_id(session.id.value());
    request.set_nonce(session.nonce);
    request.set_is_unused(session.close == client::HoldUse::kUnused);
    request.set_is_cut_off(session.close == client::HoldUse::kCutOff);
    pb::CloseSessionReply reply;
    status = co_await reader.Read(Opcode::kCloseSession, request, &reply);
  } else {
    pb::AbandonSessionRequest request;
    request.set_session_id(session.id.value());
    request.set_nonce(session.nonce);
    request.set_is_lost(true);
    pb::AbandonSessionReply reply;
    status = co_await reader.Read(Opcode::kAbandonSession, request, &reply);
  }
  co_return status;
}

}  // namespace

void LostSessions::OnStarted() {
  ++live_sessions_;
  Update();
}

void LostSessions::OnEnded() {
  --live_sessions_;
  Update();
}

void LostSessions::GiveBack(LostSession session) {
  queue_.push_back(std::move(session));
  Update();
}

void LostSessions::Stop() {
  is_stopped_ = true;
  Update();
}

void LostSessions::Update() {
  const bool runs_anyway = loop_.background != nullptr || live_sessions_ > 0;
  if (!runs_anyway || is_stopped_ || process_.IsInherited()) {
    if (reader_ != nullptr) reader_->Cancel();
    return;
  }
  if (reader_ != nullptr || queue_.empty()) return;
  client::NodeReaderOptions options;
  static_cast<client::FinderOptions&>(options) = finder_;
  options.first_endpoint = loop_.cluster->first_endpoint();
  options.timeout = kGiveBackTimeout;
  options.seed = random_.Next();
  *options.cluster_id = loop_.cluster->id();
  reader_ = std::make_shared<client::NodeReader>(loop_, options);
  boost::asio::co_spawn(loop_.strand, SendAll(shared_from_this()), boost::asio::detached);
}

boost::asio::awaitable<void> LostSessions::SendAll(
    [[maybe_unused]] std::shared_ptr<LostSessions> self) {
  while (!queue_.empty()) {
    boost::asio::awaitable<absl::Status> send = SendGiveBack(*reader_, queue_.front());
    const absl::Status status = co_await std::move(send);
    if (absl::IsCancelled(status) || absl::IsUnavailable(status)) break;
    queue_.pop_front();  // After a refusal, the session has ended or is left to expire.
  }
  reader_ = nullptr;
  if (live_sessions_ > 0) Update();
}

}  // namespace lockd::internal
