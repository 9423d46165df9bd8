#include "server/node/peers/peer_links.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/reach.h"
#include "protocol/limits.h"

namespace lockd::node {
namespace {

constexpr FrameHeader HeaderOf(Opcode opcode, uint8_t flags = 0) {
  return {.opcode = opcode, .flags = flags, .group = {}, .request_id = 0};
}

template <typename Message>
[[nodiscard]] bool Parse(const FrameView& frame, Message* message) {
  return message->ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size()));
}

std::optional<raft::SnapshotId> RestoredFrom(const pb::PeerHello& hello) {
  if (!hello.has_restored_from()) return std::nullopt;
  return SnapshotFromWire(hello.restored_from());
}

PeerClaim ClaimOf(const pb::PeerHello& hello) {
  return {.node_id = NodeId{hello.node_id()},
          .cluster_name = hello.cluster_name(),
          .cluster_id = ClusterId{hello.cluster_id()},
          .incarnation = Incarnation{hello.incarnation()},
          .has_log = hello.has_log(),
          .term = raft::Term{hello.term()},
          .your_incarnation = Incarnation{hello.your_incarnation()},
          .client_address = hello.client_address(),
          .peer_address = hello.peer_address(),
          .feature_level_max = hello.feature_level_max(),
          .removed_you = hello.removed_you(),
          .restored_from = RestoredFrom(hello),
          .you_moved = hello.you_moved(),
          .last_index = raft::Index{hello.last_index()}};
}

std::vector<NodeId> SilentMembersIn(const pb::PeerHello& hello) {
  std::vector<NodeId> members;
  for (const uint64_t id : hello.silent_members()) {
    if (members.size() < kMembersMax) members.emplace_back(id);
  }
  return members;
}

bool IsPreVote(const raft::Message& message) {
  const auto* const request = std::get_if<raft::VoteRequest>(&message.body);
  const auto* const reply = std::get_if<raft::VoteReply>(&message.body);
  return (request != nullptr && request->pre_vote) || (reply != nullptr && reply->pre_vote);
}

}  // namespace

void PeerLinks::OnDialed(NodeId peer, PeerLinkId id) {
  dial_policy_.OnConnected(peer);
  links_[id] = Link{.is_dialed = true,
                    .dialed = peer,
                    .peer = peer,
                    .is_greeted = false,
                    .is_new = false,
                    .features = 0,
                    .has_disk_space = false,
                    .has_slow_disk = false,
                    .said = {},
                    .hello_deadline = {}};
  refused_.erase(peer);
  // Whoever accepts may be somebody else: a link that works gives way when this one is greeted.
  // One that only looks who is there takes no other's place before it is this node that answers.
  if (!formation_.addresses().IsChecked(peer)) CloseOlder(id, links_[id], /*greeted_too=*/false);
  SayHello(id, links_[id]);  // the link may have moved: others are gone
}

void PeerLinks::OnAccepted(PeerLinkId id, LinkSecurity security) {
  links_[id] = Link{};
  links_[id].security = security;
  const auto accepted = std::count_if(links_.begin(), links_.end(),
                                      [](const auto& entry) { return !entry.second.is_dialed; });
  if (static_cast<size_t>(accepted) > options_.accepted_links_max) CloseOldestStranger();
}

std::optional<LinkSecurity> PeerLinks::GiveUpNewLink(PeerLinkId id) {
  const auto place = links_.find(id);
  if (place == links_.end() || place->second.is_dialed || place->second.is_greeted)
    return std::nullopt;
  const LinkSecurity security = place->second.security;
  Forget(id);
  return security;
}

// When all others are members', that is the newest link.
void PeerLinks::CloseOldestStranger() {
  const auto stranger = std::find_if(links_.begin(), links_.end(), [](const auto& entry) {
    return !entry.second.is_dialed && !entry.second.is_greeted;
  });
  if (stranger == links_.end()) return;
  const PeerLinkId id = stranger->first;
  outbox_.ClosePeer(id);
  Forget(id);
}

