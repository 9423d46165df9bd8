lockd_program(e2e_holder SOURCES holder_main.cc DEPS lockd_client)
lockd_program(e2e_crowd SOURCES crowd_main.cc DEPS lockd_client)

lockd_library(lockd_e2e SOURCES cluster.cc load.cc raw_connection.cc DEPS lockd_client lockd_test_process GTest::gtest)

lockd_test(e2e_test LABEL e2e TIMEOUT 300
  SOURCES client_death_test.cc cluster_test.cc examples_test.cc exit_status_test.cc hostile_bytes_test.cc
          hostile_flood_test.cc hostile_test.cc limits_test.cc log_test.cc snapshot_test.cc
  DEPS lockd_e2e lockd_protocol
  SLOW "Hostile*:Limits.*:ExitStatus.*:ClientDeath.WithADisconnect*:ThreeNodes.Killing*:ThreeNodes.ALeader*:ThreeNodes.AnOrderly*:ThreeNodes.AWiped*:ThreeNodes.ASuspended*:Snapshots.*")
add_dependencies(e2e_test lockd e2e_holder lockd_examples)

lockd_test(hand_over_test LABEL e2e TIMEOUT 300
  SOURCES hand_over_test.cc
  DEPS lockd_e2e nlohmann_json::nlohmann_json
  SLOW "HandOver.Planned*:HandOver.TheDeath*:HandOver.ToANode*:HandOver.ALeaderThat*")
add_dependencies(hand_over_test lockd lockctl)

lockd_test(http_e2e_test LABEL e2e
  SOURCES http_test.cc
  DEPS lockd_e2e nlohmann_json::nlohmann_json)
add_dependencies(http_e2e_test lockd lockctl)

# From Debian's package, which is only unpacked.
set(promtool ${PROJECT_SOURCE_DIR}/build/prometheus/usr/bin/promtool)
if(EXISTS ${promtool})
  lockd_test(prometheus_test LABEL e2e
    SOURCES prometheus_test.cc
    DEPS lockd_e2e nlohmann_json::nlohmann_json)
  target_compile_definitions(prometheus_test PRIVATE LOCKD_PROMTOOL="${promtool}"
    LOCKD_PACKAGE_DIR="${PROJECT_SOURCE_DIR}/tools/package")
  add_dependencies(prometheus_test lockd lockctl)
  lockd_python_test(secure_metrics e2e ${promtool})
  lockd_python_test(alerts e2e ${promtool})
else()
  message(STATUS "no promtool: no tests with it (tools/install_packages ci)")
endif()

lockd_test(lock_kinds_test LABEL e2e
  SOURCES lock_kinds_test.cc
  DEPS lockd_e2e nlohmann_json::nlohmann_json
  SLOW "*.Slow*")
add_dependencies(lock_kinds_test lockd lockctl)

lockd_test(lockctl_watch_test LABEL e2e
  SOURCES lockctl_watch_test.cc
  DEPS lockd_e2e nlohmann_json::nlohmann_json
  SLOW WatchOfThreeNodes.*)
add_dependencies(lockctl_watch_test lockd lockctl)

lockd_test(service_test LABEL e2e
  SOURCES restore_drill_test.cc service_test.cc
  DEPS lockd_e2e)
target_compile_definitions(service_test PRIVATE LOCKD_PACKAGE_DIR="${PROJECT_SOURCE_DIR}/tools/package")
add_dependencies(service_test lockd lockctl)
# Of the packages for .ci/run. Sanitizers make system calls that the service may not.
find_program(SYSTEMD_ANALYZE_PROGRAM systemd-analyze)
if(SYSTEMD_ANALYZE_PROGRAM AND NOT LOCKD_SANITIZE)
  lockd_python_test(system_calls e2e ${SYSTEMD_ANALYZE_PROGRAM})
endif()

lockd_test(secure_cluster_test LABEL e2e TIMEOUT 300
  SOURCES secure_cluster_test.cc
  DEPS lockd_e2e
  SLOW "SecureMove.*:SecureCrowd.*")
add_dependencies(secure_cluster_test lockd lockctl e2e_crowd)
lockd_python_test(policy e2e)
lockd_python_test(audit e2e)
lockd_python_test(strangers e2e)
lockd_python_test(renewal e2e-slow)
lockd_python_test(repair e2e)
lockd_python_test(late_certificate e2e)

