#include "client/session/request_encoder.h"

#include <algorithm>

#include <lockd/options.h>
#include "client/session/operations/request_window.h"
#include "protocol/base/lock_mode.h"
#include "protocol/enum_wire.h"
#include "protocol/frame.h"
#include "protocol/limits.h"

namespace lockd::client {
namespace {

int64_t WaitMsOf(std::chrono::milliseconds wait) {
  return wait == kWaitWithoutLimit ? -1 : wait.count();
}

FrameHeader Header(Opcode opcode, uint32_t request_id) {
  return FrameHeader{.opcode = opcode, .group = GroupId(0), .request_id = request_id};
}

FrameHeader Header(Opcode opcode, const MutationHead& head) {
  return Header(opcode, RequestWindow::RequestId(head.sequence));
}

template <typename Field>
void MoveAcknowledgements(std::vector<Sequence>* from, Field* to) {
  if (from == nullptr) return;
  for (size_t i = 0; i < kAcknowledgedAcquiresMax && !from->empty(); ++i) {
    to->Add(from->back().value());
    from->pop_back();
  }
}

void Fill(const MutationHead& head, pb::Mutation* mutation) {
  mutation->set_session_id(head.session.value());
  mutation->set_sequence(head.sequence.value());
  mutation->set_acknowledged_through(head.acknowledged_through.value());
  mutation->clear_acknowledged_acquire_ids();
  MoveAcknowledgements(head.acknowledgements, mutation->mutable_acknowledged_acquire_ids());
}

}  // namespace

std::string RequestEncoder::LeaderPoll() {
  std::string bytes;
  AppendFrame(bytes, {.opcode = Opcode::kHello}, absl::string_view());
  return bytes;
}

void RequestEncoder::Hello(std::string& to, const Greeting& greeting, uint64_t cluster_id,
                           absl::string_view access_token, bool wants_relay) {
  pb::ClientHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version_min(kProtocolVersionMin);
  hello.set_version_max(kProtocolVersionMax);
  hello.set_features(
      kClientFeatureMarks | kClientFeatureDenials |
      (wants_relay ? kClientFeatureRelay | kClientFeatureLeaderPoll | kClientFeatureSpare : 0));
  hello.set_cluster_id(cluster_id);
  hello.set_client_name(greeting.client_name);
  hello.set_token(std::string(access_token));
  hello.set_trace_id(greeting.trace_id);
  AppendFrame(to, Header(Opcode::kHello, 0), hello);
}

void RequestEncoder::Open(std::string& to, uint32_t request_id, const SessionConfig& config,
                          absl::string_view nonce, bool follows_unanswered,
                          const FirstAcquire& first, uint64_t open_index) {
  pb::OpenSessionRequest open;
  open.set_nonce(nonce.data(), nonce.size());
  open.set_ttl_ms(std::max(config.ttl_ms, config.confirmed_ttl_ms));
  if (config.confirmed_ttl_ms != 0) open.set_confirm_within_ms(config.ttl_ms);
  open.set_grace_ms(config.grace_ms);
  open.set_owner_id(config.owner_id);
  open.set_follows_unanswered(follows_unanswered);
  if (first.spec != nullptr) {
    FillAsked(*first.spec, open.mutable_acquire());
    open.mutable_acquire()->set_wait_ms(WaitMsOf(first.wait));
    open.set_open_index(open_index);
  }
  AppendFrame(to, Header(Opcode::kOpenSession, request_id), open);
}

void RequestEncoder::Attach(std::string& to, uint32_t request_id, SessionId session,
                            absl::string_view nonce, absl::string_view new_nonce,
                            bool skips_confirmation) {
  pb::AttachSessionRequest attach;
  attach.set_skips_confirmation(skips_confirmation);
  attach.set_new_nonce(new_nonce.data(), new_nonce.size());
  attach.set_session_id(session.value());
  attach.set_nonce(nonce.data(), nonce.size());
  AppendFrame(to, Header(Opcode::kAttachSession, request_id), attach);
}

void RequestEncoder::KeepAlive(std::string& to, uint32_t request_id, SessionId session,
                               uint64_t transmission, std::vector<Sequence>* acknowledgements) {
  keep_alive_.set_session_id(session.value());
  keep_alive_.set_transmission(transmission);
  keep_alive_.clear_acknowledged_acquire_ids();
  MoveAcknowledgements(acknowledgements, keep_alive_.mutable_acknowledged_acquire_ids());
  AppendFrame(to, Header(Opcode::kKeepAlive, request_id), keep_alive_);
}

void RequestEncoder::Ping(std::string& to, uint32_t request_id, SessionId session,
                          ConnectionEpoch epoch, uint64_t transmission) {
  ping_.set_session_id(session.value());
  ping_.set_epoch(epoch.value());
  ping_.set_transmission(transmission);
  AppendFrame(to, Header(Opcode::kPing, request_id), ping_);
}

void RequestEncoder::Close(std::string& to, uint32_t request_id, SessionId session, HoldUse use) {
  pb::CloseSessionRequest close;
  close.set_session_id(session.value());
  close.set_is_unused(use == HoldUse::kUnused);
  close.set_is_cut_off(use == HoldUse::kCutOff);
  AppendFrame(to, Header(Opcode::kCloseSession, request_id), close);
}

void RequestEncoder::Status(std::string& to, uint32_t request_id) {
  AppendFrame(to, Header(Opcode::kStatus, request_id), pb::StatusRequest());
}

void FillAsked(const AcquireSpec& asked, pb::AcquireRequest* wire) {
  const AcquireOptions& options = asked.options;
  wire->set_name(asked.name);
  wire->set_mode(WireOf(options.mode));
  wire->set_max_hold_ms(options.max_hold.count());
  wire->set_permits(options.permits);
  wire->set_of(options.of);
  wire->set_at_least_ms(options.at_least.count());
  wire->set_lock_delay_ms(options.lock_delay.count());
  wire->clear_value();
  if (!asked.value.empty()) wire->set_value(asked.value);
  wire->clear_trace_id();
  if (!asked.trace_id.empty()) wire->set_trace_id(asked.trace_id);
  wire->set_wants_notice(options.wants_notice);
  wire->clear_waited_for_by();
  for (const HoldId& hold : asked.waited_for_by) {
    pb::AcquireName& name = *wire->add_waited_for_by();
    name.set_session_id(hold.session_id);
    name.set_acquire_id(hold.acquire_id);
  }
  wire->set_is_inherited(asked.may_deadlock);
  wire->clear_also();
  for (const Claim& claim : asked.also) {
    pb::Claim& also = *wire->add_also();
    also.set_name(claim.name);
    also.set_mode(WireOf(claim.mode));
    also.set_permits(claim.permits);
    also.set_of(claim.of);
  }
}

void RequestEncoder::Acquire(std::string& to, const MutationHead& head, const AcquireSpec& asked,
                             std::chrono::milliseconds wait, Sequence converts) {
  Fill(head, acquire_.mutable_mutation());
  FillAsked(asked, &acquire_);
  acquire_.set_wait_ms(WaitMsOf(wait));
  acquire_.set_converts_acquire_id(converts.value());
  AppendFrame(to, Header(Opcode::kAcquire, head), acquire_);
}

void RequestEncoder::Release(std::string& to, const MutationHead& head, absl::string_view name,
                             FencingToken token) {
  Fill(head, release_.mutable_mutation());
  release_.mutable_name()->assign(name.data(), name.size());  // set_name would allocate a copy
  release_.set_token(token.value());
  release_.set_acquire_id(0);
  release_.set_is_unused(false);
  AppendFrame(to, Header(Opcode::kRelease, head), release_);
}

void RequestEncoder::Release(std::string& to, const MutationHead& head, Sequence acquire,
                             bool is_unused) {
  Fill(head, release_.mutable_mutation());
  release_.clear_name();
  release_.set_token(0);
  release_.set_acquire_id(acquire.value());
  release_.set_is_unused(is_unused);
  AppendFrame(to, Header(Opcode::kRelease, head), release_);
}

void RequestEncoder::SetValue(std::string& to, const MutationHead& head, Sequence acquire,
                              absl::string_view value) {
  Fill(head, set_value_.mutable_mutation());
  set_value_.set_acquire_id(acquire.value());
  set_value_.set_value(value.data(), value.size());
  AppendFrame(to, Header(Opcode::kSetValue, head), set_value_);
}

void RequestEncoder::Cancel(std::string& to, const MutationHead& head, Sequence acquire) {
  Fill(head, cancel_.mutable_mutation());
  cancel_.set_acquire_id(acquire.value());
  AppendFrame(to, Header(Opcode::kCancel, head), cancel_);
}

void RequestEncoder::Reconcile(std::string& to, const MutationHead& head, Sequence after,
                               Sequence watermark, const std::vector<Sequence>& live) {
  pb::ReconcileRequest reconcile;
  Fill(head, reconcile.mutable_mutation());
  reconcile.set_after(after.value());
  reconcile.set_watermark(watermark.value());
  for (const Sequence acquire : live) reconcile.add_live_acquire_ids(acquire.value());
  AppendFrame(to, Header(Opcode::kReconcile, head), reconcile);
}

}  // namespace lockd::client
