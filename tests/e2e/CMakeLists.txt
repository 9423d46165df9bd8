# Tests with real nodes. Those with one subject are filed under it, and those of the whole cluster are in this folder.
lockd_program(e2e_holder SOURCES holder_main.cc DEPS lockd_client)
lockd_program(e2e_crowd SOURCES crowd_main.cc DEPS lockd_client)

lockd_test_library(lockd_e2e SOURCES load.cc raw_connection.cc DEPS lockd_test_cluster nlohmann_json::nlohmann_json)

# Locks, sessions and failover.
lockd_test(e2e_test LABEL e2e TIMEOUT 300
  SOURCES client_death_test.cc cluster_test.cc ../server/http/http_test.cc ../tools/lockctl/commands/lock_kinds_test.cc ../server/logging/log_test.cc watch_test.cc
  DEPS lockd_e2e
  SLOW "*.Slow*:ClientDeath.WithADisconnect*:ThreeNodes.Killing*:ThreeNodes.ALeader*:ThreeNodes.AnOrderly*:ThreeNodes.AWiped*:ThreeNodes.ASuspended*")
add_dependencies(e2e_test lockd lockctl e2e_holder)

# What operators do, and the examples.
set(promtool ${PROJECT_SOURCE_DIR}/build/prometheus/usr/bin/promtool)  # from Debian's package, which is only unpacked
set(sources backup_test.cc examples_test.cc exit_status_test.cc hand_over_test.cc ../tools/lockctl/watch/lockctl_watch_test.cc membership_test.cc
  ../tools/package/restore_drill_test.cc restore_test.cc ../protocol/tls/secure_cluster_test.cc ../server/service_test.cc ../client/examples/simple_client_test.cc upgrade_test.cc)
lockd_optional_sources(sources operations_test/Prometheus e2e-extra NEEDS ${promtool}
  SOURCES ../server/http/prometheus_test.cc)
set(slow ExitStatus.* HandOver.Planned* HandOver.TheDeath* HandOver.ToANode* HandOver.ALeaderThat* RestoreCluster.Twice*
  RestoreCluster.RunsOn* RestoreCluster.WhatOne* SecureCrowd.* SecureMove.* SlowBackup.* WatchOfThreeNodes.*)
list(JOIN slow : slow)
lockd_test(operations_test LABEL e2e EXTRA TIMEOUT 300 SOURCES ${sources} DEPS lockd_e2e lockd_snapshot_file SLOW ${slow})
target_compile_definitions(operations_test PRIVATE LOCKD_PROMTOOL="${promtool}"
  LOCKD_PACKAGE_DIR="${PROJECT_SOURCE_DIR}/tools/package")
add_dependencies(operations_test lockd lockctl wal_dump e2e_crowd lockd_examples python_messages)

# Hostile clients, limits, and failing disks and networks.
set(sources hostile_bytes_test.cc hostile_flood_test.cc hostile_test.cc limits_test.cc ../client/session/link/reach_test.cc snapshot_test.cc
  turn_time_test.cc)
if(NOT LOCKD_SANITIZE)  # A sanitizer must be the first library in a process, and so must the shim.
  list(APPEND sources disk_trouble_test.cc)
  lockd_optional_sources(sources faults_test/NetworkFaults e2e-slow NEEDS namespaces ip nft wirefilter
    SOURCES lost_packets_test.cc machines.cc silence_runs_test.cc)
  lockd_python_test(../server/own_machine e2e-extra NEEDS namespaces)
  lockd_python_test(../server/beyond_loopback e2e-extra NEEDS namespaces ip)
  lockd_python_test(slow_cluster e2e-slow NEEDS namespaces ip strace /dev/net/tun)
