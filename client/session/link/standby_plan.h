// StandbyPlan: where a session keeps parked connections (docs/reference/protocol.md, "Standby"),
// and which of them it takes when it has lost its node. There is one place for each endpoint:
//
//            due             its turn             answer            taken
//   absent ───────► queued ──────────► dialling ─────────► parked ─────────► absent
//      ▲                                   │                  │
//      └───────────── after a pause ───────┴──────────────────┘  closed, silent or refused
//
// Places are filled only while the session is attached, and never at the node that it is attached
// to. Nothing here is needed for safety: the link greets and checks a taken connection like a new
// one.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_STANDBY_PLAN_H_
#define LOCKD_CLIENT_SESSION_LINK_STANDBY_PLAN_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"

namespace lockd::client {

class StandbyPlan {
 public:
  // A place stays empty for between this and twice as long.
  static constexpr int64_t kPauseMs = 5'000;
  // The same for a node that cannot park: it may be upgraded.
  static constexpr int64_t kOldNodePauseMs = 600'000;

  // Places, by their position among the endpoints.
  struct Actions {
    std::vector<size_t> close;
    std::vector<size_t> dial;  // in their turn; then OnDialling
    LocalTime next_wakeup = kNeverLocal;
  };

  StandbyPlan(const SessionConfig& config, uint64_t seed);

  // -- the session --
  void OnAttached(Attachment attachment);
  void OnDetached(LocalTime now);
  [[nodiscard]] bool is_attached() const { return is_attached_; }
  // Gives away the connection to `leader`, where another session has just been attached, or else to
  // the node that said last that it leads.
  [[nodiscard]] std::optional<size_t> Take(LocalTime now, absl::string_view leader);
  // There is none to take, but one of the nodes may be about to be elected.
  [[nodiscard]] bool IsWorthWaiting(LocalTime now) const;

  // -- the connections --
  void OnDialling(LocalTime now, size_t place);
  [[nodiscard]] std::string Hello() const;
  // False: the connection is to be closed.
  [[nodiscard]] bool OnBytes(LocalTime now, size_t place, absl::string_view bytes);
  void OnClosed(LocalTime now, size_t place) { Vacate(now, places_[place], kPauseMs); }
  [[nodiscard]] const std::string& address(size_t place) const { return places_[place].address; }

  [[nodiscard]] Actions TakeActions(LocalTime now);

 private:
  enum class State : uint8_t { kAbsent, kQueued, kDialling, kParked };
  struct Place {
    std::string address;
    State state = State::kAbsent;
    LocalTime due{};             // absent: when to dial; dialling: when to give up
    NodeId node{};               // that answered here last; zero: none yet
    uint64_t leader_notice = 0;  // number of the news that its node leads; zero: none came
    FrameDecoder decoder{kHelloFrameBytesMax};
  };

  // A node may have two addresses: a host name, and the number that it advertises.
  [[nodiscard]] bool IsAtOwnNode(const Place& place) const;
  [[nodiscard]] static bool CanBeTaken(const Place& place);
  bool OnFrame(LocalTime now, Place& place, const FrameView& frame);
  void Vacate(LocalTime now, Place& place, int64_t pause_ms);

  const int64_t notice_ns_;
  const int64_t connect_ns_;
  Random random_;
  std::vector<Place> places_;
  Attachment attachment_{};  // the last one
  bool is_attached_ = false;
  LocalTime wait_until_{};  // for news, once for each time that it is detached
  uint64_t last_notice_ = 0;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_STANDBY_PLAN_H_
