lockd_test(storage_test LABEL unit
  SOURCES log_store_test.cc log_crash_test.cc log_damage_test.cc log_window_test.cc log_index_test.cc log_configurations_test.cc golden_wal_test.cc wal_format_test.cc
    posix_file_system_test.cc mem_file_system_test.cc wal_dump_test.cc
    snapshot_store_test.cc snapshot_file_format_test.cc snapshot_dump_test.cc start_test.cc
  DEPS lockd_storage lockd_mem_file_system lockd_wal_dump)
