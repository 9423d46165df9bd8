#include "client/session/link/leader_finder.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/session/replies.h"
#include "client/session/request_encoder.h"
#include "protocol/base/check.h"
#include "protocol/client_messages.h"
#include "protocol/opcode.h"

namespace lockd::client {
namespace {

constexpr int64_t kRoundMs = 250;
constexpr size_t kLongDialsMax = 2;
constexpr int64_t kShortDialMsMax = 2'000;
constexpr int64_t kPollTimeoutMs = kLeaderPollMs + 1'000;
constexpr int64_t kRestMsMax = 10'000;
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
                   .own_address = follows ? "" : leader.client_address(),
                   .offers_relay = (hello.features() & kClientFeatureRelay) != 0,
                   .offers_poll = (hello.features() & kClientFeatureLeaderPoll) != 0,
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
  const bool is_dialling = dials_.size() > CountOf(Slot::kKept);
  if (IsAddress(hint) && !is_dialling) has_head_start_ = true;
  if (IsAddress(hint)) hint_ = std::string(hint);
  Learn(hint);
  backoff_ms_ = std::clamp(2 * backoff_ms_, options_.backoff_ms_min, options_.backoff_ms_max);
  const int64_t pause_ns = is_first && !hint_.empty() ? 0 : JitteredNs(backoff_ms_);
  const LocalTime at = now + std::max(pause_ns, at_least_ms * kNanosPerMilli);
  round_at_ = is_dialling ? std::min(round_at_, at) : at;
}

void LeaderFinder::TakeBack(LocalTime now, Found used) {
  dials_.push_back({.link = used.link,
                    .address = std::move(used.address),
                    .slot = Slot::kKept,
                    .connected_at = now,
                    .identity = std::move(used.identity),
                    .decoder = std::move(used.decoder),
                    .node = used.hello.node,
                    .hello_ns = used.hello_ns});
  Keep(now, dials_.back());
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
  answers_.clear();
  hint_.clear();
  preferred_.clear();
  awaits_preferred_ = false;
  mode_ = Mode::kIdle;
}

void LeaderFinder::OnMembers(const std::vector<std::string>& addresses) {
  members_ = addresses;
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
  CloseIf([&](const OpenDial& dial) {
    if (now < dial.deadline) return false;
    if (dial.slot == Slot::kLong) NoteSilence(dial);
    if (mode_ == Mode::kSearching) round_at_ = now;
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
  const size_t kept = CountOf(Slot::kKept);
  awaits_preferred_ = is_hint_alone && !direct_address_.empty() && kept > 0;
  if (awaits_preferred_) {
    preferred_ = hint_;
    round_at_ += 3 * round_trip_ns_;
  }
  for (OpenDial& dial : dials_) {
    if (dial.is_kept() && dial.deadline == kNeverLocal && !awaits_preferred_) Poll(now, dial);
  }
  // One node of a majority hears of any leader.
  const bool has_majority =
      !members_.empty() && 2 * kept > members_.size() && now < AddMs(kept_at_, kRestMsMax);
  const bool has_enough = (has_head_start ? kept > 0 : has_majority) || IsPatient(now);
  const auto dial_next = [&](const std::vector<std::string>& list, size_t& next, Slot slot) {
    for (size_t left = has_enough ? 0 : list.size(); left > 0; --left, ++next) {
      const std::string& address = list[next % list.size()];
      if (Rests(now, address)) continue;
      if (StartDial(now, address, slot)) ++next;
      return;
    }
  };
  if (!is_hint_alone) dial_next(options_.endpoints, next_endpoint_, Slot::kShortEndpoint);
  if (!hint_.empty()) {
    if (Rests(now, hint_) || StartDial(now, hint_, Slot::kShortLearned)) hint_.clear();
  } else if (!has_head_start) {
    dial_next(learned_, next_learned_, Slot::kShortLearned);
  }
}

bool LeaderFinder::StartDial(LocalTime now, const std::string& address, Slot short_slot) {
  const bool is_long = CountOf(Slot::kLong) < kLongDialsMax;
  if (!is_long && CountOf(short_slot) > 0) return false;
  dials_.push_back(
      {.link = ++last_link_, .address = address, .slot = is_long ? Slot::kLong : short_slot});
  StartClock(now, dials_.back());
  actions_.dial.push_back({.link = last_link_, .address = address});
  return true;
}

// A short dial has less time to connect. It costs no handshake until then, and a new one notices the
// end of a silence sooner than TCP's retransmission.
void LeaderFinder::StartClock(LocalTime now, OpenDial& dial) const {
  dial.began_at = now;
  const int64_t limit_ns = LimitMs(dial) * kNanosPerMilli;
  dial.deadline =
      now + (dial.slot == Slot::kLong
                 ? limit_ns + 3 * round_trip_ns_
                 : std::max({kRoundMs * kNanosPerMilli, limit_ns / 2, 2 * round_trip_ns_}));
}

int64_t LeaderFinder::LimitMs(const OpenDial& dial) const {
  if (dial.is_awaited) return ConnectTimeoutMs();
  if (dial.slot == Slot::kLong) return options_.silence_ms.value_or(ConnectTimeoutMs());
  const int64_t searched_ms = (dial.began_at - search_began_at_) / kNanosPerMilli;
  return std::min(ConnectTimeoutMs(), std::clamp(searched_ms / 4, kRoundMs, kShortDialMsMax));
}

int64_t LeaderFinder::ConnectTimeoutMs() const {
  return std::min(options_.connect_timeout_ms, kDurationMsMax);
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
  const auto is_put_off = [](const OpenDial& dial) {
    return !dial.is_kept() && dial.deadline == kNeverLocal;
  };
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
  // A member that has accepted a connection is busy or frozen.
  dial->is_awaited = IsOfOneMember(dial->address);
  // A new client has measured no round trip yet, so the connect serves as one.
  const int64_t connect_ns = std::min(now - dial->began_at, kRoundTripNsMax);
  if (dial->deadline != kNeverLocal) {
    dial->deadline =
        AddMs(dial->began_at, LimitMs(*dial)) + 3 * std::max(connect_ns, round_trip_ns_);
  }
  RequestEncoder().Hello(hello, options_.greeting, cluster_id_.value(), identity.access_token,
                         /*wants_relay=*/!options_.any_node);
  return hello;
}

// Behind a balancer, a holder must get past a node that freezes in the middle of a handshake.
void LeaderFinder::OnHandshake(LocalTime now, LinkId link, bool has_holds) {
  OpenDial* const dial = Find(link);
  if (dial == nullptr || dial->is_kept() || (has_holds && !dial->is_awaited)) return;
  dial->is_awaited = true;
  dial->deadline = std::max(dial->deadline, AddMs(now, ConnectTimeoutMs()));
}

bool LeaderFinder::IsAwaitingNode() const {
  return std::ranges::any_of(dials_, &OpenDial::is_awaited);
}

std::optional<LeaderFinder::Found> LeaderFinder::OnBytes(LocalTime now, LinkId link,
                                                         absl::string_view bytes) {
  OpenDial* const dial = Find(link);
  if (dial == nullptr || !dial->connected_at) return std::nullopt;
  dial->decoder.Feed(bytes);
  FrameView frame;
  FrameDecoder::Result result = dial->decoder.Next(&frame);
  // A link that was taken back may still carry replies and pushes.
  while (result == FrameDecoder::Result::kFrame && dial->is_kept() &&
         frame.header.opcode != Opcode::kHello && frame.header.opcode != Opcode::kReason) {
    result = dial->decoder.Next(&frame);
  }
  if (result == FrameDecoder::Result::kNeedMore) return std::nullopt;
  if (result == FrameDecoder::Result::kError) {
    errors_.Note(dial->address, kNotLockd);
  } else if (std::optional<NodeHello> hello = ReadHello(dial->address, frame)) {
    return OnHello(now, *dial, *std::move(hello));
  }
  actions_.Close(link);
  Fail(now, link);
  return std::nullopt;
}

std::optional<LeaderFinder::Found> LeaderFinder::OnHello(LocalTime now, OpenDial& dial,
                                                         NodeHello hello) {
  const LinkId link = dial.link;
  hello.is_repeated = dial.is_kept();
  if (!hello.is_repeated) {
    dial.node = hello.node;
    dial.handshake_ns = now - dial.began_at;
    dial.hello_ns = now - *dial.connected_at;
  }
  const bool is_usable = IsUsable(now, hello);
  if (is_usable && !PrefersLeader(now, dial, hello)) {
    direct_address_ = hello.own_address == dial.address ? dial.address : "";
    if (hello.leader_address == preferred_ && IsConnectedTo(preferred_)) {
      // The leader is slow, and an early move would add to its load.
      approached_ = preferred_;
      approach_ms_ = kApproachMsMax;
    }
    Found found{.link = link,
                .address = std::move(dial.address),
                .hello = std::move(hello),
                .decoder = std::move(dial.decoder),
                .handshake_ns = dial.handshake_ns,
                .hello_ns = dial.hello_ns,
                .identity = std::move(dial.identity)};
    found.decoder.set_frame_bytes_max(kClientFrameBytesMax);
    Choose(link, found.address);
    return found;
  }
  const std::string& leader = hello.leader_address;
  if (!leader.empty()) {
    errors_.NoteLeaderElsewhere(dial.address, leader);
  } else if (hello.offers_poll) {
    errors_.Note(dial.address, kNoLeader);
  } else {
    errors_.NoteSilence(dial.address, kNoLeader);  // An error of this node explains more.
  }
  if (!hello.offers_poll || mode_ != Mode::kSearching || !(is_usable || leader.empty())) {
    actions_.Close(link);
    Fail(now, link, leader == dial.address ? "" : leader);
    return std::nullopt;
  }
  dial.deadline = kNeverLocal;
  if (leader.empty()) Poll(now, dial);
  if (!hello.is_repeated) Keep(now, dial);
  if (!leader.empty() && leader != preferred_) {
    CloseIf([&leader](const OpenDial& other) {
      return !other.is_kept() && !(other.connected_at && other.address == leader);
    });
    answers_[leader] = {.node = hello.leader, .rests_until = kNeverLocal};
    hint_ = leader;
    has_head_start_ = true;
    StartRound(now);
  }
  return std::nullopt;
}

// A relay and the later move to the leader cost two handshakes, and take as long as one dial.
bool LeaderFinder::PrefersLeader(LocalTime now, const OpenDial& dial,
                                 const NodeHello& hello) const {
  const std::string& leader = hello.leader_address;
  return !direct_address_.empty() && hello.offers_poll && IsAddress(leader) &&
         leader != dial.address &&
         (leader != preferred_ || awaits_preferred_ || IsPatient(now, leader));
}

// After the leader has failed, another member that accepts a connection is probably busy with the
// other clients, and further dials would only add to the work of the nodes. But a larger cluster
// also works with a frozen follower or learner, so the search needs half of the members.
bool LeaderFinder::IsPatient(LocalTime now, absl::string_view address) const {
  if (direct_address_.empty() || now >= search_began_at_ + patience_ns_) return false;
  const auto accepted = std::ranges::count_if(dials_, [&](const OpenDial& dial) {
    return dial.connected_at && dial.address != direct_address_ && IsOfOneMember(dial.address) &&
           (address.empty() || (dial.address == address && !dial.is_kept()));
  });
  return accepted > 0 && (!address.empty() || accepted >= std::ssize(members_) / 2);
}

bool LeaderFinder::IsConnectedTo(const std::string& address) const {
  return std::ranges::any_of(
      dials_, [&](const OpenDial& dial) { return dial.connected_at && dial.address == address; });
}

bool LeaderFinder::IsUsable(LocalTime now, const NodeHello& hello) const {
  if (options_.any_node || hello.leads()) return true;
  if (mode_ == Mode::kApproaching) return false;
  if (now < AddMs(search_began_at_, options_.relay_after_ms)) return false;
  if (!hello.leader_address.empty()) return hello.offers_relay;
  return !hello.offers_poll && dials_.size() == 1;  // Its error will explain the outage.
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
    // The next search starts at any other endpoint, so that a crowd spreads over the nodes.
    next_endpoint_ = static_cast<size_t>(endpoint - all.begin()) + 1;
    if (all.size() > 2) next_endpoint_ += random_.Below(all.size() - 1);
  }
  Forget(link);
  Stop();
  return true;
}

// ---- Kept links

void LeaderFinder::Keep(LocalTime now, OpenDial& dial) {
  dial.slot = Slot::kKept;
  kept_at_ = now;
  const bool is_own = IsOfOneMember(dial.address);
  const int64_t rest_ms =
      std::clamp((now - search_began_at_) / kNanosPerMilli / 2, kRoundMs, kRestMsMax);
  answers_[dial.address] = {.node = dial.node,
                            .rests_until = is_own ? kNeverLocal : AddMs(now, rest_ms)};
  CloseIf([link = dial.link, node = dial.node](const OpenDial& other) {
    return other.is_kept() && other.node == node && other.link != link;
  });
}

void LeaderFinder::Poll(LocalTime now, OpenDial& dial) {
  dial.deadline = AddMs(now, kPollTimeoutMs) + std::max(round_trip_ns_, dial.hello_ns);
  actions_.poll.push_back(dial.link);
}

bool LeaderFinder::Rests(LocalTime now, const std::string& address) const {
  const auto answer = answers_.find(address);
  const bool has_answered = answer != answers_.end() && now < answer->second.rests_until;
  return std::any_of(dials_.begin(), dials_.end(), [&](const OpenDial& dial) {
    return dial.is_kept() ? has_answered && dial.node == answer->second.node
                          : dial.is_awaited && dial.address == address;
  });
}

bool LeaderFinder::IsOfOneMember(const std::string& address) const {
  return std::count(members_.begin(), members_.end(), address) == 1;
}

// ---- All links

void LeaderFinder::NoteSilence() {
  for (const OpenDial& dial : dials_) NoteSilence(dial);
}

void LeaderFinder::NoteSilence(const OpenDial& dial) {
  if (dial.is_kept() || dial.deadline == kNeverLocal) return;
  errors_.NoteSilence(dial.address, dial.connected_at ? kSilentProcess : kNoAnswer);
}

LeaderFinder::OpenDial* LeaderFinder::Find(LinkId link) {
  const auto has_link = [link](const OpenDial& dial) { return dial.link == link; };
  const auto found = std::find_if(dials_.begin(), dials_.end(), has_link);
  return found == dials_.end() ? nullptr : &*found;
}

size_t LeaderFinder::CountOf(Slot slot) const {
  const auto has_slot = [slot](const OpenDial& dial) { return dial.slot == slot; };
  return static_cast<size_t>(std::count_if(dials_.begin(), dials_.end(), has_slot));
}

void LeaderFinder::CloseIf(absl::FunctionRef<bool(const OpenDial&)> is_unwanted) {
  std::erase_if(dials_, [&](const OpenDial& dial) {
    if (!is_unwanted(dial)) return false;
    actions_.Close(dial.link);
    return true;
  });
}

void LeaderFinder::Forget(LinkId link) {
  std::erase(actions_.poll, link);
  std::erase_if(dials_, [link](const OpenDial& dial) { return dial.link == link; });
}

}  // namespace lockd::client
