#include "client/driver/leader_probe.h"

#include <algorithm>
#include <utility>

#include <lockd/boot_clock.h>
#include "client/session/replies.h"
#include "client/session/request_encoder.h"
#include "protocol/lock.pb.h"

namespace lockd::client {

LeaderProbe::LeaderProbe(const Loop& loop, SessionFsm* session, std::function<void()> on_change)
    : loop_(loop),
      session_(session),
      cluster_id_(session->attachment().cluster_id),
      on_change_(std::move(on_change)),
      random_(session->session_id().value()) {}

LeaderProbe::~LeaderProbe() {
  if (connection_ != nullptr) connection_->Close();
}

LocalTime LeaderProbe::Follow(LocalTime now) {
  if (address_ != session_->relayed_to()) {
    End();
    address_ = std::string(session_->relayed_to());
  }
  if (address_.empty()) {
    if (session_->is_attached()) pause_ms_ = kPauseMsMin;
    return kNeverLocal;
  }
  if (now >= due_) {
    const bool has_timed_out = dial_ != nullptr;
    End();
    if (!has_timed_out) dial_ = loop_.dials->AddSpare(address_, [this] { Dial(); });
  }
  if (dial_ == nullptr && due_ == kNeverLocal) {
    const uint64_t jitter_ms = random_.Below(static_cast<uint64_t>(pause_ms_ / 4));
    due_ = AddMs(now, pause_ms_ - static_cast<int64_t>(jitter_ms));
    pause_ms_ = std::min(2 * pause_ms_, kPauseMsMax);
  }
  return due_;
}

void LeaderProbe::Dial() {
  due_ = AddMs(BootClock::Read(), session_->config().connect_timeout_ms);
  decoder_ = FrameDecoder(kHelloFrameBytesMax);
  connection_ = std::make_shared<Connection>(loop_, this);
  connection_->Dial(address_);
  on_change_();
}

void LeaderProbe::End() {
  due_ = kNeverLocal;
  if (connection_ != nullptr) std::exchange(connection_, nullptr)->Close();
  if (std::exchange(dial_, nullptr) != nullptr) loop_.dials->Schedule();
}

void LeaderProbe::OnConnected(Connection& connection) {
  std::string hello;
  RequestEncoder().Hello(hello, session_->config().greeting, cluster_id_.value(),
                         connection.access_token());
  connection.Send(hello);
}

void LeaderProbe::OnBytes(Connection& /*connection*/, absl::string_view bytes) {
  decoder_.Feed(bytes);
  FrameView frame;
  const FrameDecoder::Result result = decoder_.Next(&frame);
  if (result == FrameDecoder::Result::kNeedMore) return;
  pb::ServerHello hello;
  const bool leads = result == FrameDecoder::Result::kFrame &&
                     frame.header.opcode == Opcode::kHello && Parse(frame, &hello) &&
                     hello.magic() == kClientMagic && hello.leader().node_id() == hello.node_id();
  End();
  if (leads) session_->OnLeaderReachable(BootClock::Read());
  on_change_();
}

void LeaderProbe::OnClosed(Connection& /*connection*/) {
  End();
  on_change_();
}

}  // namespace lockd::client
