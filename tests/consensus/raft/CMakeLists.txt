lockd_test(raft_test LABEL unit
  SOURCES group.cc candidate_test.cc describe_test.cc follower_test.cc invariants_test.cc leader_test.cc progress_test.cc
    configuration_test.cc configuration_change_test.cc configuration_schedule_test.cc
    quorum_test.cc raft_log_test.cc raft_test.cc read_index_test.cc snapshot_test.cc transfer_test.cc
    term_limit_test.cc types_test.cc message_validation_test.cc hostile_test.cc
  DEPS lockd_raft_checks)

# Each file in tests/testdata/raft is a test of this binary.
lockd_test(raft_scenario_test LABEL scenario
  SOURCES scenario_test.cc
  DEPS lockd_raft_env)
