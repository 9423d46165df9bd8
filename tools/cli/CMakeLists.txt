# What lockctl and lockbench have in common.
lockd_library(lockd_cli
  SOURCES cluster_health.cc cluster_status.cc help.cc usage_errors.cc options.cc terminal.cc
  DEPS lockd_client lockd_help lockd_output lockd_view CLI11::CLI11)
lockd_seldom_run(lockd_cli)
