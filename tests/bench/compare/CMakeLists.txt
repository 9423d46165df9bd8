# Nothing here is built unless it is asked for: the first two libraries by their tests, the rest by the target lockbench-compare.
lockd_library(lockd_compare_results
  SOURCES ratios.cc plan.cc profiles.cc results.cc report/charts.cc report/manual.cc report/page.cc
          report/plots.cc report/tables.cc
  DEPS lockd_base absl::str_format nlohmann_json::nlohmann_json)
lockd_seldom_run(lockd_compare_results)

lockd_library(lockd_compare_system
  SOURCES delays/delay_thread.cc delays/slow_disk.cc delays/slow_network.cc drivers/system.cc
  DEPS lockd_base Threads::Threads)

lockd_library(lockd_compare_drivers
  SOURCES drivers/bare_driver.cc drivers/ceiling_driver.cc drivers/driver.cc drivers/etcd_driver.cc
          drivers/lockd_driver.cc drivers/lockd_raw_driver.cc drivers/postgres_driver.cc drivers/redis_driver.cc
          drivers/zookeeper_driver.cc
  DEPS lockd_client lockd_compare_system lockd_proto absl::flat_hash_map)

lockd_library(lockd_compare
  SOURCES ceiling/log.cc ceiling/node.cc command_line.cc folder.cc
          measure/loads.cc measure/process.cc measure/servers.cc measure/services.cc measure/thread_cycles.cc
          measure/workloads.cc
  DEPS lockd_compare_drivers lockd_compare_results lockd_lockbench absl::time)
target_compile_definitions(lockd_compare PRIVATE LOCKD_VERSION="${PROJECT_VERSION}")

lockd_program(lockbench-compare SOURCES main.cc DEPS lockd_compare)
add_dependencies(lockbench-compare lockd lockctl lockbench)
