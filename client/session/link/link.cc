#include "client/session/link/link.h"

#include <algorithm>
#include <utility>

#include "client/session/request_encoder.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"
#include "protocol/limits.h"
#include "protocol/ticket.pb.h"

namespace lockd::client {
namespace {

constexpr int kGiveUpsMax = 6;  // enough doublings for every timeout to reach its maximum
// Measured round trips are capped at this value. A longer time comes from a slow node or a paused
// process, and not from the network.
constexpr int64_t kRoundTripNsMax = 600 * kNanosPerMilli;
constexpr int64_t kRelayedRoundTripNsMax = kRoundTripNsMax + 1'000 * kNanosPerMilli;
constexpr int64_t kMembersAgeNs = 60'000 * kNanosPerMilli;

}  // namespace

Link::Link(SessionContext& context, std::string nonce, uint64_t seed, LocalTime now,
           const UsedNumbers& used)
    : context_(context),
      nonce_(std::move(nonce)),
      timeouts_(context.config),
      random_(seed),
      finder_(context.config.endpoints, context.config.backoff_ms_min,
              context.config.backoff_ms_max, random_.Next()),
      decoder_(kHelloFrameBytesMax),
      cluster_id_(context.config.cluster_id.value()),
      dial_at_(now),
      next_transmission_(used.transmission + 1),
      last_control_id_(used.control_id) {
  LOCKD_CHECK(nonce_.size() == kNonceBytes, "a nonce of ", nonce_.size(), " bytes");
  finder_.StartAt(context.config.first_endpoint);
}

void Link::TakeOver(const pb::SessionTicket& ticket) {
  nonce_before_ = ticket.nonce();
  attaches_sent_ = ticket.attaches();
  next_transmission_ = ticket.transmission() + 1;
}

void Link::WriteTo(pb::SessionTicket* ticket) const {
  ticket->set_cluster_id(cluster_id_);
  ticket->set_nonce(nonce_);
  ticket->set_attaches(attaches_sent_);
  ticket->set_transmission(next_transmission_ - 1);
}

// ---- Time

// Sends the requests that are due, and leaves the node if it has timed out.
void Link::OnTime(LocalTime now, const Stake& stake) {
  switch (state_) {
    case State::kNone:
      if (now >= dial_at_) StartDial(now);
      return;
    case State::kDialing:
    case State::kGreeting:
    case State::kOpening:
      if (now >= connect_deadline_) GiveUp(now);
      if (now >= early_ping_at_) SendEarlyPing();
      return;
    case State::kAttached:
      if (now >= SilentAt(stake)) {
        LOCKD_REACH(kClientGivesUpSilentNode);
        GiveUp(now);
        return;
      }
      if (now >= keep_alive_at_) SendKeepAlive(now);
      if (now >= PingAt(stake)) SendPing(now);
      if (stake.needs_feature_level && members_request_id_ == 0) AskForMembers(now);
      return;
  }
}

LocalTime Link::NextWakeup(const Stake& stake) const {
  switch (state_) {
    case State::kNone:
      return dial_at_;
    case State::kDialing:
    case State::kGreeting:
    case State::kOpening:
      return std::min(connect_deadline_, early_ping_at_);
    case State::kAttached:
      return std::min({keep_alive_at_, PingAt(stake), SilentAt(stake)});
  }
  LOCKD_UNREACHABLE("link state");
}

// Returns when the next ping is due, or kNeverLocal. Pings write nothing to the log. They keep the
// disconnect grace from running out. While the session holds or waits for a lock, they also detect
// the failure of an idle node. While a reply is late, they tell a slow commit from a silent node.
LocalTime Link::PingAt(const Stake& stake) const {
  LocalTime at = kNeverLocal;
  if (timeouts_.grace_ping_ns > 0) at = pinged_at_ + timeouts_.grace_ping_ns;
  const LocalTime since = WaitingSince(stake);
  const auto is_ping = [](const Control& control) { return control.opcode == Opcode::kPing; };
  if (since != kNeverLocal && std::none_of(controls_.begin(), controls_.end(), is_ping)) {
    const int64_t half_ns = timeouts_.silence_ns / 2;
    at = std::min(at, std::max(since + half_ns, busy_until_ - half_ns));
  }
  if (stake.can_be_lost) {
    const LocalTime quiet_since = since == kNeverLocal ? heard_at_ : since;
    const int64_t every_ns =
        relies_on_standbys_ ? timeouts_.standby_ping_ns : timeouts_.quiet_ping_ns;
    const LocalTime quiet_at = std::max(pinged_at_, quiet_since) + every_ns;
    at = std::min(at, std::max(quiet_at, busy_until_));
  }
  return at;
}

// Returns the time since which the node has owed a reply and has sent nothing. Returns kNeverLocal
// if no reply is outstanding.
LocalTime Link::WaitingSince(const Stake& stake) const {
  LocalTime since = stake.unanswered_since;
  if (!controls_.empty()) since = std::min(since, controls_.front().sent_at);
  return since == kNeverLocal ? kNeverLocal : std::max(since, heard_at_);
}

LocalTime Link::SilentAt(const Stake& stake) const {
  const LocalTime since = WaitingSince(stake);
  if (since == kNeverLocal) return kNeverLocal;
  int64_t silence_ns = std::min(timeouts_.silence_ns << give_ups_, timeouts_.silence_ns_max);
  if (relies_on_standbys_ && stake.unanswered_since == kNeverLocal) {
    silence_ns = std::max(silence_ns, timeouts_.standby_silence_ns);
  }
  const LocalTime at = std::max(busy_until_, since + silence_ns + context_.round_trip_ns);
  // Other frames prove only that the node is alive, so the oldest request has a limit of its own.
  LocalTime oldest = stake.oldest_sent_at;
  if (!controls_.empty()) oldest = std::min(oldest, controls_.front().sent_at);
  if (oldest == kNeverLocal) return at;
  return std::min(at, oldest + timeouts_.answer_ns + context_.round_trip_ns);
}

// ---- The connection

void Link::StartDial(LocalTime now) {
  ++id_;
  state_ = State::kDialing;
  is_closed_ = false;
  was_standby_ = false;
  server_address_ = finder_.Next();
  // The silent node may be listed twice: by a host name, and by the address that it advertises.
  for (int i = 0; i < 2 && WasJustSilent(now, server_address_); ++i) {
    server_address_ = finder_.Next();
  }
  decoder_ = FrameDecoder(kHelloFrameBytesMax);
  BeginDial(now, id_, "");
  context_.actions.dial = Dial{.link = id_, .address = server_address_};
}

void Link::PutOffDial(LinkId link) {
  if (link == id_ && state_ == State::kDialing) connect_deadline_ = kNeverLocal;
}

void Link::BeginDial(LocalTime now, LinkId link, absl::string_view leader) {
  if (link != id_ || state_ != State::kDialing) return;
  if (!leader.empty()) {
    server_address_ = std::string(leader);
    finder_.OnDialledInstead(leader);
  }
  const int64_t timeout_ns =
      finder_.is_learned() ? timeouts_.connect_ns << finder_.timeouts() : HandshakeTimeoutNs();
  connect_deadline_ = now + std::min(timeout_ns, timeouts_.connect_ns_max) + context_.round_trip_ns;
  step_began_at_ = now;
}

int64_t Link::HandshakeTimeoutNs() const {
  const int64_t first_ns =
      context_.life == Life::kOpening ? timeouts_.open_ns : timeouts_.connect_ns;
  return std::min(first_ns << give_ups_, timeouts_.connect_ns_max);
}

void Link::AwaitAttach(LocalTime now, LocalTime deadline) {
  connect_deadline_ = std::max(connect_deadline_, deadline);
  early_ping_at_ = now + (connect_deadline_ - now) / 2;
}

// A new session has not measured a round trip yet, so the duration of the step that has just ended
// serves as the estimate if it is longer.
void Link::BeginNextStep(LocalTime now, int round_trips) {
  const int64_t step_ns = std::min(now - std::exchange(step_began_at_, now), kRoundTripNsMax);
  if (connect_deadline_ == kNeverLocal) return;
  connect_deadline_ += round_trips * std::max(step_ns, context_.round_trip_ns);
}

// The estimate is the fastest exchange on this connection, because slower ones include the time
// that the node needs to commit a request.
void Link::MeasureRoundTrip(LocalTime now, LocalTime sent_at) {
  const int64_t limit_ns = relayed_to_.empty() ? kRoundTripNsMax : kRelayedRoundTripNsMax;
  fastest_step_ns_ = std::min({fastest_step_ns_, now - sent_at, limit_ns});
  context_.round_trip_ns = fastest_step_ns_;
}

void Link::OnConnected(LocalTime now, LinkId link, const LinkIdentity& identity) {
  if (link != id_ || state_ != State::kDialing) return;
  state_ = State::kGreeting;
  BeginNextStep(now, 3);  // a proxy's own connect, TLS and the hello
  // The address has a route, and a new session can afford to wait for a busy node.
  if (context_.life == Life::kOpening && finder_.is_learned()) {
    connect_deadline_ = std::max(connect_deadline_, now + timeouts_.open_ns / 2);
  }
  heard_at_ = now;
  has_fallback_ = identity.has_fallback;
  context_.encoder->Hello(context_.actions.send, context_.config.greeting, cluster_id_,
                          identity.access_token, finder_.wants_relay());
}

void Link::OnStandbyTaken(LocalTime now, LinkId link, absl::string_view address,
                          const LinkIdentity& identity) {
  if (link != id_ || state_ != State::kDialing) return;
  BeginDial(now, link, address);
  connect_deadline_ = std::max(connect_deadline_, now + timeouts_.standby_busy_ns);
  was_standby_ = true;
  OnConnected(now, link, identity);
  // The cluster id is known and the node has announced that it leads, so do not wait for its hello.
  SendOpenOrAttach(now);
}

void Link::OnDisconnected(LocalTime now, LinkId link, absl::string_view why,
                          Permanence permanence) {
  if (link != id_ || state_ == State::kNone) return;
  NoteClose(why, permanence);
  is_closed_ = true;
  Retry(now);
}

// A session from a ticket may hold locks, so it keeps trying although it is still opening.
void Link::NoteClose(absl::string_view why, Permanence permanence) {
  EndpointErrors& errors = context_.endpoint_errors;
  errors.Note(server_address_, why, permanence);
  if (context_.config.fails_fast && context_.session_id.is_zero() &&
      errors.AreAllPermanent(context_.config.endpoints)) {
    context_.FailOpen(OpenStatus::kMisconfigured, errors.Because(kCannotConnect));
  }
}

void Link::OnBytes(LinkId link, absl::string_view bytes) {
  if (link != id_ || state_ == State::kNone || state_ == State::kDialing) return;
  decoder_.Feed(bytes);
}

bool Link::NextFrame(LocalTime now, FrameView* frame) {
  if (state_ == State::kNone || state_ == State::kDialing) return false;
  const FrameDecoder::Result result = decoder_.Next(frame);
  if (result == FrameDecoder::Result::kNeedMore) return false;
  // Only complete frames count. After a corrupt length field, bytes arrive but no frame ever does.
  heard_at_ = now;
  if (result == FrameDecoder::Result::kFrame) return true;
  context_.endpoint_errors.Note(server_address_,
                                is_greeting() ? kNotLockd : decoder_.status().message());
  Retry(now);
  return false;
}

void Link::Drop() {
  if (state_ == State::kNone) return;
  state_ = State::kNone;
  dial_at_ = kNeverLocal;
  if (context_.actions.dial.has_value()) {
    context_.actions.dial.reset();  // the driver has not seen this dial yet
  } else if (!is_closed_) {
    context_.actions.close.push_back(id_);
  }
  context_.actions.send.clear();
  controls_.clear();
  members_request_id_ = 0;
  early_ping_id_ = 0;
  early_ping_at_ = kNeverLocal;
  relayed_to_.clear();
  server_address_.clear();
  decoder_ = FrameDecoder(kHelloFrameBytesMax);
}

void Link::Retry(LocalTime now, int64_t at_least_ms) {
  Drop();
  dial_at_ = now + std::max(finder_.OnFailureNs(), at_least_ms * kNanosPerMilli);
}

void Link::NoteSilence() {
  if (state_ == State::kNone) return;
  if (state_ == State::kDialing && connect_deadline_ == kNeverLocal) return;  // still queued
  context_.endpoint_errors.NoteSilence(server_address_, state_ == State::kDialing ? kNoAnswer
                                                        : state_ == State::kGreeting
                                                            ? kSilentProcess
                                                            : kSlowNode);
}

// Leaves a node that has timed out.
void Link::GiveUp(LocalTime now) {
  NoteSilence();
  const bool is_greeted = state_ == State::kOpening || state_ == State::kAttached;
  const bool is_unreached = !is_greeted && finder_.is_learned();
  if (is_unreached) {
    finder_.OnDialTimeout();
  } else if (give_ups_ < kGiveUpsMax) {
    ++give_ups_;
  }
  const auto found = node_at_.find(server_address_);
  const NodeId node = found == node_at_.end() ? NodeId{0} : found->second;
  if (is_greeted && relayed_to_.empty()) finder_.OnLeaderSilent(node);
  if (state_ == State::kAttached || IsSilentNode(server_address_)) {
    silent_address_ = server_address_;
    silent_node_ = node;
    silent_until_ = now + timeouts_.silence_ns + 2 * context_.round_trip_ns;
  }
  Retry(now);
  if (is_unreached) dial_at_ = now;  // The timeout has served as the backoff.
}

bool Link::IsSilentNode(absl::string_view address) const {
  if (address == silent_address_) return true;
  const auto node = node_at_.find(std::string(address));
  return !silent_node_.is_zero() && node != node_at_.end() && node->second == silent_node_;
}

Attachment Link::attachment() const {
  const auto node = node_at_.find(server_address_);
  return {.address = server_address_,
          .node = node == node_at_.end() ? NodeId{0} : node->second,
          .cluster_id = ClusterId(cluster_id_)};
}

void Link::NoteNode(const std::string& address, NodeId node) {
  if (node_at_.size() >= 2 * kMembersMax) node_at_.clear();
  node_at_[address] = node;
}

void Link::Redirect(LocalTime now, absl::string_view address) {
  context_.endpoint_errors.NoteLeaderElsewhere(server_address_, address);
  if (!WasJustSilent(now, address) && finder_.OnHint(address)) {
    Drop();
    dial_at_ = now;
  } else {
    Retry(now);
  }
}

void Link::OnLeaderReachable(LocalTime now) {
  if (relayed_to().empty() || context_.life != Life::kLive) return;
  // The dial, TLS, the hello and the attach each take at most as long as a relayed commit.
  if (now + 4 * commit_ns_ >= context_.lease.jeopardy()) return;
  finder_.OnLeaderReachable();
  silent_until_ = now;
  Redirect(now, std::exchange(relayed_to_, {}));
}

// ---- The link's own requests

// Returns an id that is neither zero nor that of a mutation, which has bit 30 set.
uint32_t Link::NextControlId() {
  last_control_id_ = last_control_id_ % 0x3fffffffu + 1;
  return last_control_id_;
}

uint32_t Link::NewControl(LocalTime now, Opcode opcode, uint64_t transmission) {
  controls_.push_back({.opcode = opcode,
                       .request_id = NextControlId(),
                       .transmission = transmission,
                       .sent_at = now});
  return last_control_id_;
}

void Link::SendOpenOrAttach(LocalTime now) {
  ++attaches_sent_;
  std::string& to = context_.actions.send;
  if (context_.session_id.is_zero()) {
    const uint32_t request_id = NewControl(now, Opcode::kOpenSession, 0);
    context_.encoder->Open(to, request_id, context_.config, nonce_);
  } else {
    const uint32_t request_id = NewControl(now, Opcode::kAttachSession, 0);
    const bool takes_over = !nonce_before_.empty();
    context_.encoder->Attach(to, request_id, context_.session_id,
                             takes_over ? nonce_before_ : nonce_, takes_over ? nonce_ : "",
                             /*skips_confirmation=*/context_.config.confirmed_ttl_ms != 0);
  }
}

// A keep-alive is due after a third of the TTL, minus a random jitter, so that sessions that were
// opened together do not stay synchronised.
void Link::ScheduleKeepAlive(LocalTime sent_at) {
  const int64_t every_ns = timeouts_.keep_alive_ns;
  const int64_t jitter_ns =
      static_cast<int64_t>(random_.Below(static_cast<uint64_t>(every_ns / 10 + 1)));
  keep_alive_at_ = sent_at + (every_ns - jitter_ns);
}

void Link::SendKeepAlive(LocalTime now) {
  const uint64_t transmission = next_transmission_++;
  const uint32_t request_id = NewControl(now, Opcode::kKeepAlive, transmission);
  context_.encoder->KeepAlive(context_.actions.send, request_id, context_.session_id, transmission,
                              &context_.acknowledgements);
  ScheduleKeepAlive(now);
  if (now >= ask_for_members_at_) AskForMembers(now);
}

// With the member list, the session can find the cluster even after all its endpoints are replaced.
void Link::AskForMembers(LocalTime now) {
  members_request_id_ = NextControlId();
  ask_for_members_at_ = now + kMembersAgeNs;
  context_.encoder->Status(context_.actions.send, members_request_id_);
}

void Link::SendPing(LocalTime now) {
  const uint64_t transmission = next_transmission_++;
  const uint32_t request_id = NewControl(now, Opcode::kPing, transmission);
  context_.encoder->Ping(context_.actions.send, request_id, context_.session_id, epoch_,
                         transmission);
  pinged_at_ = now;
}

// Epoch 0 is never valid, so this ping cannot succeed.
void Link::SendEarlyPing() {
  early_ping_id_ = NextControlId();
  early_ping_at_ = kNeverLocal;
  context_.encoder->Ping(context_.actions.send, early_ping_id_, context_.session_id,
                         ConnectionEpoch{0}, 0);
}

void Link::SendClose(LocalTime now) {
  const uint32_t request_id = NewControl(now, Opcode::kCloseSession, 0);
  context_.encoder->Close(context_.actions.send, request_id, context_.session_id);
}

}  // namespace lockd::client
