#include "client/session/link/link.h"

#include <algorithm>
#include <utility>

#include "client/session/request_encoder.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"
#include "protocol/client_messages.h"
#include "protocol/limits.h"

namespace lockd::client {
namespace {

constexpr int kGiveUpsMax = 6;  // enough doublings for every timeout to reach its maximum
constexpr int64_t kRelayedRoundTripNsMax = kRoundTripNsMax + 1'000 * kNanosPerMilli;
constexpr uint32_t kInFlightMin = 16;

}  // namespace

Link::Link(SessionContext& context, std::string nonce, uint64_t seed, LocalTime now,
           const UsedNumbers& used)
    : context_(context),
      nonce_(std::move(nonce)),
      timeouts_(context.config),
      random_(seed),
      pool_(context.config, random_.Next(), context.actions, context.endpoint_errors),
      decoder_(kClientFrameBytesMax),
      open_kind_(context.config.open_kind),
      next_transmission_(used.transmission + 1),
      last_control_id_(used.control_id) {
  LOCKD_CHECK(nonce_.size() == kNonceBytes, "a nonce of ", nonce_.size(), " bytes");
  pool_.set_cluster_id(context.config.cluster_id);
  pool_.set_patience(timeouts_.spare_patience_ns, timeouts_.member_patience_ns);
  pool_.Start(now);
}

void Link::TakeOver(const pb::SessionTicket& ticket) {
  nonce_before_ = ticket.nonce();
  attaches_sent_ = ticket.attaches();
  next_transmission_ = ticket.transmission() + 1;
}

void Link::WriteTo(pb::SessionTicket* ticket) const {
  ticket->set_cluster_id(pool_.cluster_id().value());
  ticket->set_nonce(nonce_);
  ticket->set_attaches(attaches_sent_);
  ticket->set_transmission(next_transmission_ - 1);
}

// ---- Time

// Searches if the node has timed out, and starts the requests and dials that are due.
void Link::OnTime(LocalTime now, const Stake& stake) {
  if (state_ != State::kSearching) {
    const bool gives_up = now >= GiveUpAt(stake);
    if (!is_silent_ && (gives_up || now >= SilentAt(stake))) OnSilence(now);
    if (gives_up) Disconnect();
  }
  pool_.OnTime(now);
  if (state_ == State::kSearching) return;
  if (now >= keep_alive_at_) SendKeepAlive(now);
  if (now >= PingAt(stake)) SendPing(now);
  if (now >= need_members_at_) AskForMembers(now);
}

void Link::OnSilence(LocalTime now) {
  LOCKD_REACH(kClientGivesUpSilentNode);
  context_.endpoint_errors.NoteSilence(server_address_, kSlowNode);
  give_ups_ = std::min(give_ups_ + 1, kGiveUpsMax);
  silent_leader_ = leader_;
  is_silent_ = true;
  Search(now, relayed_to_, 0);
}

LocalTime Link::NextWakeup(const Stake& stake) const {
  if (state_ == State::kSearching) return pool_.NextWakeup();
  return std::min({keep_alive_at_, PingAt(stake), SilentAt(stake), GiveUpAt(stake),
                   need_members_at_, pool_.NextWakeup()});
}

// Returns when the next ping is due, or kNeverLocal. Pings write nothing to the log. They keep the
// disconnect grace from running out. While the session holds or waits for a lock, they also detect
// the failure of an idle node. While a reply is late, they tell a slow commit from a silent node.
LocalTime Link::PingAt(const Stake& stake) const {
  LocalTime at = kNeverLocal;
  if (timeouts_.grace_ping_ns > 0 && has_epoch()) {
    at = pinged_at_ + RenewalIntervalNs(timeouts_.grace_ping_ns);
  }
  const LocalTime since = WaitingSince(stake);
  const auto is_ping = [](const Control& control) { return control.opcode == Opcode::kPing; };
  if (since != kNeverLocal && std::none_of(controls_.begin(), controls_.end(), is_ping)) {
    const int64_t half_ns = timeouts_.silence_ns / 2;
    at = std::min(at, std::max(since + half_ns, busy_until_ - half_ns));
  }
  if (stake.can_be_lost && has_epoch()) {
    const LocalTime quiet_since = since == kNeverLocal ? heard_at_ : since;
    const int64_t every_ns =
        relies_on_standbys_ ? timeouts_.standby_ping_ns : timeouts_.quiet_ping_ns;
    const LocalTime quiet_at = std::max(pinged_at_, quiet_since) + every_ns;
    // Keep-alives still reveal a silent leader in time for the session.
    const bool may_ping_less = !stake.has_holds && context_.config.grace_ms == 0;
    const LocalTime waiter_at = pinged_at_ + (may_ping_less ? waiter_ping_ns_ : 0);
    at = std::min(at, std::max({quiet_at, waiter_at, busy_until_}));
  }
  return at;
}

// Returns the time since which the node has owed a reply and has sent nothing. Returns kNeverLocal
// if no reply is outstanding.
LocalTime Link::WaitingSince(const Stake& stake) const {
  LocalTime since = has_epoch() ? stake.unanswered_since : kNeverLocal;
  if (!controls_.empty()) since = std::min(since, controls_.front().sent_at);
  return since == kNeverLocal ? kNeverLocal : std::max(since, heard_at_);
}

LocalTime Link::SilentAt(const Stake& stake) const {
  const LocalTime since = WaitingSince(stake);
  if (since == kNeverLocal || is_silent_) return kNeverLocal;
  int64_t silence_ns = std::min(timeouts_.silence_ns << give_ups_, timeouts_.silence_ns_max);
  if (!has_epoch()) {
    silence_ns *= 2;  // The node has just replied, and a relay has yet to dial the leader.
  } else if (relies_on_standbys_ && stake.unanswered_since == kNeverLocal) {
    silence_ns = std::max(silence_ns, timeouts_.standby_silence_ns);
  }
  return std::max(busy_until_, since + silence_ns + context_.round_trip_ns);
}

// Other frames prove only that the node is alive, so the oldest request has a limit of its own.
LocalTime Link::GiveUpAt(const Stake& stake) const {
  LocalTime oldest = has_epoch() ? stake.oldest_sent_at : kNeverLocal;
  if (!controls_.empty()) oldest = std::min(oldest, controls_.front().sent_at);
  if (oldest == kNeverLocal) return kNeverLocal;
  return oldest + timeouts_.answer_ns + context_.round_trip_ns;
}

// ---- The connection

void Link::OnBytes(LocalTime now, LinkId link, absl::string_view bytes) {
  if (link == id_ && state_ != State::kSearching) return decoder_.Feed(bytes);
  std::optional<ConnectionPool::Found> found = pool_.OnBytes(now, link, bytes);
  if (!found) return FailIfMisconfigured();
  Use(now, *std::move(found));
  if (!awaits_first_acquire()) SendOpenOrAttach(now);
}

void Link::Use(LocalTime now, ConnectionPool::Found found) {
  Disconnect();
  const NodeHello& hello = found.hello;
  state_ = State::kAttaching;
  id_ = found.link;
  server_address_ = std::move(found.address);
  decoder_ = std::move(found.decoder);
  heard_at_ = now;
  node_ = hello.node;
  leader_ = hello.leader;
  relayed_to_ = hello.leader_address;
  offers_poll_ = hello.offers_poll;
  offers_spare_ = hello.is_spare;
  in_flight_max_ = std::max(hello.requests_in_flight_max, kInFlightMin) - kInFlightMin / 2;
  // The credential files may have changed since a spare was dialled.
  has_fallback_ =
      found.identity.has_fallback || (hello.is_repeated && !context_.session_id.is_zero());
  was_spare_ = hello.is_repeated && hello.leads();
  if (was_spare_ && context_.config.has_standbys) busy_until_ = now + timeouts_.standby_busy_ns;
  // A relay's hello covers only a part of the path.
  fastest_step_ns_ = relayed_to_.empty() ? found.hello_ns : INT64_MAX;
  SetRoundTrip(std::max(context_.round_trip_ns, std::min(found.hello_ns, kRoundTripNsMax)));
  if (open_kind_ == OpenKind::kWithAcquire && context_.session_id.is_zero()) {
    // Without a leader the open fails, and its acquire would count as unanswered.
    open_index_ = hello.leader.is_zero() ? 0 : hello.open_index;
  }
}

// The estimate is the fastest exchange on this connection, because slower ones include the time
// that the node needs to commit a request.
void Link::MeasureRoundTrip(LocalTime now, LocalTime sent_at) {
  const int64_t limit_ns = relayed_to_.empty() ? kRoundTripNsMax : kRelayedRoundTripNsMax;
  fastest_step_ns_ = std::min({fastest_step_ns_, now - sent_at, limit_ns});
  SetRoundTrip(fastest_step_ns_);
}

void Link::SetRoundTrip(int64_t ns) {
  context_.round_trip_ns = ns;
  pool_.set_round_trip_ns(std::min(ns, kRoundTripNsMax));
}

void Link::OnDisconnected(LocalTime now, LinkId link, absl::string_view why,
                          Permanence permanence) {
  if (link != id_ || state_ == State::kSearching) {
    pool_.OnClosed(now, link, why, permanence);
  } else {
    context_.endpoint_errors.Note(server_address_, why, permanence);
    state_ = State::kSearching;  // There is nothing left to close.
    Retry(now);
  }
  FailIfMisconfigured();
}

// A session from a ticket may hold locks, so it keeps trying although it is still opening.
void Link::FailIfMisconfigured() {
  const EndpointErrors& errors = context_.endpoint_errors;
  if (context_.config.fails_fast && context_.session_id.is_zero() && !context_.is_over() &&
      errors.AreAllPermanent(context_.config.endpoints)) {
    context_.FailOpen(OpenStatus::kMisconfigured, errors.Because(kCannotConnect));
  }
}

bool Link::NextFrame(LocalTime now, FrameView* frame) {
  if (state_ == State::kSearching) return false;
  const FrameDecoder::Result result = decoder_.Next(frame);
  if (result == FrameDecoder::Result::kNeedMore) return false;
  // Only complete frames count. After a corrupt length field, bytes arrive but no frame ever does.
  heard_at_ = now;
  if (result == FrameDecoder::Result::kFrame) {
    if (std::exchange(is_silent_, false)) {
      if (has_epoch()) {
        pool_.OnServed();
        context_.endpoint_errors.Clear();
      }
      pool_.Settle(now);
    }
    return true;
  }
  context_.endpoint_errors.Note(server_address_, decoder_.status().message());
  Retry(now);
  return false;
}

void Link::Disconnect() {
  if (state_ != State::kSearching) context_.actions.Close(id_);
  state_ = State::kSearching;
  is_silent_ = false;
  context_.actions.send.clear();
  controls_.clear();
  members_request_id_ = 0;
  open_index_ = 0;
  waiter_ping_ns_ = 0;
  keep_alive_at_ = kNeverLocal;
  busy_until_ = LocalTime();
  need_members_at_ = kNeverLocal;
  relayed_to_.clear();
  server_address_.clear();
  decoder_ = FrameDecoder(kClientFrameBytesMax);
}

void Link::Drop() {
  Disconnect();
  pool_.Stop();
}

void Link::Retry(LocalTime now, std::string hint, int64_t at_least_ms) {
  Search(now, std::move(hint), at_least_ms);
  Disconnect();
}

void Link::Search(LocalTime now, std::string hint, int64_t at_least_ms) {
  if (hint == server_address_) hint.clear();
  pool_.Search(now, {.hint = std::move(hint),
                     .at_least_ms = at_least_ms,
                     .is_silent = is_silent_ && has_epoch()});
}

void Link::OnLeaderLost(LocalTime now, std::string hint, int64_t at_least_ms) {
  if (!offers_poll_) return Retry(now, std::move(hint), at_least_ms);
  ConnectionPool::Found used{.link = id_,
                             .address = server_address_,
                             .decoder = std::move(decoder_),
                             .hello_ns = context_.round_trip_ns,
                             .identity = {.has_fallback = has_fallback_}};
  const bool has_served = has_epoch();
  state_ = State::kSearching;  // so that Retry closes nothing
  Retry(now, std::move(hint), at_least_ms);
  pool_.TakeBack(now, std::move(used), has_served);
}

void Link::NoteSilence() {
  if (state_ != State::kSearching) context_.endpoint_errors.NoteSilence(server_address_, kSlowNode);
  pool_.NoteSilence();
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
  if (context_.session_id.is_zero()) return SendOpen(now, {});
  ++attaches_sent_;
  const uint32_t request_id = NewControl(now, Opcode::kAttachSession, 0);
  const bool takes_over = !nonce_before_.empty();
  context_.encoder->Attach(context_.actions.send, request_id, context_.session_id,
                           takes_over ? nonce_before_ : nonce_, takes_over ? nonce_ : "",
                           /*skips_confirmation=*/context_.config.confirmed_ttl_ms != 0);
}

// Only the first open of a nonce may carry an acquire. A refusal leaves no trace in the cluster, so
// another copy could take the lock afterwards.
void Link::SendOpen(LocalTime now, const FirstAcquire& first) {
  ++attaches_sent_;
  const uint32_t request_id = NewControl(now, Opcode::kOpenSession, 0);
  const bool follows_unanswered = open_kind_ == OpenKind::kAfterUnanswered;
  const bool has_acquire = controls_.back().has_acquire = first.spec != nullptr;
  context_.encoder->Open(context_.actions.send, request_id, context_.config, nonce_,
                         follows_unanswered, first, std::exchange(open_index_, 0));
  open_kind_ = has_acquire || follows_unanswered ? OpenKind::kAfterUnanswered : OpenKind::kPlain;
}

// A caller limits the interval so that the last answered renewal is recent when an outage begins.
// That also takes the pings of a grace, and a shorter interval if the replies have far to travel.
int64_t Link::RenewalIntervalNs(int64_t usual_ns) const {
  if (context_.config.keep_alive_ms <= 0) return usual_ns;
  const int64_t limit_ns = timeouts_.keep_alive_ns;
  return std::min(usual_ns, std::max(limit_ns / 2, limit_ns - 3 * context_.round_trip_ns));
}

// A keep-alive is due after a third of the TTL, minus a random jitter, so that sessions that were
// opened together do not stay synchronised.
void Link::ScheduleKeepAlive(LocalTime sent_at) {
  const int64_t every_ns = RenewalIntervalNs(timeouts_.keep_alive_ns);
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
  if (timeouts_.grace_ping_ns > 0) pinged_at_ = now;  // Its reply also extends the grace.
  if (now >= ask_for_members_at_ && !is_silent_) AskForMembers(now);
}

// With the member list, the session can find the cluster even after all its endpoints are replaced.
void Link::AskForMembers(LocalTime now) {
  members_request_id_ = NextControlId();
  ask_for_members_at_ = AddMs(now, kMembersAgeMs);
  need_members_at_ = kNeverLocal;
  context_.encoder->Status(context_.actions.send, members_request_id_);
}

// Before the attach is answered, the ping has epoch 0 and no transmission. Its reply is an error,
// which still shows that the leader lives.
void Link::SendPing(LocalTime now) {
  const uint64_t transmission = has_epoch() ? next_transmission_++ : 0;
  const uint32_t request_id = NewControl(now, Opcode::kPing, transmission);
  context_.encoder->Ping(context_.actions.send, request_id, context_.session_id,
                         has_epoch() ? epoch_ : ConnectionEpoch{0}, transmission);
  pinged_at_ = now;
}

void Link::SendClose(LocalTime now) {
  const uint32_t request_id = NewControl(now, Opcode::kCloseSession, 0);
  context_.encoder->Close(context_.actions.send, request_id, context_.session_id,
                          context_.close_use);
}

}  // namespace lockd::client
