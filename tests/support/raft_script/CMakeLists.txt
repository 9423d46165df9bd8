lockd_program(raft_script SOURCES main.cc DEPS lockd_output lockd_raft_env)
target_compile_definitions(raft_script PRIVATE LOCKD_VERSION="${PROJECT_VERSION}")

lockd_test(raft_script_test LABEL unit
  SOURCES raft_script_test.cc)
target_compile_definitions(raft_script_test PRIVATE LOCKD_RAFT_SCRIPT="$<TARGET_FILE:raft_script>")
add_dependencies(raft_script_test raft_script)
