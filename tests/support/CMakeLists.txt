lockd_library(lockd_mem_file_system SOURCES format_2_log.cc mem_file_system.cc DEPS lockd_storage absl::btree)

# The invariants of the Raft core, and its messages as text.
lockd_library(lockd_raft_checks SOURCES raft/describe.cc raft/invariants.cc DEPS lockd_raft)

# The oracle of server/state and the streams of commands that it is compared on.
lockd_library(lockd_state_oracle
  SOURCES command_stream.cc command_stream_cluster.cc describe_state.cc naive_lock_database.cc naive_lock_database_absences.cc naive_lock_database_deadlocks.cc naive_lock_database_locks.cc
    naive_lock_database_marks.cc naive_lock_database_reads.cc oracle_check.cc
  DEPS lockd_state)

lockd_test_library(lockd_test_support
  SOURCES datadriven/arguments.cc datadriven/datadriven.cc datadriven/line_diff.cc
  DEPS lockd_base absl::status absl::statusor absl::strings)

# The scenario scripts of the Raft core: members, disks and network by hand.
lockd_test_library(lockd_raft_env
  SOURCES
    raft_env/disk.cc raft_env/network.cc raft_env/raft_env.cc raft_env/safety.cc
    raft_env/verb.cc raft_env/verbs.cc
    raft_env/verbs_cluster.cc raft_env/verbs_faults.cc raft_env/verbs_inputs.cc raft_env/verbs_looking.cc
    raft_env/verbs_messages.cc raft_env/verbs_outputs.cc raft_env/verbs_snapshots.cc
  DEPS lockd_test_support lockd_raft_checks)

lockd_test(support_test LABEL unit EXTRA
  SOURCES datadriven/datadriven_test.cc raft_env/raft_env_test.cc raft_script/raft_script_test.cc
  DEPS lockd_raft_env)
target_compile_definitions(support_test PRIVATE LOCKD_RAFT_SCRIPT="$<TARGET_FILE:raft_script>")
add_dependencies(support_test raft_script)

# Programs of this build as processes, for end-to-end tests.
lockd_test_library(lockd_test_process SOURCES process.cc terminal.cc DEPS GTest::gtest)
target_compile_definitions(lockd_test_process PRIVATE LOCKD_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")

# Real nodes. python/nodes.py starts them for the tests in Python.
lockd_test_library(lockd_test_cluster SOURCES cluster.cc DEPS lockd_client lockd_proto lockd_test_process GTest::gtest)

add_subdirectory(history)
add_subdirectory(raft_script)
