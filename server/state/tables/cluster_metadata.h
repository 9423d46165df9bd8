// ClusterMetadata: the replicated facts about the cluster itself. These are its id, feature level,
// settings, members and access policy.
//
// The class applies the commands that change them. It stores the policy, but does not enforce it:
// the leader checks rights before it proposes (server/node/clients/access/gate.h), and limit_checks.h
// checks the quotas.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_TABLES_CLUSTER_METADATA_H_
#define LOCKD_SERVER_STATE_TABLES_CLUSTER_METADATA_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "protocol/base/ids.h"
#include "server/state/digest.h"
#include "server/state/tables/stored_policy.h"
#include "server/state/types.h"

namespace lockd::state {

inline constexpr char kUploadInterrupted[] =
    "another change of the policy has interrupted this one; compare the policies with lockctl "
    "policy diff, and set yours again if necessary";

class ClusterMetadata {
 public:
  // Returns zero before Bootstrap.
  [[nodiscard]] ClusterId id() const { return id_; }
  [[nodiscard]] uint32_t feature_level() const { return feature_level_; }
  [[nodiscard]] const Settings& settings() const { return settings_; }
  // Returns the members in ascending order of node id.
  [[nodiscard]] const std::vector<Member>& members() const { return members_; }
  // Returns the highest id that any member has ever had, or zero before Bootstrap.
  [[nodiscard]] NodeId last_node_id() const { return last_node_id_; }
  // Never returns null. The record is immutable. A change of the policy or of
  // `modern_principals` replaces it with a new one.
  [[nodiscard]] const std::shared_ptr<const PolicyRecord>& policy() const { return policy_; }
  [[nodiscard]] bool has_policy() const { return has_policy_; }
  // Returns the chunks that wait for a CommitPolicy, or null if there are none.
  [[nodiscard]] std::shared_ptr<const StoredPolicy> staged_policy() const { return staged_; }
  // Returns true if that upload is in force or, for a chunk, if the chunk is staged.
  [[nodiscard]] bool IsRepeat(const StagePolicy& command) const;
  [[nodiscard]] bool IsRepeat(const CommitPolicy& command) const;
  // These return why Apply would refuse a command that has passed ValidateCommand.
  [[nodiscard]] absl::Status CheckUpload(const StagePolicy& command) const;
  [[nodiscard]] absl::Status CheckUpload(const CommitPolicy& command) const;
  // Returns true if a recent SetPolicy came from an override file with this hash.
  [[nodiscard]] bool IsOverrideUsed(uint64_t file_hash) const;
  // Returns InvalidArgument if the change is malformed, and FailedPrecondition if it does not fit
  // the current members.
  [[nodiscard]] absl::Status CheckChange(const ChangeMembers& change) const;

  // The command must have passed ValidateCommand. If it conflicts with the current state, nothing
  // changes and the refusal is kInvalid. A feature level above kFeatureLevelMax ends the process.
  CommandResult Apply(const Bootstrap& command);
  CommandResult Apply(const RegisterMember& command);
  CommandResult Apply(const SetSettings& command);
  CommandResult Apply(const SetFeatureLevel& command);
  CommandResult Apply(const ChangeMembers& command);
  CommandResult Apply(const SetPolicy& command);
  CommandResult Apply(const StagePolicy& command);
  CommandResult Apply(const CommitPolicy& command);

  // Clears the id and the members, so that a new cluster can be bootstrapped from this state. The
  // feature level, the settings and the policy remain.
  void ClearMembership();

  // These load values from a snapshot. The caller has validated them, and restores the members in
  // ascending order of node id.
  void Restore(ClusterId id, uint32_t feature_level, const Settings& settings, NodeId last_node_id);
  void RestoreMember(Member member);
  // Also discards what is staged.
  void RestorePolicy(PolicyRecord record);

  // Adds the members and the policy to a digest. Tables::digest() hashes the other fields.
  void AddTo(DigestSum* sum) const;

 private:
  friend struct LockDatabaseCorruptor;  // tests/server/state/corruptor.h

  void ReplaceSettings(const Settings& settings);
  CommandResult ReplacePolicy(std::shared_ptr<const StoredPolicy> content, uint64_t file_hash);
  [[nodiscard]] bool IsStaging(uint64_t upload_id) const {
    return staged_ != nullptr && staged_->upload_id() == upload_id;
  }

  ClusterId id_;
  uint32_t feature_level_ = 1;
  Settings settings_;
  std::vector<Member> members_;
  NodeId last_node_id_;
  std::shared_ptr<const PolicyRecord> policy_ =
      std::make_shared<PolicyRecord>(PolicyRecord{std::make_shared<StoredPolicy>(Policy{}), 0, {}});
  bool has_policy_ = false;  // as in the index of `policy_`; every request reads it
  Digest policy_digest_;     // zero until a policy is set
  std::shared_ptr<StoredPolicy> staged_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_TABLES_CLUSTER_METADATA_H_
