// Lists locks in name order, like the files of a folder, for ListLocks with `as_folder`.
//
// The lock table has no ordered index, because every acquire would pay for it. A page therefore
// scans a bounded part of the table and returns the smallest names in that part. The caller merges
// the pages of all parts.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUESTS_FOLDERS_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUESTS_FOLDERS_H_

#include <cstddef>
#include <string>

#include "protocol/base/policy.h"
#include "protocol/lock.pb.h"
#include "server/state/lock_database.h"

namespace lockd::node {

// Returns why the folder options of `query` are invalid, or "" if they are valid.
[[nodiscard]] std::string FolderFault(const pb::ListLocksRequest& query);

// Sets `folder` and `next_cursor` in `reply`. Locks that `rights` may not read are neither listed
// nor counted. Stops after about `work_max` units of work, and returns the work done. One unit is
// the time to examine a record with a short name.
size_t ListFolder(const state::LockDatabase& database, const pb::ListLocksRequest& query,
                  const Rights& rights, size_t work_max, pb::ListLocksReply* reply);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUESTS_FOLDERS_H_
