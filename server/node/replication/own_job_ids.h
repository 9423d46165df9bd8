// OwnJobIds: ids for the log reads and writes that the node starts without a request from Raft.
// Their top bit is set, so they cannot collide with the ids that Raft assigns.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_OWN_JOB_IDS_H_
#define LOCKD_SERVER_NODE_REPLICATION_OWN_JOB_IDS_H_

#include <cstdint>

namespace lockd::node {

class OwnJobIds {
 public:
  [[nodiscard]] uint64_t Next() { return kOwnBit | ++count_; }
  [[nodiscard]] static bool IsOwn(uint64_t job_id) { return (job_id & kOwnBit) != 0; }

 private:
  static constexpr uint64_t kOwnBit = uint64_t{1} << 63;

  uint64_t count_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_OWN_JOB_IDS_H_
