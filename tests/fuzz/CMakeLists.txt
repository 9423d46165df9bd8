# One libFuzzer program for each way in for what lockd did not write itself; built by the preset
# `asan` only, run by `ctest -L fuzz` there. Seeds are in seeds/<name>/.
# RUNS is the number of inputs of that test, which should take about five seconds.
if(NOT LOCKD_FUZZ)
  return()
endif()

lockd_fuzzer(fuzz_frame_decoder RUNS 20000 SOURCES fuzz_frame_decoder.cc DEPS lockd_protocol)
lockd_fuzzer(fuzz_command_batch RUNS 10000 SOURCES fuzz_command_batch.cc DEPS lockd_state)
lockd_fuzzer(fuzz_log_recovery RUNS 4000 SOURCES fuzz_log_recovery.cc DEPS lockd_storage lockd_mem_file_system)
lockd_fuzzer(fuzz_start RUNS 3000 SOURCES fuzz_start.cc DEPS lockd_storage lockd_mem_file_system)
lockd_fuzzer(fuzz_lock_database RUNS 500 SOURCES fuzz_lock_database.cc DEPS lockd_state_oracle)
lockd_fuzzer(fuzz_raft_group RUNS 1000
  SOURCES fuzz_raft_group.cc ${CMAKE_SOURCE_DIR}/tests/consensus/raft/group.cc
  DEPS lockd_raft_checks)
lockd_fuzzer(fuzz_peer_frame RUNS 10000 SOURCES fuzz_peer_frame.cc DEPS lockd_node)
lockd_fuzzer(fuzz_trunk RUNS 1000 SOURCES fuzz_trunk.cc DEPS lockd_node)
lockd_fuzzer(fuzz_node_client RUNS 500 SOURCES fuzz_node_client.cc DEPS lockd_node_env lockd_raft_checks)
lockd_fuzzer(fuzz_command_line RUNS 500 SOURCES fuzz_command_line.cc DEPS lockd_config lockd_lockctl lockd_lockbench)
lockd_fuzzer(fuzz_snapshot_loader RUNS 5000 SOURCES fuzz_snapshot_loader.cc DEPS lockd_state)
lockd_fuzzer(fuzz_session_fsm RUNS 3000 SOURCES fuzz_session_fsm.cc DEPS lockd_session_fsm)
lockd_fuzzer(fuzz_tls_codec RUNS 8000 SOURCES fuzz_tls_codec.cc DEPS lockd_tls lockd_certificates)
lockd_fuzzer(fuzz_policy RUNS 10000 SOURCES fuzz_policy.cc DEPS lockd_policy_file lockd_proto)
lockd_fuzzer(fuzz_http_request RUNS 10000 SOURCES fuzz_http_request.cc DEPS lockd_http)
lockd_fuzzer(fuzz_api_request RUNS 3000 SOURCES fuzz_api_request.cc DEPS lockd_api)
lockd_fuzzer(fuzz_api_body RUNS 5000 SOURCES fuzz_api_body.cc DEPS lockd_api)
