#include "tests/sim/sim_watcher.h"

#include <array>
#include <chrono>
#include <utility>

#include "client/calls/watch_progress.h"
#include "protocol/base/check.h"
#include "protocol/frame.h"
#include "protocol/lock.pb.h"
#include "protocol/opcode.h"

namespace lockd::sim {
namespace {

constexpr Time kWatcherPauseMax = 200 * kMillis;
constexpr Time kWatcherStayMax = 3 * kSeconds;  // per node, whether it responds or not

template <typename Reply>
Reply WatcherReply(const FrameView& frame) {
  Reply reply;
  LOCKD_CHECK(reply.ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size())),
              "an answer to a watcher cannot be parsed");
  return reply;
}

}  // namespace

SimWatcher::SimWatcher(Scheduler* scheduler, SimNetwork* network, const Options& options)
    : scheduler_(scheduler), network_(network), options_(options), random_(options.seed) {
  network_->AddHost(options_.host, this);
  network_->SetUp(options_.host, true);
  BeginWatch(0);
  DialSoon();
}

SimWatcher::~SimWatcher() = default;

void SimWatcher::OnRestored() {
  Leave(link_);
  ledger_ = WatchLedger();
  kept_index_ = 0;
  BeginWatch(0);
}

void SimWatcher::BeginWatch(uint64_t after_index) {
  constexpr std::array kPrefixes = {"", "", "lock-", "cached-"};
  constexpr size_t kNodesAsked = 2;  // low, so that watches do start over
  name_ = random_.Chance(1, 4) ? "lock-0" : "";
  prefix_ = name_.empty() ? kPrefixes[random_.Below(kPrefixes.size())] : "";
  progress_ = std::make_unique<client::WatchProgress>(
      WatchOptions{.name = name_, .prefix = prefix_, .after_index = after_index}, kNodesAsked);
  ledger_.Begins(name_, prefix_, after_index);
}

// ---- Connections

void SimWatcher::DialSoon() {
  scheduler_->After(static_cast<Time>(random_.Between(1, kWatcherPauseMax)), [this] {
    if (random_.Chance(1, 8)) BeginWatch(kept_index_);
    if (progress_->needs_state()) progress_->StartOver();  // each node has its own pages
    link_ = network_->Dial(options_.host, HostId(random_.Between(1, options_.nodes)), false);
    decoder_.emplace(kClientFrameBytesMax);
    scheduler_->After(static_cast<Time>(random_.Between(1, kWatcherStayMax)),
                      [this, link = link_] { Leave(link); });
  });
}

void SimWatcher::Leave(LinkId link) {
  if (link != link_ || link.is_zero()) return;
  network_->Close(link, options_.host);
  OnLinkClosed(link);
}

void SimWatcher::OnLinkClosed(LinkId link) {
  if (link != link_) return;
  link_ = LinkId(0);
  DialSoon();
}

void SimWatcher::OnDialFailed(LinkId link, bool) {
  OnLinkClosed(link);
}

void SimWatcher::OnAccepted(LinkId, bool) {
  LOCKD_UNREACHABLE("nobody dials a watcher");
}

void SimWatcher::OnDialed(LinkId link) {
  if (link != link_) return;
  pb::ClientHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version_min(kProtocolVersionMin);
  hello.set_version_max(kProtocolVersionMax);
  hello.set_client_name("watcher");
  std::string bytes;
  AppendFrame(bytes, {.opcode = Opcode::kHello, .request_id = ++request_id_}, hello);
  network_->Send(link, options_.host, std::move(bytes));
}

void SimWatcher::OnBytes(LinkId link, std::string bytes) {
  if (link != link_) return;
  decoder_->Feed(bytes);
  FrameView frame;
  while (link == link_) {
    const FrameDecoder::Result result = decoder_->Next(&frame);
    if (result == FrameDecoder::Result::kNeedMore) return;
    if (result == FrameDecoder::Result::kError || !OnFrame(frame)) return Leave(link);
    Ask();
  }
}

// ---- The watch

void SimWatcher::Ask() {
  const auto send = [this](Opcode opcode, const auto& request) {
    std::string bytes;
    AppendFrame(bytes, {.opcode = opcode, .request_id = ++request_id_}, request);
    network_->Send(link_, options_.host, std::move(bytes));
  };
  if (!progress_->needs_state()) {
    send(Opcode::kWatch, progress_->EventsRequest(std::chrono::milliseconds(random_.Below(500))));
  } else if (progress_->needs_lock_record()) {
    send(Opcode::kGetLock, progress_->LockRequest());
  } else {
    send(Opcode::kListLocks, progress_->PageRequest());
  }
}

bool SimWatcher::OnFrame(const FrameView& frame) {
  if ((frame.header.flags & kFlagError) != 0) return false;
  const Opcode opcode = frame.header.opcode;
  if (opcode == Opcode::kWatch) {
    if (!progress_->OnEvents(WatcherReply<client::pb::WatchReply>(frame))) return false;
  } else if (opcode == Opcode::kGetLock) {
    progress_->OnLock(WatcherReply<client::pb::GetLockReply>(frame));
  } else if (opcode == Opcode::kListLocks) {
    progress_->OnPage(WatcherReply<client::pb::ListLocksReply>(frame));
  } else {
    return opcode == Opcode::kHello;
  }
  const uint64_t after_index = progress_->EventsRequest({}).after_index();
  if (opcode != Opcode::kWatch) ledger_.Begins(name_, prefix_, after_index);
  TakeEvents();
  const std::string broken = ledger_.ResumesAfter(after_index);
  LOCKD_CHECK(broken.empty(), broken);
  return true;
}

void SimWatcher::TakeEvents() {
  while (progress_->has_event()) {
    const LockEvent event = progress_->Take();
    // Seldom, so that some resumed watches have several replies to catch up on.
    if (event.ends_entry && random_.Chance(1, 500)) kept_index_ = event.index;
    if (event.kind == LockEventKind::kState) continue;
    ++events_;
    const std::string broken = ledger_.Delivered(event);
    LOCKD_CHECK(broken.empty(), broken);
  }
}

}  // namespace lockd::sim
