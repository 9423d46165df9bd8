lockd_library(lockd_state
  SOURCES
    command.cc digest.cc lock_changes.cc lock_database.cc members.cc refounding.cc settings.cc validate.cc
    apply/absences.cc apply/change_recorder.cc apply/contention_notices.cc apply/deadlocks.cc apply/exactly_once.cc apply/granter.cc
    apply/holds.cc apply/limit_checks.cc apply/lock_commands.cc apply/releaser.cc apply/session_lifecycle.cc
    apply/waiters.cc
    containers/folder_index.cc containers/keyed_hash.cc
    invariants/invariants.cc invariants/invariants_marks.cc invariants/invariants_modes.cc
    snapshot/policy_records.cc snapshot/snapshot_checks.cc snapshot/snapshot_loader.cc snapshot/snapshot_writer.cc
    tables/cluster_metadata.cc tables/deadline_queue.cc tables/hold_ends.cc tables/lock_table.cc
    tables/semaphore_sizes.cc tables/session_table.cc tables/stored_policy.cc tables/tables.cc
  DEPS lockd_base absl::btree absl::flat_hash_map absl::flat_hash_set absl::hash absl::status
    absl::statusor absl::strings)
lockd_often_run(lockd_state)
