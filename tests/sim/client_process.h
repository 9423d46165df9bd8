// ClientProcess: a client process of any kind, and who watches what it does.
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

class ClientProcess : public Host {
 public:
  virtual void Start() = 0;
  virtual void Crash() = 0;
  // No new acquires; what is held is released, then the session is closed.
  virtual void Finish() = 0;
  [[nodiscard]] virtual bool is_up() const = 0;
  [[nodiscard]] virtual bool is_finished() const = 0;
  [[nodiscard]] virtual std::string Describe() const = 0;

  [[nodiscard]] virtual HostId host() const = 0;
  // Zero: none.
  [[nodiscard]] virtual SessionId session_id() const = 0;
  // The holds of this lock that the program, looking now, would believe in.
  [[nodiscard]] virtual std::vector<FencingToken> BelievedHolds(const std::string& lock) const = 0;
  // A hold that is more than an exclusive one on one lock, and what it is.
  struct Claimed {
    FencingToken token;
    std::vector<Claim> claims;
    FencingToken fence_floor{};
  };
  // All of them that the program, looking now, would believe in.
  [[nodiscard]] virtual std::vector<Claimed> BelievedClaims() const { return {}; }
  // Whether it would believe in its session now.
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

// Who watches what the clients do: the checks, and the resources that the locks guard.
class ClientListener {
 public:
  virtual ~ClientListener() = default;
  virtual void OnAcquireCalled(const ClientProcess& client, const std::string& lock,
                               client::OperationId operation) = 0;
  virtual void OnAcquireEnded(const ClientProcess& client, const std::string& lock,
                              client::OperationId operation, client::AcquireStatus status,
                              FencingToken token) = 0;
  // The program looks, and its library says that it holds: after a grant, and before each piece of
  // work.
  virtual void OnHoldBelieved(const ClientProcess& client, const std::string& lock,
                              FencingToken token) = 0;
  // The same for a hold in other modes, or of several locks.
  virtual void OnClaimsBelieved(const ClientProcess& client,
                                const ClientProcess::Claimed& claimed) = 0;
  // The hold is over for the program without a release of its own.
  virtual void OnHoldLost(const ClientProcess& client, const std::string& lock,
                          FencingToken token) = 0;
  virtual void OnReleaseCalled(const ClientProcess& client, const std::string& lock,
                               FencingToken token) = 0;
  virtual void OnReleaseEnded(const ClientProcess& client, const std::string& lock,
                              FencingToken token, client::ReleaseStatus status) = 0;
  // Before that, of a hold that neither a maximum nor another request of its owner can end: the
  // answer to the release is that it is not held.
  virtual void OnReleaseDenied(const ClientProcess& client, const std::string& lock,
                               FencingToken token) = 0;
  // The client counts on its session until `ttl_ms` after `sent_at`, which was the true time when
  // it sent what has been answered now.
  virtual void OnLease(SessionId session, Time sent_at, int64_t ttl_ms) = 0;
  // It counts on it no more: closed, lost, or the process has died.
  virtual void OnSessionGivenUp(SessionId session) = 0;
  // The resource behind a lock. Read: the value, or nothing when the token is refused. Write:
  // `seen` is what was read under this hold; false when refused.
  virtual std::optional<uint64_t> Read(const std::string& lock, FencingToken token,
                                       bool is_believed) = 0;
  virtual bool Write(const std::string& lock, FencingToken token, uint64_t seen,
                     bool is_believed) = 0;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_CLIENT_PROCESS_H_
