lockd_library(lockd_sim
  SOURCES client_checks.cc convergence.cc fault_injector.cc fault_injector_backups.cc fault_injector_log.cc gone_callers.cc grown_cluster.cc lasting_fault.cc ledgers.cc log_blocks.cc log_checker.cc restorer.cc sim_balancer.cc sim_client.cc sim_client_conversions.cc sim_client_leads.cc sim_client_nests.cc sim_client_tickets.cc sim_flooder.cc sim_http_caller.cc sim_http_request.cc sim_log.cc sim_network.cc sim_node.cc sim_node_disk.cc sim_node_links.cc sim_operator.cc sim_reader.cc
    sim_report.cc sim_simple_client.cc sim_watcher.cc simulation.cc single_faults.cc stored_log.cc stranger.cc swarm.cc
  DEPS lockd_api_leases lockd_snapshot_file lockd_node lockd_client lockd_session_fsm lockd_storage lockd_mem_file_system lockd_state_oracle lockd_sim_checks
    lockd_history lockd_raft_checks)

# The simulator allocates all the time, in one thread: this makes it a fifth faster. Sanitizers have an
# allocator of their own, and without the library the system's does.
find_library(LOCKD_MIMALLOC mimalloc)
if(LOCKD_MIMALLOC AND NOT LOCKD_SANITIZE)
  target_link_libraries(lockd_sim PUBLIC ${LOCKD_MIMALLOC})
endif()

lockd_test(long_time_test LABEL sim EXTRA OPTIMIZE SOURCES long_time_test.cc long_time_world.cc DEPS lockd_sim
  SLOW "*.Slow*" TIMEOUT 600)

lockd_test(sim_test LABEL sim EXTRA SOURCES client_checks_test.cc disk_shadow_test.cc log_checker_test.cc sim_network_test.cc sim_test.cc
  DEPS lockd_sim
  SLOW "*.Slow*" TIMEOUT 600)
