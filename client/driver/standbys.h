// Standbys owns the standby connections of one session, and executes the decisions of StandbyPlan.
// It has no timer. Its owner calls Follow after each event of the session, and again at the time
// that Follow returns.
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
  // `loop` must outlive this object. `on_change` must schedule a later call of Follow.
  Standbys(const Loop& loop, const SessionConfig& config, uint64_t seed,
           std::function<void()> on_change);
  ~Standbys();
  Standbys(const Standbys&) = delete;
  Standbys& operator=(const Standbys&) = delete;

  [[nodiscard]] LocalTime Follow(LocalTime now, const SessionFsm& session);
  // Returns the connection that StandbyPlan::Take selects, or null. The caller must set a new
  // listener on it immediately.
  [[nodiscard]] std::shared_ptr<Connection> Take(LocalTime now, absl::string_view leader,
                                                 std::string* address);
  [[nodiscard]] bool IsWorthWaiting(LocalTime now) const { return plan_.IsWorthWaiting(now); }
  [[nodiscard]] bool AwaitsNotice() const { return plan_.AwaitsNotice(); }
  // Closes all standbys, and must be the last call on this object. Unlike the destructor, it also
  // lets the DialQueue start the dials of other sessions that were waiting behind these.
  void CloseAll();

 private:
  struct Place {
    DialQueue::Start dial;  // set until the node has replied
    std::shared_ptr<Connection> connection;
  };

  void OnConnected(Connection& connection) override;
  void OnBytes(Connection& connection, absl::string_view bytes) override;
  void OnClosed(Connection& connection) override;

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
