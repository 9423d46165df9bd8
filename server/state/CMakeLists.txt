lockd_library(lockd_state
  SOURCES command.cc deadline_queue.cc digest.cc hold_ends.cc invariants.cc invariants_marks.cc invariants_modes.cc keyed_hash.cc lock_database.cc deadlocks.cc
    lock_database_changes.cc lock_database_conversions.cc lock_database_grants.cc lock_database_locks.cc lock_database_marks.cc
    lock_database_policy.cc lock_database_sessions.cc lock_database_wanted.cc lock_changes.cc lock_table.cc members.cc refounding.cc session_table.cc settings.cc
    snapshot_checks.cc snapshot_loader.cc snapshot_writer.cc validate.cc
  DEPS lockd_base absl::btree absl::flat_hash_map absl::flat_hash_set absl::hash absl::status
    absl::statusor absl::strings)
