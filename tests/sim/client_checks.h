// ClientChecks: what every client may rely on, checked where it would hurt.
//
//   Exclusion       (P2, P4) whenever a client looks and its library says that it holds, no other
//                   client believes, by its own clock, in another hold of that lock
//   ClaimsFit       (P2) the same for other modes and several locks: all who believe in a hold of
//                   one lock may have it at the same time, and no more permits than there are
//   FencedWork      (P1) the resource never refuses a client that is right in believing so
//   FencedClaims    the same for other modes and permits, with their floors; until a restore
//   NoStaleWrite    no write is accepted under a token below one that the resource has seen
//   NoLostUpdate    an accepted write is of what the resource holds: nobody wrote in between
//   Histories       what all clients saw of one lock is what a fenced mutex would have done
//                   (tests/support/history: two checkers, which must agree)
//   NeverEarly      (P3, P4) when the log ends a session, its client has given it up already; when
//                   it frees a hold, for whatever reason, the owner believes in it no more
//
//   KnownInTime     whoever an operator has unlocked at once believes in the hold for no longer
//                   than a session lives without an answer
//   ExactlyOnce     (P6) a simple client that releases what it has is told that it has released
//                   it, however often it asks
//
// That operator excuses what the owner believes until then: another one may have got the lock
// since, and the resource may refuse the owner. Its release may be answered with "not held".
//
// A restore of the cluster excuses what checks/era_ledger.h says, and nothing else: what was
// granted after the backup may be believed in beside, and refused after, what the new cluster
// grants.
//
// The resources are those behind the locks: a value, and the FenceGate that ships.
//
// A broken one ends the process (LOCKD_CHECK).
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_CLIENT_CHECKS_H_
#define LOCKD_TESTS_SIM_CLIENT_CHECKS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <lockd/fence_gate.h>
#include "tests/sim/checks/era_ledger.h"
#include "tests/sim/checks/session_ledger.h"
#include "tests/sim/client_process.h"
#include "tests/sim/scheduler.h"
#include "tests/support/history/recorder.h"

namespace lockd::sim {

class ClientChecks : public ClientListener {
 public:
  ClientChecks(const Scheduler* scheduler, const std::vector<ClientProcess*>* clients)
      : scheduler_(scheduler), clients_(clients) {}

  // The log ended this session by itself.
  void OnSessionExpired(SessionId session);
  // A linearizable read of the lock's owner, sent at `asked_at` in this era, is answered now.
  void OnOwnerRead(const std::string& lock, Time asked_at, size_t era, FencingToken owner);
  // An operator has freed the hold with this token. Its owner may learn that as late as `known_at`.
  void OnFreedNow(FencingToken token, Time known_at) { freed_now_.emplace(token, known_at); }
  // This hold is over in the log.
  void OnHoldEnded(const std::string& lock, FencingToken token);
  // The cluster is lost, and another one is made from a backup (EraLedger::Begins).
  void OnRestored(FencingToken last, const Holders& at_end, const Holders& at_begin,
                  bool outlasts_all);
  [[nodiscard]] const EraLedger& eras() const { return eras_; }
  // At the end of a run.
  void CheckHistories();

  void OnAcquireCalled(const ClientProcess& client, const std::string& lock,
                       client::OperationId operation) override;
  void OnAcquireEnded(const ClientProcess& client, const std::string& lock,
                      client::OperationId operation, client::AcquireStatus status,
                      FencingToken token) override;
  void OnHoldBelieved(const ClientProcess& client, const std::string& lock,
                      FencingToken token) override;
  void OnClaimsBelieved(const ClientProcess& client,
                        const ClientProcess::Claimed& claimed) override;
  void OnHoldLost(const ClientProcess& client, const std::string& lock,
                  FencingToken token) override;
  void OnReleaseCalled(const ClientProcess& client, const std::string& lock,
                       FencingToken token) override;
  void OnReleaseEnded(const ClientProcess& client, const std::string& lock, FencingToken token,
                      client::ReleaseStatus status) override;
  void OnReleaseDenied(const ClientProcess& client, const std::string& lock,
                       FencingToken token) override;
  void OnLease(SessionId session, Time sent_at, int64_t ttl_ms) override;
  void OnSessionGivenUp(SessionId session) override;
  std::optional<uint64_t> Read(const std::string& lock, FencingToken token,
                               bool is_believed) override;
  bool Write(const std::string& lock, FencingToken token, uint64_t seen, bool is_believed) override;

  [[nodiscard]] uint64_t reads() const { return reads_; }
  [[nodiscard]] uint64_t works() const { return works_; }
  [[nodiscard]] uint64_t stale_writes_refused() const { return stale_writes_refused_; }
  // Over all that was checked.
  [[nodiscard]] uint64_t hash() const { return hash_; }

 private:
  struct Resource {
    FenceGate gate;
    FencingToken largest_seen;  // what the gate must have seen, kept apart from it
    uint64_t value = 0;
  };
  void CheckBelievedNoMore(const std::string& lock, FencingToken token) const;
  // Whether both may be believed in at once, although they exclude each other. Only the older one
  // can have been freed for the other.
  [[nodiscard]] bool MayMeet(FencingToken a, FencingToken b) const {
    return eras_.MayMeet(a, b) || freed_now_.contains(std::min(a, b));
  }
  void CheckKnown(const ClientProcess& owner, FencingToken token) const;
  void CheckGates(const ClientProcess::Claimed& claimed);
  bool Admit(const std::string& lock, Resource& resource, FencingToken token, bool is_believed);

  const Scheduler* const scheduler_;
  const std::vector<ClientProcess*>* const clients_;
  std::map<std::string, Resource> resources_;
  std::map<std::string, FenceGate> claim_gates_;
  SessionLedger sessions_;
  EraLedger eras_;
  std::map<FencingToken, Time> freed_now_;  // and when its owner knows at the latest
  history::HistoryRecorder recorder_;
  // Operations without an end yet, by client (and by token: a hold is released once).
  std::map<std::pair<HostId, client::OperationId>, history::OperationId> acquires_;
  std::map<FencingToken, history::OperationId> releases_;
  uint64_t reads_ = 0;
  uint64_t works_ = 0;
  uint64_t stale_writes_refused_ = 0;
  uint64_t hash_ = 0;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_CLIENT_CHECKS_H_
