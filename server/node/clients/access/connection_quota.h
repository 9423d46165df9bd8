// ConnectionQuota: assigns each client connection to its principal, and enforces the quota
// `connections` on this node.
//
// A connection above the quota may belong to a client that must attach its session or lose its
// locks, and the hello does not show that. So the node accepts it as an *excess* connection:
//
//   - Without a session, it gets no new work (quota_gate.h), and is closed after the hello timeout.
//   - With a session attached, it works like any other connection.
//   - If the quota has room again, it becomes an ordinary connection.
//
// A principal may have two excess connections for each of its sessions, plus kSpareExcess and the
// room in its quota. Beyond that, each new one displaces the oldest that has no session. Refusing the new one instead would
// let a client that connects in a loop keep the principal's other clients from reattaching.
//
// Standby connections have no access token, so their principal is uncertain. They are counted
// separately against the same number, and never take the place of an ordinary connection. Spares
// (client_links.h) count with them. One that is declined begins as an excess connection, so that it
// takes no place unless its client uses or keeps it.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_CONNECTION_QUOTA_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_CONNECTION_QUOTA_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <optional>

#include "absl/container/flat_hash_map.h"
#include "protocol/base/time.h"
#include "server/node/clients/access/tenants.h"
#include "server/node/clients/client_links.h"
#include "server/node/types.h"

namespace lockd::node {

class ConnectionQuota {
 public:
  static constexpr size_t kSpareExcess = 16;

  // Both references must outlive this object.
  ConnectionQuota(int64_t hello_timeout_ms, ClientLinks& links, Tenants& tenants)
      : hello_timeout_ms_(hello_timeout_ms), links_(links), tenants_(tenants) {}

  // Call after ClientLinks has handled a hello, or the request that ends a spare. May close this
  // connection or an excess one.
  void OnHello(ConnectionId id);
  [[nodiscard]] bool HasRoomForSpare(ConnectionId id);
  void OnClosed(ConnectionId id);
  // Closes the excess connections that have had no session for too long.
  void OnTime(LocalTime now);
  [[nodiscard]] LocalTime NextWakeup() const;

  struct Standing {
    Tenant& tenant;
    bool is_over_quota;  // an excess connection without a session
  };
  // Requires an open connection that has sent an ordinary hello.
  [[nodiscard]] Standing StandingOf(ConnectionId id);

 private:
  enum class Kind : uint8_t { kOrdinary, kExcess, kStandby };
  struct Seat {
    Tenant* tenant = nullptr;
    Kind kind = Kind::kOrdinary;
    std::list<ConnectionId>::iterator excess_place{};
  };
  struct Review {
    ConnectionId connection;
    std::optional<LocalTime> at;  // set by the next OnTime
  };

  Seat& Add(ConnectionId id, Tenant& tenant, Kind kind);
  Seat& AddOrdinaryOrExcess(ConnectionId id, Tenant& tenant);
  // Makes an excess connection ordinary if the quota has room. Returns true if it is ordinary.
  bool Promote(Seat& seat);
  void DisplaceExcess(Tenant& tenant);
  void Close(ConnectionId id, Tenant& tenant);

  const int64_t hello_timeout_ms_;
  ClientLinks& links_;
  Tenants& tenants_;
  absl::flat_hash_map<ConnectionId, Seat> seats_;
  std::deque<Review> reviews_;  // of excess connections, in order of time
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_CONNECTION_QUOTA_H_
