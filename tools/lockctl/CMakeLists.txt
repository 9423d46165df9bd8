# All but main, so that tests reach it.
lockd_library(lockd_lockctl
  SOURCES backup_rotation.cc call.cc command.cc command_line.cc election_command.cc event_stream.cc event_view.cc health_command.cc held_command.cc leader_command.cc
    leader_changes.cc lock_command.cc lock_list.cc lock_view.cc member_command.cc policy_command.cc
    read_command.cc render.cc settings_command.cc shell_line.cc snapshot_answer.cc snapshot_command.cc start_line.cc stop_signals.cc table.cc
    top_command.cc top_view.cc unlock_command.cc unlock_view.cc watch_command.cc
    lock/boot_alarm.cc lock/child.cc lock/descriptors.cc lock/guard.cc lock/holds_around.cc lock/job.cc lock/lock_run.cc lock/signals.cc
    lock/wait_report.cc
  DEPS lockd_cli lockd_policy_file lockd_snapshot_file absl::time nlohmann_json::nlohmann_json)
target_compile_definitions(lockd_lockctl PRIVATE LOCKD_VERSION="${PROJECT_VERSION}")

lockd_program(lockctl SOURCES main.cc DEPS lockd_lockctl)
