// The right to claim the parents of a lock in a tree (<lockd/lock_tree.h>).
//
// A client that may lock "billing/42" also needs an intention on "billing". The policy need not
// name that parent. An intention blocks only a client that locks the parent as a whole, which the
// lock on the child is meant to block anyway.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_TREE_CLAIMS_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_TREE_CLAIMS_H_

#include "absl/strings/string_view.h"
#include "protocol/lock.pb.h"

namespace lockd::node {

// Returns true if `mode` is intent-shared or intent-exclusive, and `wire` also claims a name that
// begins with `name` and a slash. The longest name of such a chain is no parent, so if the caller
// may lock every name that is no parent, each parent is above a name that it may lock.
[[nodiscard]] bool IsParentClaim(absl::string_view name, pb::LockMode mode,
                                 const pb::AcquireRequest& wire);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_TREE_CLAIMS_H_
