// WithParents: locks whose names form a tree, such as a table and its rows.
//
//   lockd::LockRequest row{.claims = lockd::WithParents({{"shop/orders/42"}})};
//
// asks for `shop/orders/42` as kExclusive, and for `shop` and `shop/orders` as kIntentExclusive.
// Writers of different rows do not wait for each other. A request for `shop/orders` waits for all
// of them, and its hold covers every name below it.
//
// The cluster knows nothing of trees. So every program has to lock these names through this
// function, with the same separator. The parents count for the limits of a request
// (lock_request.h), and a policy has to allow them.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_TREE_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_TREE_H_

#include <vector>

#include <lockd/lock_request.h>

namespace lockd {

// These claims and their parents, in byte order of the names.
//
// The parents of a name are its prefixes that end before a separator, except the empty one. They
// get kIntentShared for a claim that only reads (kShared, kIntentShared), else kIntentExclusive.
//
// Claims on the same name become one, in the weakest mode that keeps out all that any of them keeps
// out: kShared and kIntentExclusive become kSharedIntentExclusive. Permits merge with nothing. A
// semaphore that is named twice, or is a parent, stays twice, and Acquire ends with kInvalid.
[[nodiscard]] std::vector<Claim> WithParents(const std::vector<Claim>& claims,
                                             char separator = '/');

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_TREE_H_