std::optional<PeerMessage> PeerLinks::OnFrame(PeerLinkId id, const FrameView& frame) {
  const auto place = links_.find(id);
  if (place == links_.end()) return std::nullopt;
  frame_deadlines_.OnWhole(id);
  Link& link = place->second;
  if (frame.header.opcode == Opcode::kHello) {
    OnHello(id, link, frame);
    return std::nullopt;
  }
  if (frame.header.opcode == Opcode::kReason) {
    OnReason(id, link, frame);
    return std::nullopt;
  }
  if (!link.is_greeted || link.is_dialed || !frame.header.group.is_zero()) {
    Refuse(id, pb::ERROR_CODE_PROTOCOL,
           absl::StrCat("a ", OpcodeName(frame.header.opcode),
                        " frame is not allowed on this connection"));
    return std::nullopt;
  }
  // Not an offence: the sender cannot know what this node has applied, and whether it waits.
  if (!formation_.ListensTo(link.peer)) return std::nullopt;
  return ReadMessage(id, link, frame);
}

std::optional<PeerMessage> PeerLinks::ReadMessage(PeerLinkId id, const Link& link,
                                                  const FrameView& frame) {
  std::optional<PeerMessage> read;
  absl::Status status;
  if (IsDigestFrame(frame.header.opcode)) {
    const absl::StatusOr<std::optional<DigestMessage>> message =
        ParseDigestMessage(link.peer, options_.node_id, frame);
    if (message.ok() && message->has_value()) {
      read.emplace(std::in_place_type<DigestMessage>, **message);
    }
    status = message.status();
  } else if (frame.header.opcode == Opcode::kProbe) {
    if (pb::PeerProbe probe; Parse(frame, &probe)) {
      delays_.OnProbe(link.peer, probe);
    } else {
      status = absl::InvalidArgumentError("a malformed probe frame");
    }
  } else if (frame.header.opcode == Opcode::kPolicyOverride) {
    OverrideMessage message{.from = link.peer, .to = options_.node_id, .wire = {}};
    if (Parse(frame, &message.wire)) return message;
    status = absl::InvalidArgumentError("a malformed policy-override frame");
  } else {
    absl::StatusOr<raft::Message> message = ParseRaftMessage(link.peer, options_.node_id, frame);
    status = message.status();
    if (message.ok()) read.emplace(std::in_place_type<raft::Message>, *std::move(message));
  }
  if (!status.ok()) Refuse(id, pb::ERROR_CODE_PROTOCOL, std::string(status.message()));
  return read;
}

