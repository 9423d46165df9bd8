// LeaderProbe brings a relayed session back to the direct path. It sends a hello to the leader's
// address on a connection of its own, so that the session never leaves a working relay for an
// address that is still unreachable.
//
// It has no timer. Its owner calls Follow after each event of the session, and again at the time
// that Follow returns.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_DRIVER_LEADER_PROBE_H_
#define LOCKD_CLIENT_DRIVER_LEADER_PROBE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "client/net/connection.h"
#include "client/net/dial_queue.h"
#include "client/net/loop.h"
#include "client/session/session_fsm.h"
#include "protocol/base/random.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"

namespace lockd::client {

class LeaderProbe final : public Connection::Listener {
 public:
  // `loop` and `session` must outlive this object. `on_change` must schedule a later call of Follow.
  LeaderProbe(const Loop& loop, SessionFsm* session, std::function<void()> on_change);
  ~LeaderProbe();
  LeaderProbe(const LeaderProbe&) = delete;
  LeaderProbe& operator=(const LeaderProbe&) = delete;

  [[nodiscard]] LocalTime Follow(LocalTime now);

 private:
  // The pause before a probe doubles until the session is attached directly.
  static constexpr int64_t kPauseMsMin = 2'000;
  static constexpr int64_t kPauseMsMax = 30'000;

  void OnConnected(Connection& connection) override;
  void OnBytes(Connection& connection, absl::string_view bytes) override;
  void OnClosed(Connection& connection) override;

  void Dial();
  void End();

  const Loop& loop_;
  SessionFsm* const session_;
  const ClusterId cluster_id_;
  const std::function<void()> on_change_;
  Random random_;
  std::string address_;  // empty while the session is not relayed
  int64_t pause_ms_ = kPauseMsMin;
  LocalTime due_ = kNeverLocal;  // the start of the next probe, or the deadline of the current one
  DialQueue::Start dial_;        // set while a probe is queued or in progress
  std::shared_ptr<Connection> connection_;
  FrameDecoder decoder_{kHelloFrameBytesMax};
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_DRIVER_LEADER_PROBE_H_
