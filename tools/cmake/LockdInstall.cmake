# What `cmake --install` puts where, by component:
#
#   server   lockd, its systemd units and sample files, and the manual (LockdContents.cmake)
#   tools    lockctl, lockbench and wal_dump (LockdContents.cmake)
#   client   lib/                liblockd_client.a, or .so with BUILD_SHARED_LIBS
#            lib/cmake/lockd/    for find_package(lockd): the target lockd::client
#            lib/pkgconfig/      lockd.pc
#            include/lockd/      the headers (LockdHeaders.cmake)
#   testing  lib/                liblockd_testing.a, with lockd-testing.pc and the target lockd::testing; needs `client`
#            include/lockd/      testing/
#   c        lib/                liblockd-c.so, with lockd-c.pc and cmake/lockd-c/ for the target lockd::c
#            include/lockd/      lockd.h
#
# Nothing need be built before: `cmake --install` and cpack build what they install.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
include(LockdVersions)

# `--target install` and cpack would build everything first, tests included.
set(CMAKE_SKIP_INSTALL_ALL_DEPENDENCY ON)

# lockd_build_first(COMPONENT TARGET... [EXCLUDE_FROM_ALL]): what is installed is what the sources say now.
# With EXCLUDE_FROM_ALL, only an installation that names the component builds the targets.
function(lockd_build_first component)
  cmake_parse_arguments(arg EXCLUDE_FROM_ALL "" "" ${ARGN})
  list(JOIN arg_UNPARSED_ARGUMENTS " " targets)
  set(exclusion "")
  if(arg_EXCLUDE_FROM_ALL)
    set(exclusion EXCLUDE_FROM_ALL)
  endif()
  install(CODE "execute_process(COMMAND \"${CMAKE_COMMAND}\" --build \"${PROJECT_BINARY_DIR}\"
  --config \"\${CMAKE_INSTALL_CONFIG_NAME}\" --target ${targets} COMMAND_ERROR_IS_FATAL ANY)" COMPONENT ${component} ${exclusion})
endfunction()

lockd_build_first(client lockd_client_library)
target_include_directories(lockd_client_library INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
install(TARGETS lockd_client_library EXPORT lockd COMPONENT client)

set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/lockd)
install(EXPORT lockd NAMESPACE lockd:: FILE lockd-targets.cmake DESTINATION ${package_dir} COMPONENT client)
lockd_abseil_version(abseil_version)
lockd_protobuf_version(protobuf_version)
configure_file(${CMAKE_CURRENT_LIST_DIR}/lockd-config.cmake.in ${PROJECT_BINARY_DIR}/lockd-config.cmake @ONLY)
write_basic_package_version_file(${PROJECT_BINARY_DIR}/lockd-config-version.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${PROJECT_BINARY_DIR}/lockd-config.cmake ${PROJECT_BINARY_DIR}/lockd-config-version.cmake
  ${CMAKE_CURRENT_LIST_DIR}/LockdVersions.cmake DESTINATION ${package_dir} COMPONENT client)

# A static library does not know what it needs: whoever links it does.
set(requires "absl_any_invocable, absl_status, absl_statusor, absl_strings")
set(requires_private "absl_btree, absl_flat_hash_map, protobuf, libssl, libcrypto")
if(NOT BUILD_SHARED_LIBS)
  string(APPEND requires ", ${requires_private}")
  set(requires_private "")
endif()
# The prefix, as seen from the file.
file(RELATIVE_PATH up /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
configure_file(${CMAKE_CURRENT_LIST_DIR}/lockd.pc.in ${PROJECT_BINARY_DIR}/lockd.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/lockd.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT client)

install(DIRECTORY ${LOCKD_CLIENT_INCLUDE_DIR}/lockd DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT client
  PATTERN testing EXCLUDE PATTERN lockd.h EXCLUDE)
foreach(header IN LISTS LOCKD_SHARED_HEADERS)
  cmake_path(GET header PARENT_PATH folder)
  install(FILES ${PROJECT_SOURCE_DIR}/protocol/${header} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/lockd/${folder}
    COMPONENT client)
endforeach()

# lockd::testing contains much of the server. A build without the programs installs it only on request.
set(on_request "")
if(NOT LOCKD_BUILD_PROGRAMS)
  set(on_request EXCLUDE_FROM_ALL)
endif()
lockd_build_first(testing lockd_testing_library ${on_request})
install(TARGETS lockd_testing_library EXPORT lockd-testing ARCHIVE COMPONENT testing ${on_request})
install(EXPORT lockd-testing NAMESPACE lockd:: FILE lockd-testing-targets.cmake DESTINATION ${package_dir}
  COMPONENT testing ${on_request})
configure_file(${CMAKE_CURRENT_LIST_DIR}/lockd-testing.pc.in ${PROJECT_BINARY_DIR}/lockd-testing.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/lockd-testing.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig
  COMPONENT testing ${on_request})
install(DIRECTORY ${LOCKD_CLIENT_INCLUDE_DIR}/lockd/testing DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/lockd
  COMPONENT testing ${on_request})

get_target_property(c_abi_version lockd_c_library SOVERSION)
set(c_soname liblockd-c.so.${c_abi_version})
foreach(file lockd-c.pc lockd-c-config.cmake)
  configure_file(${CMAKE_CURRENT_LIST_DIR}/${file}.in ${PROJECT_BINARY_DIR}/${file} @ONLY)
endforeach()
write_basic_package_version_file(${PROJECT_BINARY_DIR}/lockd-c-config-version.cmake COMPATIBILITY AnyNewerVersion)

# lockd_install_c(TARGET RUNTIME_COMPONENT DEVELOPMENT_COMPONENT [EXCLUDE_FROM_ALL])
function(lockd_install_c target runtime development)
  lockd_build_first(${runtime} ${target} ${ARGN})
  if(NOT development STREQUAL runtime)
    lockd_build_first(${development} ${target} ${ARGN})
  endif()
  install(TARGETS ${target} LIBRARY COMPONENT ${runtime} NAMELINK_COMPONENT ${development} ${ARGN})
  install(FILES ${LOCKD_CLIENT_INCLUDE_DIR}/lockd/lockd.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/lockd
    COMPONENT ${development} ${ARGN})
  install(FILES ${PROJECT_BINARY_DIR}/lockd-c.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig
    COMPONENT ${development} ${ARGN})
  install(FILES ${PROJECT_BINARY_DIR}/lockd-c-config.cmake ${PROJECT_BINARY_DIR}/lockd-c-config-version.cmake
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/lockd-c COMPONENT ${development} ${ARGN})
endfunction()
lockd_install_c(lockd_c_library c c)

if(LOCKD_BUILD_PROGRAMS)
  include(LockdContents)
  include(LockdPackages)
endif()
