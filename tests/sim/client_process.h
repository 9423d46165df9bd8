// The interfaces of a simulated client process and of the listener that observes it.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_CLIENT_PROCESS_H_
#define LOCKD_TESTS_SIM_CLIENT_PROCESS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <lockd/lock_request.h>
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "tests/sim/scheduler.h"
#include "tests/sim/sim_network.h"

namespace lockd::sim {

class ClientProcess {
 public:
  virtual ~ClientProcess() = default;
  virtual void Start() = 0;
  // Stops acquiring, releases all holds, and then closes the session.
  virtual void Finish() = 0;
  [[nodiscard]] virtual bool is_up() const = 0;
  [[nodiscard]] virtual bool is_finished() const = 0;
  [[nodiscard]] virtual std::string Describe() const = 0;

  [[nodiscard]] virtual HostId host() const = 0;
  // Returns zero if there is no session.
  [[nodiscard]] virtual SessionId session_id() const = 0;
  // Returns the tokens of the holds of `lock` that the program would currently consider held.
  [[nodiscard]] virtual std::vector<FencingToken> BelievedHolds(const std::string& lock) const = 0;
  // A hold in a mode other than exclusive, or of several locks.
  struct Claimed {
    FencingToken token;
    std::vector<Claim> claims;
    FencingToken fence_floor{};
  };
  // Returns all such holds that the program would currently consider held.
  [[nodiscard]] virtual std::vector<Claimed> BelievedClaims() const { return {}; }
  // Returns true if the program would currently consider its session alive.
  [[nodiscard]] virtual bool BelievesInSession() const = 0;

  struct Counts {
    uint64_t acquires = 0;
    uint64_t grants = 0;
    uint64_t releases = 0;
    uint64_t timeouts = 0;
    uint64_t losses = 0;
    uint64_t unavailable = 0;
  };
  [[nodiscard]] virtual const Counts& counts() const = 0;
};

// Observes the clients. It runs the checks and simulates the resources that the locks protect.
class ClientListener {
 public:
  virtual ~ClientListener() = default;
  virtual void OnAcquireCalled(const ClientProcess& client, const std::string& lock,
                               client::OperationId operation) = 0;
  virtual void OnAcquireEnded(const ClientProcess& client, const std::string& lock,
                              client::OperationId operation, client::AcquireStatus status,
                              FencingToken token) = 0;
  // Called when the program checks its lock and the library reports it as held: after a grant, and
  // before each unit of work.
  virtual void OnHoldBelieved(const ClientProcess& client, const std::string& lock,
                              FencingToken token) = 0;
  // The same for a hold in other modes, or of several locks.
  virtual void OnClaimsBelieved(const ClientProcess& client,
                                const ClientProcess::Claimed& claimed) = 0;
  // Called when the program loses a hold that it did not release.
  virtual void OnHoldLost(const ClientProcess& client, const std::string& lock,
                          FencingToken token) = 0;
  virtual void OnReleaseCalled(const ClientProcess& client, const std::string& lock,
                               FencingToken token) = 0;
  virtual void OnReleaseEnded(const ClientProcess& client, const std::string& lock,
                              FencingToken token, client::ReleaseStatus status) = 0;
  // Called before OnReleaseEnded if the reply is "not held", although neither a maximum hold time
  // nor another request of the owner could have ended the hold.
  virtual void OnReleaseDenied(const ClientProcess& client, const std::string& lock,
                               FencingToken token) = 0;
  // Called when a renewal is confirmed. The client relies on its session until `ttl_ms` after
  // `sent_at`, the true time at which it sent the request.
  virtual void OnLease(SessionId session, Time sent_at, int64_t ttl_ms) = 0;
  // Called when the client stops relying on its session: it is closed or lost, or the process died.
  virtual void OnSessionGivenUp(SessionId session) = 0;
  // Access the resource behind a lock. If the resource rejects the token, Read returns nullopt and
  // Write returns false. `seen` is the value that was read under this hold.
  virtual std::optional<uint64_t> Read(const std::string& lock, FencingToken token,
                                       bool is_believed) = 0;
  virtual bool Write(const std::string& lock, FencingToken token, uint64_t seen,
                     bool is_believed) = 0;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_CLIENT_PROCESS_H_