endif()
lockd_test(faults_test LABEL e2e TIMEOUT 300 SOURCES ${sources} DEPS lockd_e2e SLOW "*")
add_dependencies(faults_test lockd lockctl)
if(NOT LOCKD_SANITIZE)
  add_library(disk_shim SHARED disk_shim.cc)
  set_target_properties(disk_shim PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
  target_link_libraries(disk_shim PRIVATE lockd_options lockd_warnings ${CMAKE_DL_LIBS})
  target_compile_definitions(faults_test PRIVATE LOCKD_DISK_SHIM="$<TARGET_FILE:disk_shim>")
  add_dependencies(faults_test disk_shim)
  lockd_python_test(../server/node/health/file_problems e2e-slow $<TARGET_FILE:disk_shim> USES disk_shim)
endif()

set(prometheus ${PROJECT_SOURCE_DIR}/build/prometheus/usr/bin/prometheus)
lockd_python_test(../server/http/secure_metrics e2e-extra ${promtool} NEEDS ${promtool})
lockd_python_test(../tools/package/alerts e2e-extra ${promtool} NEEDS ${promtool})
lockd_python_test(../tools/package/dying_nodes e2e-slow ${prometheus} NEEDS ${prometheus})
lockd_python_test(stored_data e2e-extra)
lockd_python_test(restore_delay e2e-extra)
lockd_python_test(feature_level e2e-extra)
lockd_python_test(../server/node/clients/access/policy e2e-extra)
lockd_python_test(../server/http/prefix_metrics e2e-extra)
lockd_python_test(../protocol/view/jobs e2e-extra)
lockd_python_test(../server/node/clients/relay e2e-extra)
lockd_python_test(../server/node/trunks/trunks e2e-extra)
lockd_python_test(../server/node/clients/access/large_policy e2e-slow)
lockd_python_test(../docs/move_prefix e2e-slow)
lockd_python_test(../server/logging/audit e2e-extra)
lockd_python_test(../server/node/peers/sole_voter e2e-extra)
lockd_python_test(../server/node/peers/forgotten_flags e2e-slow NEEDS namespaces ip nft)
lockd_python_test(../server/node/clients/access/quota e2e-extra)
lockd_python_test(../server/net/connection_limit e2e-extra)
lockd_python_test(../server/net/unauthenticated_peers e2e-extra)
lockd_python_test(large_state e2e-slow)
lockd_python_test(spares e2e-slow NEEDS namespaces ip prlimit USES e2e_crowd)
lockd_python_test(../protocol/tls/renewal e2e-slow)
lockd_python_test(../protocol/tls/expired_leader e2e-slow)
lockd_python_test(../protocol/tls/certificates e2e-slow NEEDS openssl)
lockd_python_test(../server/http/web_routes e2e-extra)
lockd_python_test(../client/net/client_tls e2e-extra)
lockd_python_test(../consensus/storage/repair e2e-extra)
lockd_python_test(../consensus/storage/log_format e2e-slow)
lockd_python_test(../server/node/health/problems e2e-slow)
lockd_python_test(../server/node/health/network_problems e2e-slow NEEDS namespaces ip nft)
lockd_python_test(../server/node/health/one_way e2e-slow NEEDS namespaces ip nft)
lockd_python_test(../server/late_certificate e2e-extra)
lockd_python_test(../server/config/check_config e2e-extra)
lockd_python_test(../server/config/settings e2e-extra)
lockd_python_test(printed_commands e2e-extra)

if(NOT LOCKD_SANITIZE)  # Sanitizers make system calls that the service may not.
  lockd_python_test(../tools/package/system_calls e2e-extra systemd-analyze NEEDS systemd-analyze)
  lockd_python_test(../server/open_mount e2e-extra NEEDS namespaces fuse bindfs)
endif()

# The client in Python, with messages that are made for it.
set(python_folder ${PROJECT_BINARY_DIR}/python)
set(python_sources ${PROJECT_SOURCE_DIR}/client/examples/python/lockd_client.py ${CMAKE_CURRENT_SOURCE_DIR}/../client/examples/simple_client.py)
add_custom_command(OUTPUT ${python_folder}/protocol/lock_pb2.py VERBATIM
  COMMAND ${CMAKE_COMMAND} -E make_directory ${python_folder}
  COMMAND ${CMAKE_COMMAND} -E copy ${python_sources} ${python_folder}
  COMMAND protobuf::protoc --python_out=${python_folder} -I${PROJECT_SOURCE_DIR} protocol/lock.proto
  DEPENDS ${PROJECT_SOURCE_DIR}/protocol/lock.proto ${python_sources})
add_custom_target(python_messages DEPENDS ${python_folder}/protocol/lock_pb2.py)
