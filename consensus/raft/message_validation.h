// Validates the messages of other members before the Raft core acts on them.
//
// A peer can send anything if it has a bug, corrupt memory or a disk restored from an old copy.
// FindViolation looks for messages that no correct member could send to this member in its current
// state. The rest of the core therefore sees only plausible messages: its LOCKD_CHECKs cover local
// state only, and a peer cannot crash the node with a message.
//
// A message is rejected if it is:
//   malformed     No correct member ever sends it (IsWellFormed in types.h).
//   impossible    It contradicts what this member knows: the leader of the term, the committed
//                 entries, or the messages that this member has sent.
//   doubtful      Its term is too high to accept from a single member (term_limit.h).
//
// Delayed, duplicated and reordered messages from correct members are never malformed or
// impossible. Dropping a message is always safe, because the network could have lost it too.
//
// Threading: pure value.
#ifndef LOCKD_CONSENSUS_RAFT_MESSAGE_VALIDATION_H_
#define LOCKD_CONSENSUS_RAFT_MESSAGE_VALIDATION_H_

#include <optional>

#include "consensus/raft/types.h"

namespace lockd::raft {

class Raft;

// Returns the violation, or nullopt if the message is plausible. The violation usually blames the
// sender. The exception is when the sender and this member's current leader both claim to lead the
// same term, and this member voted for the sender: then the violation blames the current leader.
[[nodiscard]] std::optional<Objection> FindViolation(const Raft& raft, const Message& message);

}  // namespace lockd::raft

#endif  // LOCKD_CONSENSUS_RAFT_MESSAGE_VALIDATION_H_