void PeerLinks::OnHello(PeerLinkId id, Link& link, const FrameView& frame) {
  pb::PeerHello hello;
  const bool is_parsed = Parse(frame, &hello);
  if (is_parsed && hello.magic() == kClientMagic) {
    Refuse(id, pb::ERROR_CODE_PROTOCOL,
           absl::StrCat("this is lockd's peer port; clients connect to ", options_.client_address));
    return;
  }
  if (!is_parsed || hello.magic() != kPeerMagic) {
    Refuse(id, pb::ERROR_CODE_PROTOCOL,
           "this is lockd's peer port, but the other side is not a lockd node");
    return;
  }
  if (hello.version_min() > kProtocolVersionMax || hello.version_max() < kProtocolVersionMin) {
    Refuse(
        id, pb::ERROR_CODE_PROTOCOL,
        absl::StrCat("no common protocol version: ", hello.version_min(), "..", hello.version_max(),
                     " and ", kProtocolVersionMin, "..", kProtocolVersionMax));
    return;
  }
  const PeerClaim claim = ClaimOf(hello);
  const bool is_first = !link.is_greeted;
  if (!link.peer.is_zero() && link.peer != claim.node_id) {
    Refuse(id, pb::ERROR_CODE_IDENTITY,
           absl::StrCat("expected node ", link.peer, ", but this is node ", claim.node_id));
    return;
  }
  if (hello.to_node_id() != 0 && NodeId{hello.to_node_id()} != options_.node_id) {
    Refuse(id, pb::ERROR_CODE_IDENTITY,
           absl::StrCat("node ", hello.to_node_id(), " was expected here, but this is node ",
                        options_.node_id));
    return;
  }
  link.peer = claim.node_id;
  link.is_new = claim.is_new();
  const Move move = JudgeMove(id, claim);
  if (!move.flaw.empty()) {
    Refuse(id, pb::ERROR_CODE_IDENTITY, move.flaw);
    return;
  }
  if (hello.to_node_id() != 0 && link.security != LinkSecurity::kLacksCertificate &&
      ShowsOtherCluster(claim)) {
    is_expected_elsewhere_ = true;
  }
  if (formation_.is_forming_alone()) {
    Refuse(id, pb::ERROR_CODE_IDENTITY,
           absl::StrCat(
               "node ", options_.node_id,
               " was started without --join or other nodes in --peers, so it joins no cluster; "
               "if this persists, see its log"));
    return;
  }
  // If this node became the leader, it would raise the level, and that peer would exit.
  if (claim.feature_level_max < options_.feature_level_min) {
    Refuse(id, pb::ERROR_CODE_PROTOCOL,
           absl::StrCat("node ", claim.node_id, " supports only feature level ",
                        claim.feature_level_max, ", but node ", options_.node_id, " needs level ",
                        options_.feature_level_min, "; if the cluster is below that level, first ",
                        "reinstall the previous version on node ", options_.node_id,
                        "; then restart node ", claim.node_id, " without --feature-level-max"));
    return;
  }
  const Verdict verdict = formation_.OnHello(claim);
  // The answer comes before a refusal: it tells the other side what is wrong with it.
  if (!link.is_dialed && is_first) SayHello(id, link);
  switch (verdict.kind) {
    case Verdict::Kind::kAccepted:
      break;
    case Verdict::Kind::kWrongIdentity:
      Refuse(id, pb::ERROR_CODE_IDENTITY, verdict.message);
      return;
    case Verdict::Kind::kWrongCluster:
      Refuse(id, pb::ERROR_CODE_WRONG_CLUSTER, verdict.message);
      return;
    case Verdict::Kind::kFatal:
    case Verdict::Kind::kRemoved:
      outbox_.Die(kExitRemoved, verdict.message);
      return;
  }
  link.is_greeted = true;
  link.features = hello.features();
  link.has_disk_space = hello.has_disk_space();
  link.has_slow_disk = hello.has_slow_disk();
  link.silent_members = SilentMembersIn(hello);
  link.feedback = {.address_works = hello.your_client_address_works(),
                   .address_fails = hello.your_client_address_fails(),
                   .is_stalled = hello.you_are_stalled()};
  refused_.erase(claim.node_id);
  link.hello_deadline.reset();
  // Else it may refuse this node as before, at every attempt.
  if (formation_.ListensTo(claim.node_id)) warned_.erase(claim.node_id);
  if (!is_first) return;
  if (!link.is_dialed) dial_policy_.OnPeerUpdate(link.peer);
  if (link.is_dialed && !link.dialed.is_zero()) formation_.addresses().OnReached(link.dialed);
  CloseOlder(id, link, /*greeted_too=*/true);
  for (const PeerLinkId other : move.others) {
    if (links_.contains(other)) Refuse(other, pb::ERROR_CODE_IDENTITY, move.flaw_of_others);
  }
}

// A node that has granted nothing yet loses nothing by waiting, so it needs less evidence.
bool PeerLinks::ShowsOtherCluster(const PeerClaim& claim) const {
  if (claim.cluster_name != options_.cluster_name) return false;
  if (formation_.delays_founding()) return true;
  // Every single node has the id 1 by default, so that id alone is no evidence.
  return !claim.cluster_id.is_zero() && claim.cluster_id != formation_.cluster_id() &&
         (options_.node_id != NodeId{1} || !claim.your_incarnation.is_zero());
}

