// Standbys: the parked connections of one session. It carries out what StandbyPlan decides, and has
// no timer: its owner calls Follow after each event of the session, and at the time that it
// returns.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_DRIVER_STANDBYS_H_
#define LOCKD_CLIENT_DRIVER_STANDBYS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "client/net/connection.h"
#include "client/net/dial_queue.h"
#include "client/net/loop.h"
#include "client/session/link/standby_plan.h"
#include "client/session/session_fsm.h"

namespace lockd::client {

class Standbys final : public Connection::Listener {
 public:
  // `loop` outlives it. `on_change` asks for a call of Follow, later.
  Standbys(const Loop& loop, const SessionConfig& config, uint64_t seed,
           std::function<void()> on_change);
  ~Standbys();
  Standbys(const Standbys&) = delete;
  Standbys& operator=(const Standbys&) = delete;

  [[nodiscard]] LocalTime Follow(LocalTime now, const SessionFsm& session);
  // As in StandbyPlan. Null: there is none. The caller gives it another listener at once.
  [[nodiscard]] std::shared_ptr<Connection> Take(LocalTime now, absl::string_view leader,
                                                 std::string* address);
  [[nodiscard]] bool IsWorthWaiting(LocalTime now) const { return plan_.IsWorthWaiting(now); }
  // The last call. Unlike the destructor, it lets the dials of other sessions go on.
  void CloseAll();

 private:
  struct Place {
    DialQueue::Start dial;  // until the node has answered
    std::shared_ptr<Connection> connection;
  };

  void OnConnected(Connection& connection) override;
  void OnBytes(Connection& connection, absl::string_view bytes) override;
  void OnClosed(Connection& connection) override;

  [[nodiscard]] size_t PlaceOf(const Connection& connection) const;
  void Dial(size_t place);
  void EndDial(size_t place);
  void Close(size_t place);

  const Loop& loop_;
  const std::function<void()> on_change_;
  StandbyPlan plan_;
  std::vector<Place> places_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_DRIVER_STANDBYS_H_
