// TermLimit: the highest term that a member accepts from other members.
//
// A member adopts a higher term immediately (thesis 3.3), and terms never decrease. If a bug or a
// flipped bit made one member announce a term near UINT64_MAX, there would be no next term, and no
// election could ever be held again. A cap on the term would only move the problem, so this class
// limits the size of each increase. A member accepts terms up to the higher of two limits:
//
//   1. Its own term when it last heard from a leader, plus kStepMax, plus another kStepMax for
//      each election timeout without a leader.
//   2. The term that a majority of the voters report, plus kStepMax.
//
// The first limit suffices if the member missed fewer than a million elections. The second lets the
// member rejoin after an absence of any length, as soon as it hears from a majority of the voters
// that it knows. If those voters have been replaced meanwhile, the first limit grows until it is
// high enough, so members are never separated permanently. The first limit would need a hundred
// thousand years without a leader to approach UINT64_MAX.
//
// Only liveness depends on this class. A message above the limit is dropped as if it were lost.
//
// Threading: pure value.
#ifndef LOCKD_CONSENSUS_RAFT_TERM_LIMIT_H_
#define LOCKD_CONSENSUS_RAFT_TERM_LIMIT_H_

#include <cstdint>
#include <vector>

#include "consensus/raft/types.h"
#include "protocol/base/ids.h"

namespace lockd::raft {

class TermLimit {
 public:
  static constexpr uint64_t kStepMax = uint64_t{1} << 20;

  // `own` is the member's term at startup.
  TermLimit(Term own, uint64_t election_ticks) : election_ticks_(election_ticks), led_in_(own) {}

  // Records the term that the voter `from` reports, in place of its previous report. A term that is
  // not above `own`, this member's current term, only erases the previous report.
  void Heard(NodeId from, Term term, Term own);
  // Records that this member is the leader or has heard from one. The first limit then counts from
  // `own`, this member's current term. This takes effect at most once per election timeout, so that
  // a false leader cannot raise one member's term faster than the other members can follow.
  void HasLeader(Term own, Tick now);

  // Returns the highest acceptable term. A member that knows no voters yet accepts any term.
  [[nodiscard]] Term Highest(const Configuration& configuration, NodeId self, Term own,
                             Tick now) const;

 private:
  struct Claim {
    NodeId from;
    Term term;
  };

  uint64_t election_ticks_;
  Term led_in_;  // this member's term at led_at_
  Tick led_at_;
  std::vector<Claim> claims_;  // each voter's last report, if it was above the local term
};

}  // namespace lockd::raft

#endif  // LOCKD_CONSENSUS_RAFT_TERM_LIMIT_H_
