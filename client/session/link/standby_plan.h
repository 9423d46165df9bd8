// StandbyPlan decides to which nodes a session keeps standby connections (see
// docs/reference/protocol.md), and which of them it takes after losing its node. Each endpoint has
// one Place, with these states:
//
//            due            DialQueue              hello             taken
//   absent ───────► queued ──────────► dialling ─────────► parked ─────────► absent
//      ▲                                   │                  │
//      └───────────── after a pause ───────┴──────────────────┘  closed, silent or refused
//
// The session dials standbys only while it is attached, and never to the node that it is attached
// to. Safety does not depend on this class: Link sends its hello on a taken connection, and
// validates the node, as it does on a new one.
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
  // After a connection ends, its place stays empty for a random time of one to two such pauses.
  static constexpr int64_t kPauseMs = 5'000;
  // The pause for a node that does not support standbys. It may be upgraded later.
  static constexpr int64_t kOldNodePauseMs = 600'000;

  // Places are identified by their index in the list of endpoints.
  struct Actions {
    std::vector<size_t> close;
    std::vector<size_t> dial;  // add these to the DialQueue, and call OnDialling when each starts
    LocalTime next_wakeup = kNeverLocal;
  };

  StandbyPlan(const SessionConfig& config, uint64_t seed);

  // -- the session --
  void OnAttached(Attachment attachment);
  void OnDetached(LocalTime now, LocalTime jeopardy = kNeverLocal);
  [[nodiscard]] bool is_attached() const { return is_attached_; }
  // Selects a parked connection for the session, vacates its place and returns the index. The first
  // choice is `leader`, the address at which another session has just attached. The second is the
  // node that most recently announced that it leads. Returns nullopt if neither is parked.
  [[nodiscard]] std::optional<size_t> Take(LocalTime now, absl::string_view leader);
  // Returns true if the session should wait for a standby instead of dialling: it was detached only
  // recently, and it has parked connections, but none to a leader yet.
  [[nodiscard]] bool IsWorthWaiting(LocalTime now) const;
  // Returns true if a connection is parked, and none has announced a leader since the attach.
  [[nodiscard]] bool AwaitsNotice() const;

  // -- the connections --
  void OnDialling(LocalTime now, size_t place);
  [[nodiscard]] std::string Hello() const;
  // Returns false if the caller must close the connection.
  [[nodiscard]] bool OnBytes(LocalTime now, size_t place, absl::string_view bytes);
  void OnClosed(LocalTime now, size_t place) { Vacate(now, places_[place], kPauseMs); }
  [[nodiscard]] const std::string& address(size_t place) const { return places_[place].address; }

  [[nodiscard]] Actions TakeActions(LocalTime now);

 private:
  enum class State : uint8_t { kAbsent, kQueued, kDialling, kParked };
  struct Place {
    std::string address;
    State state = State::kAbsent;
    LocalTime due{};             // kAbsent: when to dial; kDialling: the deadline
    NodeId node{};               // from the last hello; zero before the first
    uint64_t leader_notice = 0;  // orders the announcements; zero if the node does not lead
    FrameDecoder decoder{kHelloFrameBytesMax};
  };

  // Also compares node ids, because a node may have both a host name and an advertised address.
  [[nodiscard]] bool IsAtOwnNode(const Place& place) const;
  [[nodiscard]] bool HasParked() const;
  [[nodiscard]] static bool CanBeTaken(const Place& place);
  bool OnFrame(LocalTime now, Place& place, const FrameView& frame);
  void Vacate(LocalTime now, Place& place, int64_t pause_ms);

  const int64_t notice_ns_;
  const int64_t connect_ns_;
  Random random_;
  std::vector<Place> places_;
  Attachment attachment_{};  // the latest, even after a disconnect
  bool is_attached_ = false;
  LocalTime wait_until_{};  // after a disconnect, the end of the wait for a new leader
  uint64_t last_notice_ = 0;
  uint64_t notice_at_attach_ = 0;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_STANDBY_PLAN_H_