PeerLinks::Move PeerLinks::JudgeMove(PeerLinkId id, const PeerClaim& claim) const {
  const PeerClaim* const known = formation_.ClaimOf(claim.node_id);
  if (known == nullptr || known->incarnation != claim.incarnation || claim.peer_address.empty() ||
      known->peer_address.empty() || known->peer_address == claim.peer_address) {
    return {};
  }
  const std::string both =
      absl::StrCat("node ", claim.node_id, " at ", claim.peer_address,
                   " has the data directory of node ", claim.node_id, " at ", known->peer_address);
  Move move;
  // A process always says the same address, so these are links of the other one.
  for (const auto& [other_id, other] : links_) {
    if (other_id != id && other.is_greeted && other.peer == claim.node_id) {
      move.others.push_back(other_id);
    }
  }
  if (!move.others.empty()) {
    const bool is_where_registered =
        formation_.RegisteredAddress(claim.node_id) == claim.peer_address;
    (is_where_registered ? move.flaw_of_others : move.flaw) = absl::StrCat(
        both,
        ", and both are running: one is a copy, as of a cloned machine. Stop the copy, "
        "and start it only with an empty directory, as a new member");
  }
  // In a later term than this leader's the end of its log may have been replaced.
  const raft::Index acknowledged =
      acknowledged_by_ ? acknowledged_by_(claim.node_id) : raft::Index{0};
  if (!claim.last_index.is_zero() && claim.last_index < acknowledged && claim.term <= term_) {
    move.flaw = absl::StrCat(both, ", but an older state of it: its log ends with entry ",
                             claim.last_index, ", and entries up to ", acknowledged,
                             " were acknowledged. Start the node with its newest directory, or "
                             "remove it (lockctl member remove ",
                             claim.node_id, ") and add a new one");
  }
  return move;
}

void PeerLinks::OnReason(PeerLinkId id, const Link& link, const FrameView& frame) {
  pb::Reason reason;
  // Behind a good hello it may come at every attempt, and the hello forgets what was said.
  LocalTime* const next_at = link.is_greeted ? &next_reason_at_[link.peer] : nullptr;
  const bool is_parsed = Parse(frame, &reason);
  if (is_parsed) RecordRejection(link, reason.code(), reason.message());
  if (is_parsed && (next_at == nullptr || now_ >= *next_at)) {
    Warn(link, absl::StrCat("node ", link.peer, " refuses the connection"), reason.message());
    if (next_at != nullptr) *next_at = now_ + kAlarmMs * kNanosPerMilli;
  }
  outbox_.ClosePeer(id);
  Forget(id);
}

// Whatever broke the peer's link has probably stalled this node's too, and at a distance the kernel
// can take a second longer to give that up. So a new dial starts now, beside the old link.
void PeerLinks::OnClosed(PeerLinkId id) {
  const auto place = links_.find(id);
  if (place == links_.end()) return;
  const Link& link = place->second;
  if (!link.is_dialed && link.is_greeted) dial_policy_.OnBroken(link.peer, /*was_greeted=*/true);
  Forget(id);
}

void PeerLinks::OnGarbage(PeerLinkId id, const absl::Status& error) {
  if (links_.contains(id)) {
    Refuse(id, pb::ERROR_CODE_PROTOCOL, std::string(error.message()));
  }
}

bool PeerLinks::IsGone(NodeId peer) const {
  return refused_.contains(peer) &&
         std::none_of(links_.begin(), links_.end(), [peer](const auto& entry) {
           return entry.second.peer == peer && (entry.second.is_dialed || entry.second.is_greeted);
         });
}

bool PeerLinks::HasDiskSpace(NodeId peer) const {
  bool is_said = false;
  for (const auto& [id, link] : links_) {
    if (link.peer != peer || !link.is_greeted) continue;
    if (!link.has_disk_space) return false;
    is_said = true;
  }
  return is_said;
}

bool PeerLinks::HasSlowDisk(NodeId peer) const {
  return std::any_of(links_.begin(), links_.end(), [peer](const auto& entry) {
    return entry.second.peer == peer && entry.second.has_slow_disk;
  });
}

bool PeerLinks::HasAnyLink(NodeId peer) const {
  return std::any_of(links_.begin(), links_.end(), [peer](const auto& entry) {
    return entry.second.is_greeted && entry.second.peer == peer;
  });
}

void PeerLinks::SetSilentMembers(std::vector<NodeId> members) {
  if (members.size() > kSilentMembersMax) members.resize(kSilentMembersMax);
  if (members == silent_members_) return;
  silent_members_ = std::move(members);
  ++silent_members_version_;
}

const std::vector<NodeId>* PeerLinks::SilentMembersOf(NodeId peer) const {
  for (const auto& [id, link] : links_) {
    if (!link.is_dialed && link.peer == peer && link.silent_members) return &*link.silent_members;
  }
  return nullptr;
}

PeerLinks::Feedback PeerLinks::FeedbackFrom(NodeId peer) const {
  const auto link = LinkTo(peer);
  return link == links_.end() ? Feedback{} : link->second.feedback;
}

