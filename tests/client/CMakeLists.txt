lockd_test(client_test LABEL unit
  SOURCES api/lock_tree_test.cc parts_test.cc calls/cluster_id_probe_test.cc calls/watch_progress_test.cc session/session_harness.cc session/session_acquire_test.cc session/session_hostile_test.cc
          session/session_lease_test.cc session/session_link_test.cc session/operations/session_marks_test.cc session/operations/session_convert_test.cc session/operations/session_ticket_test.cc session/session_reconnect_test.cc api/fence_gate_test.cc
          session/operations/acquire_spec_test.cc session/link/connection_pool_test.cc session/link/members_test.cc session/operations/session_values_test.cc session/link/endpoint_errors_test.cc
          net/client_tls_test.cc net/dial_queue_test.cc net/spare_budget_test.cc session/link/session_distance_test.cc session/link/session_relay_test.cc session/operations/session_open_test.cc
  DEPS lockd_certificates lockd_client lockd_proto lockd_session_fsm)

# The client and real nodes, without sockets and real time: the session machine, and the test kit for users.
lockd_test(client_cluster_test LABEL scenario EXTRA
  SOURCES session/session_cluster_test.cc session/session_scenario_test.cc
          api/cancellation_test.cc testing/fake_cluster_test.cc mutex/mutex_threads_test.cc driver/standbys_test.cc driver/session_links_test.cc
          api/blocking_calls_test.cc api/callbacks_test.cc api/misuse_property_test.cc mutex/mutex_sessions_test.cc api/client_rules_test.cc
          calls/distant_cluster_test.cc c/c_api_test.cc api/endpoints_test.cc api/acquire_test.cc
          api/cancelled_coroutines_test.cc calls/lost_sessions_test.cc
  DEPS lockd_c_api lockd_node_env lockd_testing)
add_dependencies(threaded_tests client_cluster_test)

lockd_test(client_groups_test LABEL scenario EXTRA
  SOURCES groups/assignment_test.cc groups/holder_table_test.cc groups/lock_view_test.cc groups/shard_set_test.cc
  DEPS lockd_testing)
add_dependencies(threaded_tests client_groups_test)

# The job `newest` runs this one too, because Asio's conventions depend on the version of Boost.
lockd_test(client_asio_test LABEL scenario EXTRA
  SOURCES api/asio_conventions_test.cc api/guarded_work_test.cc testing/spawned_threads_test.cc
          testing/worker_threads_test.cc
  DEPS lockd_testing)
add_dependencies(threaded_tests client_asio_test)

# The compiler warns about the mistakes in this file, and about nothing else.
lockd_script_test(client/dropped_lock_warnings unit-extra
  ${CMAKE_CXX_COMPILER} -std=c++20 -fsyntax-only -Wall -Wextra -Werror -Wno-error=unused-result
          -isystem ${PROJECT_SOURCE_DIR}/client/include
          -isystem ${PROJECT_BINARY_DIR}/include ${CMAKE_CURRENT_SOURCE_DIR}/api/dropped_lock_warnings.cc)
set_tests_properties(client/dropped_lock_warnings PROPERTIES
  PASS_REGULAR_EXPRESSION "warning: ignoring[^\n]*(deferred|nodiscard).*warning: ignoring.*warning: ignoring"
  FAIL_REGULAR_EXPRESSION "error:")

# The public interface over sockets, against scripted nodes, a node in this process, and lockd processes.
lockd_test(client_e2e_test LABEL e2e EXTRA TIMEOUT 300
  SOURCES loopback_node.cc other_process.cc scripted_node.cc
          api/blocking_test.cc mutex/cached_lock_test.cc api/handler_threads_test.cc api/handles_test.cc api/leader_election_test.cc api/modes_test.cc
          api/node_versions_test.cc api/processes_test.cc api/rim_test.cc api/run_once_test.cc api/run_while_held_test.cc api/together_test.cc
          calls/watch_test.cc net/client_threads_test.cc net/connection_test.cc net/fork_test.cc
  DEPS lockd_e2e lockd_node_env)
add_dependencies(client_e2e_test lockd)

add_subdirectory(programs)

# A program to run by hand (release preset), no test.
find_package(benchmark QUIET)
if(benchmark_FOUND)
  lockd_program(cached_lock_bench
    SOURCES mutex/cached_lock_bench.cc scripted_node.cc
    DEPS lockd_client lockd_proto benchmark::benchmark)
endif()
