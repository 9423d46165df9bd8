lockd_test(server_test LABEL unit EXTRA
  SOURCES recovery/backup_file_test.cc certificates/certificates_test.cc config/config_file_test.cc config/config_test.cc descriptor_budget_test.cc logging/log_writer_test.cc
    origin_file_test.cc config/policy_file_test.cc recovery/rejoin_test.cc config/reload_test.cc recovery/restore_test.cc recovery/salvage_test.cc
    service_manager_test.cc recovery/snapshot_file_test.cc
  DEPS lockd_server lockd_snapshot_file lockd_storage lockd_mem_file_system lockd_state_oracle)

lockd_test(net_test LABEL unit EXTRA
  SOURCES net/client_connections_test.cc net/connection_errors_test.cc net/disk_monitor_test.cc net/frame_connection_test.cc net/handshakes_test.cc
    net/listener_test.cc net/node_runner_test.cc net/peer_transport_test.cc net/fallback_thread_test.cc
    net/storage_executor_test.cc http/http_port_test.cc http/metrics_text_test.cc http/router_test.cc http/site_test.cc
    net/turn_times_test.cc http/message_test.cc api/exchanges_test.cc api/requests_test.cc
  DEPS lockd_api lockd_certificates lockd_http lockd_node_env nlohmann_json::nlohmann_json
  SLOW "*Idle*:*MissingFolder*:ApiRaces.*")
add_dependencies(threaded_tests net_test)