void PeerLinks::RecordRejection(const Link& link, pb::ErrorCode code, const std::string& reason) {
  if (!link.is_dialed || code == pb::ERROR_CODE_TIMEOUT) return;
  rejections_[link.dialed] = {.is_other_cluster = code == pb::ERROR_CODE_WRONG_CLUSTER,
                              .reason = reason.substr(0, kHelloFrameBytesMax),
                              .at = now_};
}

const PeerLinks::Rejection* PeerLinks::RejectionOf(NodeId peer) const {
  const auto found = rejections_.find(peer);
  if (found == rejections_.end() || now_ >= AddMs(found->second.at, kRejectionShownMs)) {
    return nullptr;
  }
  return &found->second;
}

NodeId PeerLinks::FirstWithout(uint64_t feature) const {
  if ((options_.peer_features & feature) == 0) return options_.node_id;
  for (const auto& [id, link] : links_) {
    if (link.is_greeted && (link.features & feature) == 0) return link.peer;
  }
  return NodeId{0};
}

PeerLinkId PeerLinks::LinkForRelaysTo(NodeId peer) const {
  const auto link = LinkTo(peer);
  return link == links_.end() ? PeerLinkId{0} : link->first;
}

uint64_t PeerLinks::FeaturesOf(NodeId peer) const {
  const auto link = LinkTo(peer);
  return link == links_.end() ? 0 : link->second.features;
}

size_t PeerLinks::FrameBytesMax(PeerLinkId id) const {
  const auto place = links_.find(id);
  const bool is_greeted = place != links_.end() && place->second.is_greeted;
  return is_greeted ? kPeerFrameBytesMax : kHelloFrameBytesMax;
}

void PeerLinks::SetOwnProgress(bool has_log, raft::Term term, raft::Index last_index) {
  has_log_ = has_log;
  term_ = term;
  last_index_ = last_index;
}

void PeerLinks::OnTime(LocalTime now) {
  now_ = now;
  std::vector<PeerLinkId> late;
  for (auto& [id, link] : links_) {
    if (link.said) SayHello(id, link);
    if (link.is_greeted) continue;
    if (!link.hello_deadline) {
      const int64_t patience_ms = link.is_dialed ? silence_ms_ : options_.hello_timeout_ms;
      link.hello_deadline = now + patience_ms * kNanosPerMilli;
    } else if (now >= *link.hello_deadline) {
      if (link.is_dialed) LOCKD_REACH(kDialledNodeNeverAnswers);
      late.push_back(id);
    }
  }
  for (const PeerLinkId id : late) Refuse(id, pb::ERROR_CODE_TIMEOUT, "the hello timed out");
  for (const PeerLinkId id : frame_deadlines_.TakeLate(now)) {
    Refuse(id, pb::ERROR_CODE_TIMEOUT, "timed out waiting for the rest of a frame");
  }
  AddressBook& addresses = formation_.addresses();
  for (PeerDial& dial : dial_policy_.TakeDue(formation_.peers(), now)) {
    dial.address = addresses.NextFor({.node_id = dial.peer, .peer_address = dial.address});
    outbox_.Dial(std::move(dial));
  }
  for (PeerDial& dial : addresses.TakeChecks(formation_.peers())) outbox_.Dial(std::move(dial));
}

LocalTime PeerLinks::NextWakeup() const {
  LocalTime next = std::min(frame_deadlines_.NextWakeup(), dial_policy_.NextWakeup());
  for (const auto& [id, link] : links_) {
    if (link.hello_deadline) next = std::min(next, *link.hello_deadline);
  }
  return next;
}

PeerLinks::News PeerLinks::NewsFor(const Link& link) const {
  News news{.cluster_id = formation_.cluster_id(),
            .your_incarnation = {},
            .has_log = has_log_,
            .has_term = !term_.is_zero(),
            .removed_you = !link.peer.is_zero() && formation_.IsRemoved(link.peer),
            .has_disk_space = has_disk_space_,
            .has_slow_disk = has_slow_disk_,
            .you_moved = formation_.HasLeft(link.peer),
            .silent_members_version = silent_members_version_};
  // It may never have been one.
  if (link.is_new && formation_.IsAlone()) news.removed_you = false;
  // Without a cluster id there is no cluster that could have registered anybody: what the log holds
  // may yet be replaced.
  if (!news.cluster_id.is_zero()) {
    news.your_incarnation = formation_.RegisteredIncarnation(link.peer);
  }
  if (const auto found = feedback_.find(link.peer); found != feedback_.end()) {
    news.feedback = found->second;
  }
  return news;
}

