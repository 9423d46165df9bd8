// What a member objects to in the messages of others, before it believes them.
//
// A peer with a bug, a damaged memory or a disk that was put back may say anything. What no correct
// member can say to this one, in the state in which it is, is found here, in one place: the rest of
// the core works on messages that can be true. So its LOCKD_CHECKs speak of this member alone, and
// no peer can end it by a message.
//
// Three kinds:
//   malformed     no member sends this to anybody (IsWellFormed in types.h)
//   impossible    it contradicts what this member knows: who leads in this term, what is committed,
//                 what it has sent itself
//   doubtful      a term so high that it takes more than one member's word (term_limit.h)
//
// Late, doubled and reordered messages of correct members are none of these. To drop a message is
// always safe: it may be lost on its way as well.
//
// Threading: pure value.
#ifndef LOCKD_CONSENSUS_RAFT_MESSAGE_VALIDATION_H_
#define LOCKD_CONSENSUS_RAFT_MESSAGE_VALIDATION_H_

#include <optional>

#include "consensus/raft/types.h"

namespace lockd::raft {

class Raft;

// nullopt: it may be true. The objection is nearly always to the message's sender. It is to the
// leader that this member has followed when that one cannot be the leader, and the sender may be.
[[nodiscard]] std::optional<Objection> FindViolation(const Raft& raft, const Message& message);

}  // namespace lockd::raft

#endif  // LOCKD_CONSENSUS_RAFT_MESSAGE_VALIDATION_H_
