lockd_library(lockd_log SOURCES logging/log.cc logging/log_writer.cc
  DEPS lockd_base lockd_spdlog nlohmann_json::nlohmann_json)

add_subdirectory(state)
add_subdirectory(node)
add_subdirectory(net)
add_subdirectory(http)
add_subdirectory(api)

lockd_library(lockd_policy_file SOURCES config/policy_file.cc DEPS lockd_base)
target_link_libraries(lockd_policy_file PRIVATE lockd_toml)
lockd_library(lockd_help SOURCES config/help_text.cc DEPS absl::str_format absl::strings CLI11::CLI11)
lockd_library(lockd_config_file SOURCES config/config_file.cc DEPS lockd_base)
lockd_library(lockd_config
  SOURCES config/config.cc config/doubtful_settings.cc config/flags.cc config/knobs.cc
  DEPS lockd_base lockd_config_file lockd_help lockd_policy_file lockd_state lockd_tls absl::str_format CLI11::CLI11)
target_compile_definitions(lockd_config PRIVATE LOCKD_VERSION="${PROJECT_VERSION}")
lockd_library(lockd_certificates
  SOURCES certificates/certificate_folder.cc certificates/certificate_maker.cc certificates/certificates.cc certificates/issue_record.cc
  DEPS lockd_tls absl::time OpenSSL::Crypto)
lockd_library(lockd_snapshot_file
  SOURCES recovery/backup_file.cc recovery/restored_log.cc recovery/snapshot_file.cc
  DEPS lockd_storage lockd_state absl::cleanup)
lockd_library(lockd_server
  SOURCES logging/audit_log.cc descriptor_budget.cc draw_id.cc ignored_settings.cc known_log.cc origin_file.cc
    program.cc recovery/rejoin.cc config/reload.cc recovery/restore.cc recovery/salvage.cc server.cc service_manager.cc
    monitors/shortage_policy.cc monitors/tracked_file_system.cc
    start_checks.cc start_retry.cc
  DEPS lockd_api lockd_certificates lockd_config lockd_http lockd_net lockd_output lockd_snapshot_file absl::time lockd_spdlog nlohmann_json::nlohmann_json)
lockd_program(lockd SOURCES main.cc DEPS lockd_server)
lockd_seldom_run(lockd_log lockd_help lockd_policy_file lockd_config_file lockd_config lockd_certificates lockd_http lockd_api lockd_server)
