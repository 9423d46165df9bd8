# All but main, so that tests reach it.
lockd_library(lockd_lockbench
  SOURCES arguments.cc command_line.cc descriptors.cc latency_recorder.cc report_json.cc
          report_text.cc server_cost.cc verdict.cc
          bench.cc load/cycle_load.cc load/held_locks.cc load/idle_load.cc load/programs.cc
          load/sessions.cc load/thread_load.cc measure/node_poll.cc
          load/key_chooser.cc load/schedule.cc load/zipf.cc measure/key_ledger.cc
          measure/measurement.cc measure/meter.cc measure/node_changes.cc measure/timeline.cc
  DEPS lockd_cli absl::int128 absl::str_format nlohmann_json::nlohmann_json)
target_compile_definitions(lockd_lockbench PRIVATE LOCKD_VERSION="${PROJECT_VERSION}")
target_compile_options(lockd_lockbench PRIVATE $<$<BOOL:${LOCKD_SANITIZE}>:-O0>)  # It measures nothing with sanitizers.

lockd_program(lockbench SOURCES main.cc DEPS lockd_lockbench)