void PeerLinks::SayHello(PeerLinkId id, Link& link) {
  const News news = NewsFor(link);
  if (link.said == news) return;
  link.said = news;
  pb::PeerHello hello;
  hello.set_magic(kPeerMagic);
  hello.set_version_min(kProtocolVersionMin);
  hello.set_version_max(kProtocolVersionMax);
  hello.set_features(options_.peer_features);
  hello.set_cluster_id(news.cluster_id.value());
  hello.set_cluster_name(options_.cluster_name);
  hello.set_node_id(options_.node_id.value());
  hello.set_incarnation(options_.incarnation.value());
  hello.set_has_log(news.has_log);
  hello.set_term(term_.value());
  hello.set_client_address(options_.client_address);
  hello.set_peer_address(options_.peer_address);
  hello.set_your_incarnation(news.your_incarnation.value());
  hello.set_feature_level_max(options_.feature_level_max);
  if (link.is_dialed) hello.set_to_node_id(link.peer.value());
  hello.set_is_answer(!link.is_dialed);
  hello.set_removed_you(news.removed_you);
  hello.set_has_disk_space(news.has_disk_space);
  hello.set_has_slow_disk(news.has_slow_disk);
  hello.set_you_moved(news.you_moved);
  hello.set_last_index(last_index_.value());
  hello.set_your_client_address_works(news.feedback.address_works);
  hello.set_your_client_address_fails(news.feedback.address_fails);
  hello.set_you_are_stalled(news.feedback.is_stalled);
  hello.set_lists_silent_members(true);
  for (const NodeId member : silent_members_) hello.add_silent_members(member.value());
  if (options_.restored_from) SetSnapshot(*options_.restored_from, hello.mutable_restored_from());
  outbox_.SendToPeer(id, HeaderOf(Opcode::kHello, link.is_dialed ? 0 : kFlagReply), hello);
}

void PeerLinks::OnObjection(const raft::Objection& objection) {
  if (objection.is_impossible) {
    const auto link = std::find_if(links_.begin(), links_.end(), [&objection](const auto& each) {
      return !each.second.is_dialed && each.second.is_greeted && each.second.peer == objection.to;
    });
    if (link != links_.end()) {
      Dismiss(link->first, pb::ERROR_CODE_PROTOCOL,
              absl::StrCat("node ", options_.node_id,
                           objection.is_own_log_short
                               ? " lacks entries that it has acknowledged: "
                               : " received a message that violates the protocol: ",
                           objection.why));
    }
  }
  Alarms& alarms = alarms_[objection.to];
  if (now_ < alarms.next_at) {
    ++alarms.passed_over;
    return;
  }
  alarms.next_at = now_ + kAlarmMs * kNanosPerMilli;
  const uint64_t others = std::exchange(alarms.passed_over, 0);
  const std::string finding =
      objection.is_own_log_short
          ? absl::StrCat(
                "this node lacks entries that it has acknowledged to node ", objection.to,
                ", probably because its data directory is an old copy, and must be replaced: ")
          : absl::StrCat("node ", objection.to, " sent a message that was rejected: ");
  outbox_.Warn(
      absl::StrCat("ALARM: ", finding, objection.why,
                   others == 0 ? std::string()
                               : absl::StrCat(" (and ", others, " times since the last alarm)"),
                   objection.is_impossible ? "; its connection is closed" : "",
                   ". See docs/operations/troubleshooting.md, \"A peer is rejected\""),
      {{"peer", absl::StrCat(objection.to)}, {"reason", objection.why}});
}

void PeerLinks::Refuse(PeerLinkId id, pb::ErrorCode code, const std::string& message) {
  Warn(links_[id], "peer connection refused", message);
  RecordRejection(links_[id], code, message);
  Dismiss(id, code, message);
}

