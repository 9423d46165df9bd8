lockd_test(tools_test LABEL unit EXTRA
  SOURCES cli/cluster_health_test.cc cli/grammar_test.cc cli/help_test.cc cli/terminal_test.cc lockctl/snapshot/backup_rotation_test.cc lockctl/command_line_test.cc lockctl/watch/event_view_test.cc lockctl/watch/leader_changes_test.cc lockctl/view/lock_list_test.cc
    lockctl/view/lock_view_test.cc lockctl/member_test.cc lockctl/render_test.cc
    lockctl/snapshot_answer_test.cc lockctl/stop_times_test.cc lockctl/view/top_view_test.cc lockctl/view/unlock_view_test.cc
    lockbench/load_test.cc lockbench/lockbench_test.cc lockbench/measure_test.cc
  DEPS lockd_lockbench lockd_lockctl lockd_mem_file_system)

# Against real nodes.
lockd_test(tools_e2e_test LABEL e2e EXTRA
  SOURCES lockbench/workloads_test.cc lockctl/lock/guest_test.cc lockctl/view/shown_e2e_test.cc tools_e2e_test.cc
  DEPS lockd_e2e absl::str_format
  SLOW "Guest.AScripts*:Outage.*:ShownOutput.ALongList*:Tools.ACommandIsStopped*:Tools.LockbenchExitStatuses:Tools.LockbenchPrints*:Workloads.*")
add_dependencies(tools_e2e_test lockd lockctl lockbench)

lockd_test(output_test LABEL unit EXTRA SOURCES output_test.cc DEPS lockd_test_process)
add_dependencies(output_test lockd lockctl lockbench wal_dump raft_script sim)

lockd_python_test(lockbench/verdicts e2e-slow USES lockbench)
lockd_python_test(lockctl/watch/watch_outage e2e-extra)
lockd_python_test(lockctl/lock/process_group e2e-extra)
lockd_python_test(lockctl/lock/lock_flags e2e-extra)
lockd_python_test(lockctl/commands/once e2e-extra)
lockd_python_test(lockctl/commands/silent_node e2e-extra)
lockd_python_test(lockctl/lease/open e2e-extra)
lockd_python_test(lockctl/snapshot/snapshot e2e-extra)
lockd_python_test(lockctl/view/tables e2e-extra)
lockd_python_test(lockctl/env_file e2e-extra)
lockd_python_test(lockctl/lock/cut_off e2e-slow)
lockd_python_test(lockctl/lease/lease e2e-slow)
lockd_python_test(lockctl/lock/lock_timing e2e-slow)
lockd_python_test(lockctl/lock/outages e2e-slow)
lockd_python_test(lockctl/lock/pause e2e-slow)
lockd_python_test(lockctl/lock/pause_in_kernel e2e-slow NEEDS namespaces fuse bindfs strace)
lockd_python_test(cli/help_pages unit ${CMAKE_COMMAND} USES lockbench wal_dump)
if(NOT LOCKD_SANITIZE)  # sanitizers reserve more address space than the test allows
  lockd_python_test(lockbench/thread_limit e2e-extra USES lockbench)
endif()
