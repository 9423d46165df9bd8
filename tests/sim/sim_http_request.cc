#include "tests/sim/sim_http_request.h"

#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "protocol/base/check.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"

namespace lockd::sim {
namespace {

constexpr Time kThreadSwitch = 50 * kMicros;

}  // namespace

std::shared_ptr<SimHttpRequest> SimHttpRequest::Send(const Scheduler* scheduler, SimNode* node,
                                                     uint64_t seed, Options options) {
  auto request = std::make_shared<SimHttpRequest>(scheduler, node, seed, std::move(options));
  node->InProcessAfter(kMillis, [request] { request->Start(); });
  return request;
}

SimHttpRequest::SimHttpRequest(const Scheduler* scheduler, SimNode* node, uint64_t seed,
                               Options options)
    : scheduler_(scheduler),
      node_(*node),
      options_(std::move(options)),
      link_{.random = Random(seed)} {}

void SimHttpRequest::Start() {
  started_at_ = advanced_at_ = scheduler_->now();
  connection_ = node_.ConnectGuest(shared_from_this());
  pb::ClientHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version_min(kProtocolVersionMin);
  hello.set_version_max(kProtocolVersionMax);
  hello.set_features(api::kLinkFeatures);
  node_.SendAsGuest(connection_,
                    {.header = {.opcode = Opcode::kHello}, .payload = hello.SerializeAsString()});
  ReadClusterInfo();
  exchange_ = options_.make_exchange(&link_);
  exchange_->Start(node_.clock().Now());
  Advance();
}

void SimHttpRequest::HangUp() {
  has_hung_up_ = true;
  AdvanceIn(kThreadSwitch);
}

void SimHttpRequest::OnOutput(const std::string& frames) {
  frames_ += frames;
  ReadClusterInfo();
  AdvanceIn(kThreadSwitch);
}

void SimHttpRequest::OnStop() {
  is_stopping_ = true;
  options_.on_node_gone();
  AdvanceIn(kThreadSwitch);
}

void SimHttpRequest::OnProcessEnded() {
  exchange_.reset();
  options_.on_node_gone();
}

void SimHttpRequest::ReadClusterInfo() {
  const state::LockDatabase& database = node_.node().database();
  link_.cluster = {.id = database.cluster_id(), .open_index = database.open_index()};
}

void SimHttpRequest::AdvanceIn(Time delay) {
  if (exchange_ == nullptr) return;
  node_.InProcessAfter(delay, [self = shared_from_this(), timer = ++timers_] {
    if (timer == self->timers_) self->Advance();
  });
}

void SimHttpRequest::Advance() {
  const LocalTime now = node_.clock().Now();
  const bool was_watched = exchange_->may_wait();
  if (has_hung_up_ && was_watched) exchange_->Interrupt(api::Interruption::kHangUp, now);
  if (is_stopping_) exchange_->Interrupt(api::Interruption::kStop, now);
  FrameDecoder decoder(kClientFrameBytesMax);
  decoder.Feed(std::exchange(frames_, {}));
  for (FrameView frame; decoder.Next(&frame) == FrameDecoder::Result::kFrame;) {
    Observe(frame);
    exchange_->OnFrame(frame, now);
  }
  exchange_->OnTime(now);
  for (const api::NodeRequest& request : exchange_->TakeRequests()) {
    if (options_.trace) options_.trace(absl::StrCat("sends ", OpcodeName(request.header.opcode)));
    if (request.header.opcode == Opcode::kReconcile) CheckWithdrawal();
    node_.SendAsGuest(connection_, {.header = request.header, .payload = request.payload});
  }
  const std::optional<http::Response>& response = exchange_->response();
  if (response && responded_at_ == SimClock::kNever) {
    responded_at_ = scheduler_->now();
    if (options_.trace)
      options_.trace(absl::StrCat("responds ", response->status, " ",
                                  absl::StripSuffix(response->body, "\n")));
    options_.on_response(*response, advanced_at_ - started_at_);
  }
  advanced_at_ = scheduler_->now();
  if (exchange_->is_done()) {
    exchange_.reset();
    node_.CloseGuest(connection_);
  } else if (!was_watched && exchange_->may_wait()) {
    AdvanceIn(kThreadSwitch);
  } else if (exchange_->next_wakeup() != kNeverLocal) {
    AdvanceIn(node_.clock().WhenReached(exchange_->next_wakeup()) - scheduler_->now());
  }
}

void SimHttpRequest::CheckWithdrawal() const {
  if (!options_.has_secret || has_hung_up_) return;
  const std::optional<http::Response>& response = exchange_->response();
  const bool has_failed =
      response && !is_stopping_ && absl::StrContains(response->body, "\"unavailable\"");
  LOCKD_CHECK(has_failed && responded_at_ <= scheduler_->now() - 5 * kSeconds,
              "RetriesKeepTheirPlace: node ", node_.node_id(), " withdraws session ", session_);
}

void SimHttpRequest::Observe(const FrameView& frame) {
  const Opcode opcode = frame.header.opcode;
  if ((frame.header.flags & kFlagError) != 0) {
    pb::Error error;
    LOCKD_CHECK(error.ParseFromString(std::string(frame.payload)), "a malformed error");
    if (options_.trace)
      options_.trace(absl::StrCat(OpcodeName(opcode), " fails: ", error.message()));
    return;
  }
  if (opcode == Opcode::kOpenSession) {
    pb::OpenSessionReply reply;
    LOCKD_CHECK(reply.ParseFromString(std::string(frame.payload)), "a malformed reply");
    session_ = SessionId(reply.session_id());
    epochs_ = 0;
    if (options_.trace)
      options_.trace(absl::StrCat("has session ", session_, " epoch ", reply.epoch()));
  }
  const bool raises_epoch = opcode == Opcode::kOpenSession || opcode == Opcode::kAttachSession;
  if (raises_epoch && !session_.is_zero()) options_.on_epoch(session_, ++epochs_);
}

}  // namespace lockd::sim