void PeerLinks::Dismiss(PeerLinkId id, pb::ErrorCode code, const std::string& message) {
  pb::Reason reason;
  reason.set_code(code);
  reason.set_message(message);
  outbox_.SendToPeer(id, HeaderOf(Opcode::kReason), reason);
  outbox_.ClosePeer(id);
  Forget(id);
}

void PeerLinks::CloseOlder(PeerLinkId id, const Link& link, bool greeted_too) {
  std::vector<PeerLinkId> older;
  for (const auto& [other_id, other] : links_) {
    if (other_id != id && other.peer == link.peer && other.is_dialed == link.is_dialed &&
        (greeted_too || !other.is_greeted)) {
      older.push_back(other_id);
    }
  }
  for (const PeerLinkId other_id : older) {
    outbox_.ClosePeer(other_id);
    Forget(other_id);
  }
}

void PeerLinks::Forget(PeerLinkId id) {
  frame_deadlines_.OnWhole(id);
  const auto place = links_.find(id);
  if (place == links_.end()) return;
  const Link link = place->second;
  links_.erase(place);
  if (link.is_dialed && !link.is_greeted) formation_.addresses().OnMissed(link.dialed);
  if (!link.is_dialed) {
    if (link.is_greeted) dial_policy_.OnPeerUpdate(link.peer);
    return;
  }
  // Another one has taken its place, or has not.
  const bool is_replaced = std::any_of(links_.begin(), links_.end(), [&link](const auto& entry) {
    return entry.second.is_dialed && entry.second.dialed == link.dialed;
  });
  if (!is_replaced) dial_policy_.OnBroken(link.dialed, link.is_greeted);
}

void PeerLinks::Warn(const Link& link, absl::string_view what, const std::string& reason) {
  const std::string text = absl::StrCat(what, ": ", reason);
  // On a link that was accepted and not greeted, the peer is who it says it is and nobody knows it.
  const bool is_stranger = !link.is_dialed && !link.is_greeted;
  std::string& last = is_stranger ? strangers_.last : warned_[link.peer];
  if (last == text) return;
  if (is_stranger && now_ < strangers_.next_at) {
    ++strangers_.passed_over;
    return;
  }
  last = text;
  if (!is_stranger) {
    outbox_.Warn(text, {{"peer", absl::StrCat(link.peer)}, {"reason", reason}});
    return;
  }
  strangers_.next_at = now_ + kStrangerWarningMs * kNanosPerMilli;
  const uint64_t others = std::exchange(strangers_.passed_over, 0);
  outbox_.Warn(others == 0 ? text : absl::StrCat(text, " (and ", others, " others)"),
               {{"reason", reason}});
}

absl::btree_map<PeerLinkId, PeerLinks::Link>::const_iterator PeerLinks::LinkTo(NodeId peer) const {
  const auto found = std::find_if(links_.begin(), links_.end(), [peer](const auto& each) {
    return each.second.is_dialed && each.second.is_greeted && each.second.peer == peer;
  });
  return found == links_.end() || formation_.ListensTo(peer) ? found : links_.end();
}

// After an outage, the pre-vote overlaps the exchange of hellos. It binds neither side, and the
// peer checks this node's hello first.
void PeerLinks::Send(raft::Message message) {
  auto link = LinkTo(message.to);
  if (link == links_.end() && IsPreVote(message) && formation_.ListensTo(message.to)) {
    link = std::find_if(links_.begin(), links_.end(), [&message](const auto& each) {
      return each.second.is_dialed && each.second.peer == message.to;
    });
  }
  if (link != links_.end()) raft_sender_.Send(std::move(message), link->first, outbox_);
}

void PeerLinks::Send(const OverrideMessage& message) {
  const auto link = LinkTo(message.to);
  if (link == links_.end()) return;
  outbox_.SendToPeer(link->first, HeaderOf(Opcode::kPolicyOverride), message.wire);
}

void PeerLinks::Send(NodeId to, const pb::PeerProbe& probe) {
  const auto link = LinkTo(to);
  if (link == links_.end()) return;
  outbox_.SendToPeer(link->first, HeaderOf(Opcode::kProbe), probe);
}

void PeerLinks::Send(const DigestMessage& message) {
  const auto link = LinkTo(message.to);
  if (link == links_.end()) return;
  SendDigestMessage(message, link->first, outbox_);
}

}  // namespace lockd::node
