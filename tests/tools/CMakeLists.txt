lockd_test(tools_test LABEL unit EXTRA
  SOURCES cli/cluster_health_test.cc cli/grammar_test.cc cli/help_test.cc cli/terminal_test.cc lockctl/backup_rotation_test.cc lockctl/command_line_test.cc lockctl/event_view_test.cc lockctl/leader_changes_test.cc lockctl/lock_list_test.cc
    lockctl/lock_view_test.cc lockctl/member_test.cc lockctl/render_test.cc
    lockctl/snapshot_answer_test.cc lockctl/stop_times_test.cc lockctl/top_view_test.cc lockctl/unlock_view_test.cc
    lockbench/load_test.cc lockbench/lockbench_test.cc lockbench/measure_test.cc
  DEPS lockd_lockbench lockd_lockctl lockd_mem_file_system)

# Against real nodes.
lockd_test(tools_e2e_test LABEL e2e EXTRA
  SOURCES lockbench/workloads_test.cc lockctl/guest_test.cc shown_e2e_test.cc tools_e2e_test.cc
  DEPS lockd_e2e absl::str_format
  SLOW "Guest.AScripts*:Outage.*:ShownOutput.ALongList*:Tools.ACommandIsStopped*:Tools.LockbenchExitStatuses:Tools.LockbenchPrints*:Workloads.*")
add_dependencies(tools_e2e_test lockd lockctl lockbench)

lockd_test(output_test LABEL unit EXTRA SOURCES output_test.cc DEPS lockd_test_process)
add_dependencies(output_test lockd lockctl lockbench wal_dump raft_script sim)

lockd_python_test(watch_outage e2e-extra)
lockd_python_test(process_group e2e-extra)
lockd_python_test(lock_flags e2e-extra)
lockd_python_test(once e2e-extra)
lockd_python_test(open e2e-extra)
lockd_python_test(snapshot e2e-extra)
lockd_python_test(tables e2e-extra)
lockd_python_test(cut_off e2e-slow)
lockd_python_test(lease e2e-slow)
lockd_python_test(lock_timing e2e-slow)
lockd_python_test(outages e2e-slow)
lockd_python_test(pause e2e-slow)
lockd_python_test(pause_in_kernel e2e-slow NEEDS namespaces fuse bindfs strace)
lockd_python_test(help_pages unit ${CMAKE_COMMAND})
if(NOT LOCKD_SANITIZE)  # sanitizers reserve more address space than the test allows
  lockd_python_test(thread_limit e2e-extra)
endif()
