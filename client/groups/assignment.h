// Decides which member owns each shard. All members compute this for themselves, so every version
// of the library must return the same result.
//
// The members take turns. In its turn, a member draws shards from a sequence that depends only on
// its address, and takes the first that is free. The shares therefore differ by at most one. A member
// keeps drawing the same shards when others come and go, so few shards move between those that stay.
// The idea is that of Maglev's lookup table (Eisenbud et al., NSDI 2016).
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_GROUPS_ASSIGNMENT_H_
#define LOCKD_CLIENT_GROUPS_ASSIGNMENT_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace lockd::client {

// Returns, for each shard, the index of its owner in `addresses`, which must not be empty. Their
// order matters only among equal ones.
[[nodiscard]] std::vector<size_t> AssignShards(const std::vector<std::string>& addresses,
                                               uint32_t shards);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_GROUPS_ASSIGNMENT_H_
