# All but main, so that tests reach it.
lockd_library(lockd_lockbench
  SOURCES bench.cc command_line.cc held_locks.cc latency_recorder.cc load.cc report.cc server_cost.cc
          load/schedule.cc load/zipf.cc
          measure/key_ledger.cc measure/node_changes.cc measure/timeline.cc
  DEPS lockd_cli absl::str_format nlohmann_json::nlohmann_json)
target_compile_definitions(lockd_lockbench PRIVATE LOCKD_VERSION="${PROJECT_VERSION}")

lockd_program(lockbench SOURCES main.cc DEPS lockd_lockbench)
