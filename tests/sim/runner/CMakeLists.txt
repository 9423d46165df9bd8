# The parts of sim that are not its command line.
lockd_library(lockd_sim_tool SOURCES runner.cc seed_ledger.cc shrink.cc totals.cc worker.cc
  DEPS lockd_sim nlohmann_json::nlohmann_json)

lockd_program(sim SOURCES main.cc DEPS lockd_output lockd_sim_tool CLI11::CLI11)
target_compile_definitions(sim PRIVATE LOCKD_VERSION="${PROJECT_VERSION}")

lockd_test(sim_tool_test LABEL unit EXTRA
  SOURCES seed_ledger_test.cc shrink_test.cc totals_test.cc
  DEPS lockd_sim_tool)