lockd_test(watch_test LABEL e2e
  SOURCES watch_test.cc
  DEPS lockd_e2e lockd_protocol)
add_dependencies(watch_test lockd)

lockd_test(turn_time_test LABEL e2e TIMEOUT 300
  SOURCES turn_time_test.cc
  DEPS lockd_e2e lockd_protocol
  SLOW "*")
add_dependencies(turn_time_test lockd lockctl)

lockd_test(membership_test LABEL e2e TIMEOUT 300
  SOURCES membership_test.cc
  DEPS lockd_e2e lockd_storage nlohmann_json::nlohmann_json)
add_dependencies(membership_test lockd lockctl)

lockd_test(upgrade_test LABEL e2e TIMEOUT 300
  SOURCES upgrade_test.cc
  DEPS lockd_e2e)
add_dependencies(upgrade_test lockd lockctl)

lockd_test(reach_test LABEL e2e TIMEOUT 300
  SOURCES reach_test.cc
  DEPS lockd_e2e
  SLOW "*")
add_dependencies(reach_test lockd lockctl)

lockd_test(backup_test LABEL e2e TIMEOUT 300
  SOURCES backup_test.cc
  DEPS lockd_e2e lockd_snapshot_file nlohmann_json::nlohmann_json
  SLOW "SlowBackup.*")
add_dependencies(backup_test lockd lockctl wal_dump)

lockd_test(restore_test LABEL e2e TIMEOUT 300
  SOURCES restore_test.cc
  DEPS lockd_e2e nlohmann_json::nlohmann_json
  SLOW "RestoreCluster.Twice*:RestoreCluster.RunsOn*:RestoreCluster.WhatOne*")
add_dependencies(restore_test lockd lockctl)

# The client in Python, with messages that are made for it.
set(python_folder ${PROJECT_BINARY_DIR}/python)
set(python_sources ${PROJECT_SOURCE_DIR}/client/examples/python/lockd_client.py ${CMAKE_CURRENT_SOURCE_DIR}/simple_client.py)
add_custom_command(OUTPUT ${python_folder}/protocol/lock_pb2.py VERBATIM
  COMMAND ${CMAKE_COMMAND} -E make_directory ${python_folder}
  COMMAND ${CMAKE_COMMAND} -E copy ${python_sources} ${python_folder}
  COMMAND protobuf::protoc --python_out=${python_folder} -I${PROJECT_SOURCE_DIR} protocol/lock.proto
  DEPENDS ${PROJECT_SOURCE_DIR}/protocol/lock.proto ${python_sources})
add_custom_target(python_messages DEPENDS ${python_folder}/protocol/lock_pb2.py)
lockd_test(simple_client_test LABEL e2e
  SOURCES simple_client_test.cc
  DEPS lockd_e2e)
add_dependencies(simple_client_test lockd python_messages)

# Sanitizers want to be first in a process, where the shim must be.
if(NOT LOCKD_SANITIZE)
  add_library(disk_shim SHARED disk_shim.cc)
  target_link_libraries(disk_shim PRIVATE lockd_options lockd_warnings ${CMAKE_DL_LIBS})
  lockd_test(disk_trouble_test LABEL e2e TIMEOUT 300
    SOURCES disk_trouble_test.cc
    DEPS lockd_e2e lockd_protocol
    SLOW "*")
  target_compile_definitions(disk_trouble_test PRIVATE LOCKD_DISK_SHIM="$<TARGET_FILE:disk_shim>")
  add_dependencies(disk_trouble_test lockd disk_shim)
endif()

# Only root can make network namespaces.
if(user_id EQUAL 0 AND NOT LOCKD_SANITIZE)
  lockd_test(lost_packets_test LABEL e2e TIMEOUT 300
    SOURCES lost_packets_test.cc machines.cc
    DEPS lockd_e2e
    SLOW "*")
  add_dependencies(lost_packets_test lockd)

  lockd_test(silence_runs_test LABEL e2e TIMEOUT 300
    SOURCES silence_runs_test.cc machines.cc
    DEPS lockd_e2e
    SLOW "*")
  add_dependencies(silence_runs_test lockd lockctl)

  lockd_python_test(own_machine e2e)
endif()
