lockd_library(lockd_wal_dump SOURCES dump.cc snapshot_dump.cc DEPS lockd_storage nlohmann_json::nlohmann_json)

lockd_program(wal_dump SOURCES main.cc DEPS lockd_help lockd_output lockd_wal_dump CLI11::CLI11)
target_compile_definitions(wal_dump PRIVATE LOCKD_VERSION="${PROJECT_VERSION}")
lockd_seldom_run(lockd_wal_dump wal_dump)
