// The members of a ShardSet are the shared holders of one lock. Each has one of these values:
//
//   shards=1024 address=10.0.0.1:80      takes a share
//   shards=1024 leaving                  only hands its shards over
//
// A process first takes the lock in the mode kUpdate, which excludes other newcomers. If all members
// have its number of shards, it converts the hold to kShared. A member keeps the hold until it has
// released its last shard, so processes with different numbers never own shards at the same time.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_GROUPS_MEMBERS_H_
#define LOCKD_CLIENT_GROUPS_MEMBERS_H_

#include <cstdint>
#include <string>
#include <vector>

#include <lockd/lock_view.h>
#include "absl/status/status.h"

namespace lockd::client {

[[nodiscard]] std::string MemberValue(uint32_t shards, const std::string& address);
[[nodiscard]] std::string LeavingValue(uint32_t shards);

// Returns FailedPrecondition unless all members of `lock` have this number of shards.
[[nodiscard]] absl::Status CheckAgreement(const std::string& lock,
                                          const std::vector<LockHolder>& holders, uint32_t shards);

struct Share {
  std::vector<bool> is_mine;  // for each shard
  bool has_others = false;    // another member takes a share
};
// Returns the share of the member with this token. It is empty if `holders` lack that member.
[[nodiscard]] Share ShareOf(FencingToken member, const std::vector<LockHolder>& holders,
                            uint32_t shards);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_GROUPS_MEMBERS_H_
