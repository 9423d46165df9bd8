lockd_test(server_test LABEL unit
  SOURCES backup_file_test.cc certificates_test.cc config_file_test.cc config_test.cc descriptor_budget_test.cc log_writer_test.cc
    origin_file_test.cc policy_file_test.cc rejoin_test.cc reload_test.cc restore_test.cc salvage_test.cc
    service_manager_test.cc snapshot_file_test.cc
  DEPS lockd_server lockd_snapshot_file lockd_storage lockd_mem_file_system lockd_state_oracle)
