# All but main, so that tests reach it.
lockd_library(lockd_lockctl
  SOURCES call.cc command.cc command_line.cc env_file.cc stop_signals.cc
    commands/election_command.cc commands/health_command.cc commands/held_command.cc commands/leader_command.cc
    commands/lock_command.cc commands/member_command.cc commands/policy_command.cc commands/read_command.cc
    commands/settings_command.cc commands/shell_line.cc commands/top_command.cc commands/unlock_command.cc
    commands/doubtful_names.cc commands/once_command.cc commands/token_floor_command.cc commands/usage_command.cc
    commands/jobs_command.cc
    lease/acquire_run.cc lease/lease_command.cc lease/lease_file.cc lease/lease_view.cc
    lock/acquirer.cc lock/boot_alarm.cc lock/child.cc lock/guard.cc
    lock/holds_around.cc lock/job.cc lock/job_control.cc lock/lock_run.cc lock/messages.cc
    lock/descendants.cc lock/releaser.cc lock/signal_witness.cc lock/signals.cc lock/stop_advice.cc lock/supervisor.cc
    lock/freezer.cc lock/wait_report.cc
    snapshot/backup_rotation.cc snapshot/backup_stream.cc snapshot/snapshot_answer.cc snapshot/snapshot_command.cc
    view/lock_list.cc view/lock_view.cc view/render.cc view/start_line.cc view/table.cc view/top_view.cc
    view/policy_review.cc view/unlock_view.cc
    watch/event_view.cc watch/leader_changes.cc watch/watch_command.cc
  DEPS lockd_cli lockd_config_file lockd_policy_file lockd_snapshot_file absl::cleanup absl::time nlohmann_json::nlohmann_json)
target_compile_definitions(lockd_lockctl PRIVATE LOCKD_VERSION="${PROJECT_VERSION}")
lockd_seldom_run(lockd_lockctl)

lockd_program(lockctl SOURCES main.cc DEPS lockd_lockctl)
