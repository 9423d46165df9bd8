#include "client/session/link/standby_plan.h"

#include <algorithm>
#include <utility>

#include "client/session/link/leader_finder.h"
#include "client/session/link/session_timeouts.h"
#include "client/session/request_encoder.h"

namespace lockd::client {

StandbyPlan::StandbyPlan(const SessionConfig& config, uint64_t seed)
    : notice_ns_(SessionTimeouts(config).standby_notice_ns),
      connect_ns_(SessionTimeouts(config).connect_ns_max),
      random_(seed) {
  places_.reserve(config.endpoints.size());
  for (const std::string& endpoint : config.endpoints) places_.push_back({.address = endpoint});
}

// ---- The session

void StandbyPlan::OnAttached(Attachment attachment) {
  attachment_ = std::move(attachment);
  is_attached_ = true;
  notice_at_attach_ = last_notice_;
}

void StandbyPlan::OnDetached(LocalTime now, LocalTime jeopardy) {
  is_attached_ = false;
  // If the leader is alive, no notice comes, and the session needs time to find another path to it.
  wait_until_ = now + std::min(notice_ns_, (jeopardy - now) / 3);
  // Postpone the standby to the node that the session has just left. That node is probably down,
  // and dials to it would compete with the sessions that are reconnecting.
  for (Place& place : places_) {
    if (place.state == State::kAbsent && IsAtOwnNode(place)) Vacate(now, place, kPauseMs);
  }
}

bool StandbyPlan::IsAtOwnNode(const Place& place) const {
  return place.address == attachment_.address ||
         (!place.node.is_zero() && place.node == attachment_.node);
}

// A connection cannot be taken in the middle of a frame, because Link would see only the rest.
bool StandbyPlan::CanBeTaken(const Place& place) {
  return place.state == State::kParked && place.decoder.buffered_bytes() == 0;
}

std::optional<size_t> StandbyPlan::Take(LocalTime now, absl::string_view leader) {
  std::optional<size_t> best;
  for (size_t i = 0; i < places_.size(); ++i) {
    if (!CanBeTaken(places_[i])) continue;
    if (places_[i].address == leader) {
      best = i;
      break;
    }
    if (places_[i].leader_notice > (best ? places_[*best].leader_notice : 0)) best = i;
  }
  if (best) Vacate(now, places_[*best], kPauseMs);
  return best;
}

bool StandbyPlan::HasParked() const {
  const auto is_parked = [](const Place& place) { return place.state == State::kParked; };
  return std::any_of(places_.begin(), places_.end(), is_parked);
}

bool StandbyPlan::AwaitsNotice() const {
  const auto is_new = [&](const Place& place) { return place.leader_notice > notice_at_attach_; };
  return HasParked() && std::none_of(places_.begin(), places_.end(), is_new);
}

bool StandbyPlan::IsWorthWaiting(LocalTime now) const {
  const auto leads = [](const Place& place) {
    return CanBeTaken(place) && place.leader_notice != 0;
  };
  return now < wait_until_ && HasParked() && std::none_of(places_.begin(), places_.end(), leads);
}

// ---- The connections

void StandbyPlan::OnDialling(LocalTime now, size_t place) {
  places_[place].state = State::kDialling;
  places_[place].due = now + connect_ns_;
}

std::string StandbyPlan::Hello() const {
  std::string bytes;
  RequestEncoder::StandbyHello(bytes, attachment_.cluster_id);
  return bytes;
}

bool StandbyPlan::OnBytes(LocalTime now, size_t place, absl::string_view bytes) {
  FrameDecoder& decoder = places_[place].decoder;
  decoder.Feed(bytes);
  for (FrameView frame;;) {
    const FrameDecoder::Result result = decoder.Next(&frame);
    if (result == FrameDecoder::Result::kNeedMore) return true;
    if (result == FrameDecoder::Result::kError) {
      OnClosed(now, place);
      return false;
    }
    if (!OnFrame(now, places_[place], frame)) return false;
  }
}

bool StandbyPlan::OnFrame(LocalTime now, Place& place, const FrameView& frame) {
  const std::optional<NodeHello> hello = ParseHello(frame);
  if (!hello || !hello->is_parked) {
    Vacate(now, place, hello ? kOldNodePauseMs : kPauseMs);
    return false;
  }
  place.state = State::kParked;
  place.node = hello->node;
  place.leader_notice = hello->leads() ? ++last_notice_ : 0;
  return true;
}

void StandbyPlan::Vacate(LocalTime now, Place& place, int64_t pause_ms) {
  const auto jitter_ms = static_cast<int64_t>(random_.Below(static_cast<uint64_t>(pause_ms)));
  place.state = State::kAbsent;
  place.due = AddMs(now, pause_ms + jitter_ms);
  place.leader_notice = 0;
  place.decoder = FrameDecoder(kHelloFrameBytesMax);
}

StandbyPlan::Actions StandbyPlan::TakeActions(LocalTime now) {
  Actions actions;
  if (!is_attached_ && now < wait_until_) actions.next_wakeup = wait_until_;
  for (size_t i = 0; i < places_.size(); ++i) {
    Place& place = places_[i];
    const bool is_needless = is_attached_ && IsAtOwnNode(place);
    const bool is_late = place.state == State::kDialling && now >= place.due;
    if (is_late || (is_needless && place.state != State::kAbsent)) {
      Vacate(now, place, kPauseMs);
      actions.close.push_back(i);
    }
    const bool is_wanted = place.state == State::kAbsent && is_attached_ && !is_needless;
    if (is_wanted && now >= place.due) {
      place.state = State::kQueued;
      actions.dial.push_back(i);
    } else if (is_wanted || place.state == State::kDialling) {
      actions.next_wakeup = std::min(actions.next_wakeup, place.due);
    }
  }
  return actions;
}

}  // namespace lockd::client
