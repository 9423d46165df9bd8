lockd_test(server_test LABEL unit
  SOURCES recovery/backup_file_test.cc certificates/certificates_test.cc config/config_file_test.cc config/config_test.cc descriptor_budget_test.cc logging/log_writer_test.cc
    origin_file_test.cc config/policy_file_test.cc recovery/rejoin_test.cc config/reload_test.cc recovery/restore_test.cc recovery/salvage_test.cc
    service_manager_test.cc recovery/snapshot_file_test.cc
  DEPS lockd_server lockd_snapshot_file lockd_storage lockd_mem_file_system lockd_state_oracle)
