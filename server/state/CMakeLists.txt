lockd_library(lockd_state
  SOURCES command.cc tables/deadline_queue.cc digest.cc tables/hold_ends.cc invariants/invariants.cc invariants/invariants_marks.cc invariants/invariants_modes.cc containers/keyed_hash.cc lock_database.cc apply/deadlocks.cc
    apply/lock_database_changes.cc apply/lock_database_conversions.cc apply/lock_database_grants.cc apply/lock_database_locks.cc apply/lock_database_marks.cc
    apply/lock_database_policy.cc apply/lock_database_sessions.cc apply/lock_database_wanted.cc lock_changes.cc tables/lock_table.cc members.cc refounding.cc tables/session_table.cc settings.cc
    snapshot/snapshot_checks.cc snapshot/snapshot_loader.cc snapshot/snapshot_writer.cc validate.cc
  DEPS lockd_base absl::btree absl::flat_hash_map absl::flat_hash_set absl::hash absl::status
    absl::statusor absl::strings)
