#include "client/session/link/leader_finder.h"

#include <algorithm>
#include <utility>

#include "client/session/replies.h"
#include "client/session/request_encoder.h"
#include "protocol/base/check.h"
#include "protocol/client_messages.h"
#include "protocol/opcode.h"

namespace lockd::client {
namespace {

constexpr int64_t kRoundMs = 250;
constexpr int kLongDialsMax = 2;
constexpr int64_t kApproachMsMin = 1'000;
constexpr int64_t kApproachMsMax = 30'000;
constexpr size_t kLearnedMax = 32;

bool Contains(const std::vector<std::string>& addresses, absl::string_view address) {
  return std::find(addresses.begin(), addresses.end(), address) != addresses.end();
}

bool IsAddress(absl::string_view text) {
  return !text.empty() && text.size() <= kAddressBytesMax;
}

}  // namespace

std::optional<NodeHello> ParseHello(const FrameView& frame) {
  pb::ServerHello hello;
  if (frame.header.opcode != Opcode::kHello || !frame.header.group.is_zero() ||
      !Parse(frame, &hello) || hello.magic() != kClientMagic) {
    return std::nullopt;
  }
  const pb::LeaderHint& leader = hello.leader();
  const bool follows = leader.node_id() != 0 && leader.node_id() != hello.node_id();
  return NodeHello{.version = hello.version(),
                   .cluster_id = ClusterId(hello.cluster_id()),
                   .node = NodeId{hello.node_id()},
                   .leader = NodeId{leader.node_id()},
                   .leader_address = follows ? leader.client_address() : "",
                   .offers_relay = (hello.features() & kClientFeatureRelay) != 0,
                   .is_parked = (hello.features() & kClientFeatureStandby) != 0,
                   .requests_in_flight_max = hello.requests_in_flight_max(),
                   .open_index = hello.open_index()};
}

LeaderFinder::LeaderFinder(const FinderOptions& options, uint64_t seed, LinkActions& actions,
                           EndpointErrors& errors)
    : options_(options), random_(seed), actions_(actions), errors_(errors) {
  const std::vector<std::string>& all = options_.endpoints;
  LOCKD_CHECK(!all.empty(), "a client without endpoints");
  LOCKD_CHECK(0 < options_.backoff_ms_min && options_.backoff_ms_min <= options_.backoff_ms_max,
              options_.backoff_ms_min, "..", options_.backoff_ms_max);
  const auto first = std::find(all.begin(), all.end(), options_.first_endpoint);
  next_endpoint_ = first != all.end() ? static_cast<size_t>(first - all.begin())
                                      : static_cast<size_t>(random_.Below(all.size()));
}

// ---- The search

void LeaderFinder::Start(LocalTime now) {
  mode_ = Mode::kSearching;
  search_began_at_ = round_at_ = now;
  has_head_start_ = true;
}

void LeaderFinder::OnFailure(LocalTime now, absl::string_view hint, int64_t at_least_ms) {
  const bool is_first = backoff_ms_ == 0;
  if (mode_ != Mode::kSearching) {
    Stop();
    mode_ = Mode::kSearching;
    has_head_start_ = is_first;
    if (is_first) search_began_at_ = now;
  }
  if (IsAddress(hint) && dials_.empty()) has_head_start_ = true;
  if (IsAddress(hint)) hint_ = std::string(hint);
  Learn(hint);
  backoff_ms_ = std::clamp(2 * backoff_ms_, options_.backoff_ms_min, options_.backoff_ms_max);
  const int64_t pause_ns = is_first && !hint_.empty() ? 0 : JitteredNs(backoff_ms_);
  const LocalTime at = now + std::max(pause_ns, at_least_ms * kNanosPerMilli);
  round_at_ = dials_.empty() ? at : std::min(round_at_, at);
}

void LeaderFinder::Approach(LocalTime now, const std::string& leader) {
  if (!IsAddress(leader) || (mode_ == Mode::kApproaching && approached_ == leader)) return;
  if (std::exchange(approached_, leader) != leader) approach_ms_ = kApproachMsMin;
  Learn(leader);
  mode_ = Mode::kApproaching;
  round_at_ = now + JitteredNs(approach_ms_);
}

void LeaderFinder::Stop() {
  for (const OpenDial& dial : std::exchange(dials_, {})) actions_.Close(dial.link);
  hint_.clear();
  mode_ = Mode::kIdle;
}

void LeaderFinder::OnMembers(const std::vector<std::string>& addresses) {
  learned_.clear();
  for (const std::string& address : addresses) Learn(address);
}

void LeaderFinder::Learn(absl::string_view address) {
  if (!IsAddress(address) || Contains(options_.endpoints, address) || Contains(learned_, address)) {
    return;
  }
  if (learned_.size() == kLearnedMax) learned_.erase(learned_.begin());
  learned_.emplace_back(address);
}

void LeaderFinder::Advance(LocalTime now) {
  std::erase_if(dials_, [&](const OpenDial& dial) {
    if (now < dial.deadline) return false;
    if (dial.slot == Slot::kLong) NoteSilence(dial);
    if (mode_ == Mode::kSearching) round_at_ = now;
    actions_.Close(dial.link);
    return true;
  });
  if (now >= round_at_ && !IsPutOff()) StartRound(now);
}

LocalTime LeaderFinder::Due() const {
  LocalTime at = IsPutOff() ? kNeverLocal : round_at_;
  for (const OpenDial& dial : dials_) at = std::min(at, dial.deadline);
  return at;
}

void LeaderFinder::StartRound(LocalTime now) {
  if (mode_ == Mode::kApproaching) {
    approach_ms_ = std::min(2 * approach_ms_, kApproachMsMax);
    round_at_ = now + JitteredNs(approach_ms_);
    StartDial(now, approached_, Slot::kShortLearned);
    return;
  }
  const bool has_head_start = std::exchange(has_head_start_, false);
  const bool is_hint_alone = has_head_start && !hint_.empty();
  // A hint's head start grows, so that a near relay that does not work cannot hide a distant leader.
  round_at_ = AddMs(now, kRoundMs + (is_hint_alone ? backoff_ms_ : 0));
  const auto dial_next = [&](const std::vector<std::string>& list, size_t& next, Slot slot) {
    if (!list.empty() && StartDial(now, list[next % list.size()], slot)) ++next;
  };
  if (!is_hint_alone) dial_next(options_.endpoints, next_endpoint_, Slot::kShortEndpoint);
  if (!hint_.empty()) {
    if (StartDial(now, hint_, Slot::kShortLearned)) hint_.clear();
  } else if (!has_head_start) {
    dial_next(learned_, next_learned_, Slot::kShortLearned);
  }
}

bool LeaderFinder::StartDial(LocalTime now, const std::string& address, Slot short_slot) {
  const auto count = [this](Slot slot) {
    return std::count_if(dials_.begin(), dials_.end(),
                         [slot](const OpenDial& dial) { return dial.slot == slot; });
  };
  const bool is_long = count(Slot::kLong) < kLongDialsMax;
  if (!is_long && count(short_slot) > 0) return false;
  dials_.push_back(
      {.link = ++last_link_, .address = address, .slot = is_long ? Slot::kLong : short_slot});
  StartClock(now, dials_.back());
  actions_.dial.push_back({.link = last_link_, .address = address});
  return true;
}

void LeaderFinder::StartClock(LocalTime now, OpenDial& dial) const {
  int64_t limit_ms = std::min(options_.connect_timeout_ms, kDurationMsMax);
  if (dial.slot != Slot::kLong) {
    const int64_t searched_ms = (now - search_began_at_) / kNanosPerMilli;
    limit_ms = std::min(limit_ms, std::max(kRoundMs, searched_ms / 4));
  }
  dial.began_at = now;
  dial.deadline = AddMs(now, limit_ms) + 3 * round_trip_ns_;
}

int64_t LeaderFinder::JitteredNs(int64_t ms) {
  const auto ns = static_cast<uint64_t>(ms * kNanosPerMilli);
  return static_cast<int64_t>(random_.Between(ns / 2, ns));
}

// ---- The dials

void LeaderFinder::PutOff(LinkId link) {
  if (OpenDial* const dial = Find(link)) dial->deadline = kNeverLocal;
}

bool LeaderFinder::IsPutOff() const {
  const auto is_put_off = [](const OpenDial& dial) { return dial.deadline == kNeverLocal; };
  return std::any_of(dials_.begin(), dials_.end(), is_put_off);
}

std::string LeaderFinder::Begin(LocalTime now, LinkId link, absl::string_view leader) {
  OpenDial* const dial = Find(link);
  if (dial == nullptr) return {};
  const int64_t waited_ns = now - dial->began_at;
  if (!leader.empty()) dial->address = std::string(leader);
  StartClock(now, *dial);
  if (!IsPutOff()) round_at_ += waited_ns;
  return dial->address;
}

std::string LeaderFinder::OnConnected(LocalTime now, LinkId link, const LinkIdentity& identity) {
  std::string hello;
  OpenDial* const dial = Find(link);
  if (dial == nullptr || dial->connected_at) return hello;
  dial->connected_at = now;
  dial->identity = identity;
  // A new client has measured no round trip yet, so the connect serves as one.
  const int64_t connect_ns = std::min(now - dial->began_at, kRoundTripNsMax);
  if (dial->deadline != kNeverLocal && connect_ns > round_trip_ns_) {
    dial->deadline += 3 * (connect_ns - round_trip_ns_);
  }
  RequestEncoder().Hello(hello, options_.greeting, cluster_id_.value(), identity.access_token,
                         /*wants_relay=*/!options_.any_node);
  return hello;
}

std::optional<LeaderFinder::Found> LeaderFinder::OnBytes(LocalTime now, LinkId link,
                                                         absl::string_view bytes) {
  OpenDial* const dial = Find(link);
  if (dial == nullptr || !dial->connected_at) return std::nullopt;
  dial->decoder.Feed(bytes);
  FrameView frame;
  const FrameDecoder::Result result = dial->decoder.Next(&frame);
  if (result == FrameDecoder::Result::kNeedMore) return std::nullopt;
  if (result == FrameDecoder::Result::kError) errors_.Note(dial->address, kNotLockd);
  const std::optional<NodeHello> hello =
      result == FrameDecoder::Result::kFrame ? ReadHello(dial->address, frame) : std::nullopt;
  if (hello && IsUsable(now, *hello)) {
    Found found{.link = link,
                .address = std::move(dial->address),
                .hello = *hello,
                .decoder = std::move(dial->decoder),
                .handshake_ns = now - dial->began_at,
                .hello_ns = now - *dial->connected_at,
                .identity = std::move(dial->identity)};
    found.decoder.set_frame_bytes_max(kClientFrameBytesMax);
    Choose(link, found.address);
    return found;
  }
  const std::string leader = hello ? hello->leader_address : "";
  if (!leader.empty()) errors_.NoteLeaderElsewhere(dial->address, leader);
  if (hello && leader.empty()) errors_.NoteSilence(dial->address, kNoLeader);
  actions_.Close(link);
  Fail(now, link, leader == dial->address ? "" : leader);
  return std::nullopt;
}

bool LeaderFinder::IsUsable(LocalTime now, const NodeHello& hello) const {
  if (options_.any_node || hello.leads()) return true;
  if (mode_ == Mode::kApproaching) return false;
  if (now < AddMs(search_began_at_, options_.relay_after_ms)) return false;
  return hello.leader_address.empty() ? dials_.size() == 1 : hello.offers_relay;
}

std::optional<NodeHello> LeaderFinder::ReadHello(const std::string& address,
                                                 const FrameView& frame) {
  pb::Reason reason;
  std::optional<NodeHello> hello = ParseHello(frame);
  if (frame.header.opcode == Opcode::kReason && Parse(frame, &reason)) {
    errors_.Note(address, reason.message(), PermanenceOf(reason, /*is_before_hello=*/true));
  } else if (!hello) {
    errors_.Note(address, kNotLockd);
  } else if (hello->version < kProtocolVersionMin || hello->version > kProtocolVersionMax) {
    errors_.Note(address, OtherVersion(hello->version));
  } else {
    if (cluster_id_.is_zero()) cluster_id_ = hello->cluster_id;
    if (hello->cluster_id.is_zero() || hello->cluster_id == cluster_id_) return hello;
    errors_.Note(address, WrongCluster(hello->cluster_id, cluster_id_), Permanence::kOtherCluster);
  }
  return std::nullopt;
}

void LeaderFinder::OnClosed(LocalTime now, LinkId link, absl::string_view why,
                            Permanence permanence) {
  const OpenDial* const dial = Find(link);
  if (dial == nullptr) return;
  errors_.Note(dial->address, why, permanence);
  Fail(now, link);
}

void LeaderFinder::Fail(LocalTime now, LinkId link, absl::string_view hint) {
  Forget(link);
  if (mode_ == Mode::kSearching) OnFailure(now, hint);
}

bool LeaderFinder::Choose(LinkId link, absl::string_view address) {
  if (Find(link) == nullptr) return false;
  const std::vector<std::string>& all = options_.endpoints;
  if (const auto endpoint = std::find(all.begin(), all.end(), address); endpoint != all.end()) {
    found_endpoint_ = *endpoint;
    next_endpoint_ = static_cast<size_t>(endpoint - all.begin()) + 1;
  }
  Forget(link);
  Stop();
  return true;
}

void LeaderFinder::NoteSilence() {
  for (const OpenDial& dial : dials_) NoteSilence(dial);
}

void LeaderFinder::NoteSilence(const OpenDial& dial) {
  if (dial.deadline == kNeverLocal) return;
  errors_.NoteSilence(dial.address, dial.connected_at ? kSilentProcess : kNoAnswer);
}

LeaderFinder::OpenDial* LeaderFinder::Find(LinkId link) {
  const auto has_link = [link](const OpenDial& dial) { return dial.link == link; };
  const auto found = std::find_if(dials_.begin(), dials_.end(), has_link);
  return found == dials_.end() ? nullptr : &*found;
}

void LeaderFinder::Forget(LinkId link) {
  std::erase_if(dials_, [link](const OpenDial& dial) { return dial.link == link; });
}

}  // namespace lockd::client
