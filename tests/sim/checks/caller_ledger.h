// CallerLedger: compares the holds in the committed log with those that living callers know of.
//
//   NoLockWithoutHolder  Once the cluster is back, a hold that no living caller knows of blocks its
//                        lock for at most about 10 s, whatever its TTL and delays.
//   NoGrantToTheGone     If the leader sees a client die, that client gets no grant later than
//                        about a second afterwards.
//
// A hold may last for its whole TTL only if no running node can know that it has no holder. Died,
// Excuse and Shares record those cases. All times are true simulated time, in nanoseconds.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_SIM_CHECKS_CALLER_LEDGER_H_
#define LOCKD_TESTS_SIM_CHECKS_CALLER_LEDGER_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/state/types.h"

namespace lockd::sim {

class CallerLedger {
 public:
  // A TTL of 10 s with its margin. The node's last backoff, of up to 1.3 s, may precede its start.
  static constexpr int64_t kUnheardNsMax = 12'000 * kNanosPerMilli;
  // The leader waits for up to 1.1 s. The rest is for the commit, and the next call of Blocks.
  static constexpr int64_t kAbsentAfterNs = 1'500 * kNanosPerMilli;

  // Records that a living caller knows of this hold now.
  void Known(FencingToken token, int64_t real_ns) { known_ns_[token] = real_ns; }
  // Records the death of a client that was attached to a healthy leader. Its holds stay.
  void Died(SessionId session, int64_t real_ns) { died_ns_.emplace(session, real_ns); }
  // Allows the holds of this owner to last, because no node is left to withdraw its request.
  void Excuse(const std::string& owner) { excused_owners_.insert(owner); }
  // Records that requests with a secret share this session, and that one of them has got the
  // replies to so many opens and attaches. If the session has had more, that request must assume
  // that another one has reported the grant.
  void Shares(SessionId session, uint64_t epochs);

  // Call this every 100 ms for each granted or delayed hold. `epoch` is that of its session, or
  // zero if that is forgotten. The cluster has been healthy since `back_ns`.
  [[nodiscard]] std::string Blocks(const state::LockView& hold, ConnectionEpoch epoch,
                                   int64_t back_ns, int64_t real_ns);

 private:
  struct Seen {
    int64_t first_ns = 0;
    bool is_excused = false;
  };

  std::map<FencingToken, Seen> holds_;
  std::map<FencingToken, int64_t> known_ns_;
  std::map<SessionId, int64_t> died_ns_;
  std::map<SessionId, uint64_t> own_epochs_;
  std::set<std::string> excused_owners_;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_CHECKS_CALLER_LEDGER_H_
