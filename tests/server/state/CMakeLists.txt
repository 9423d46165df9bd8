lockd_test(state_test LABEL unit
  SOURCES apply/abandon_test.cc apply/absences_test.cc cleanup_test.cc cluster_record_test.cc command_test.cc apply/confirmation_test.cc apply/conversions_test.cc digest_test.cc exactly_once_test.cc
    tables/hold_ends_test.cc invariants_test.cc limits_test.cc apply/lock_changes_test.cc apply/lock_kinds_test.cc apply/lock_modes_test.cc tables/lock_table_test.cc lock_test.cc
    apply/hand_over_budget_test.cc apply/token_floor_test.cc apply/marks_test.cc members_test.cc apply/one_commit_test.cc parts_test.cc random_stream_test.cc apply/deadlocks_test.cc apply/ordered_schedules_test.cc
    policy_test.cc refounding_test.cc restore_delay_test.cc apply/semaphore_sizes_test.cc apply/sibling_ends_test.cc
    containers/folder_index_test.cc containers/sequence_map_test.cc session_test.cc settings_test.cc
    snapshot/snapshot_level_two_test.cc snapshot/snapshot_loader_test.cc snapshot/snapshot_test.cc young_records_test.cc
  DEPS lockd_state)
lockd_test(oracle_test LABEL unit EXTRA OPTIMIZE SLOW OracleSlow.* TIMEOUT 600
  SOURCES apply/conversions_random_test.cc apply/lock_changes_random_test.cc oracle_test.cc refounding_random_test.cc snapshot/snapshot_random_test.cc
  DEPS lockd_state_oracle)

# A program to run by hand (release preset), no test.
find_package(benchmark QUIET)
if(benchmark_FOUND)
  lockd_program(state_bench
    SOURCES state_bench.cc
    DEPS lockd_state absl::str_format benchmark::benchmark)
endif()
