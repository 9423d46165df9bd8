#include "tests/sim/sim_flooder.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/frame.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"
#include "protocol/opcode.h"

namespace lockd::sim {
namespace {

constexpr Time kFloodTimeout = 10 * kSeconds;

std::string FloodedName(LinkId link, uint32_t request_id) {
  std::string name = absl::StrCat("flood-", link, "-", request_id);
  name.resize(kLockNameBytesMax, '.');
  return name;
}

}  // namespace

SimFlooder::SimFlooder(Scheduler* scheduler, SimNetwork* network, HostId host)
    : scheduler_(scheduler), network_(network), host_(host) {
  network_->AddHost(host_, this);
  network_->SetUp(host_, true);
}

void SimFlooder::Flood(HostId node, uint64_t requests, uint64_t replies) {
  const LinkId link = network_->Dial(host_, node, /*is_peer_port=*/false);
  Connection& flood = floods_[link];
  flood.requests = requests;
  flood.replies_max = std::min(requests, replies);
  scheduler_->After(kFloodTimeout, [this, link] { HangUp(link); });
}

void SimFlooder::OnDialed(LinkId link) {
  pb::ClientHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version_min(kProtocolVersionMin);
  hello.set_version_max(kProtocolVersionMax);
  hello.set_features(kClientFeatureRelay);
  hello.set_client_name("flooder");
  std::string bytes;
  AppendFrame(bytes, {.opcode = Opcode::kHello, .request_id = UINT32_MAX}, hello);
  network_->Send(link, host_, std::move(bytes));
  // The others follow its reply, because a relay takes few bytes before the leader has greeted it.
  SendThrough(link, floods_.at(link), 1);
}

void SimFlooder::SendThrough(LinkId link, Connection& flood, uint64_t last_request) {
  std::string bytes;
  while (flood.last_request < last_request) {
    const uint32_t id = ++flood.last_request;
    flood.pending.insert(id);
    pb::GetLockRequest request;
    request.set_name(FloodedName(link, id));
    AppendFrame(bytes, {.opcode = Opcode::kGetLock, .request_id = id}, request);
  }
  network_->Send(link, host_, std::move(bytes));
}

void SimFlooder::OnBytes(LinkId link, std::string bytes) {
  Connection& flood = floods_.at(link);
  flood.decoder.Feed(bytes);
  FrameView frame;
  while (flood.decoder.Next(&frame) == FrameDecoder::Result::kFrame) {
    if (frame.header.opcode == Opcode::kGetLock) OnReply(link, flood, frame);
  }
  if (flood.successes == flood.requests) ++floods_served_;
  if (flood.replies >= flood.replies_max || !flood.decoder.status().ok()) {
    HangUp(link);
  } else if (flood.replies > 0) {
    SendThrough(link, flood, flood.requests);
  }
}

void SimFlooder::OnReply(LinkId link, Connection& flood, const FrameView& frame) {
  const uint32_t id = frame.header.request_id;
  LOCKD_CHECK(flood.pending.erase(id) == 1, "ChannelsAreStreams: request ", id,
              " of a flood got a reply that it does not wait for");
  ++flood.replies;
  if ((frame.header.flags & kFlagError) != 0) return;
  pb::GetLockReply reply;
  LOCKD_CHECK(reply.ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size())) &&
                  reply.lock().lock_id() == FloodedName(link, id),
              "ChannelsAreStreams: request ", id, " of a flood got the reply to another request");
  ++flood.successes;
}

void SimFlooder::HangUp(LinkId link) {
  if (floods_.erase(link) > 0) network_->Close(link, host_);
}

void SimFlooder::OnAccepted(LinkId, bool) {
  LOCKD_UNREACHABLE("nobody dials a flooder");
}

}  // namespace lockd::sim
