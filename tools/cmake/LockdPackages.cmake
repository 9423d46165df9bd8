# Debian packages: `cpack -G DEB` in the build folder makes
#
#   lockd              the programs, the manual, systemd units for the node and its backups, sample configurations
#   lockd-client-dev   the C++ client library
#   lockd-testing-dev  its FakeCluster, for unit tests
#   liblockd-c1        the C library, with private copies of protobuf and Abseil
#   liblockd-c-dev     its header
#   python3-lockd      the client in Python
#
# LockdContents.cmake lists the files of lockd. The component `service` adds those that only a package can have.
install(FILES ${package_files}/lockd.conf ${package_files}/backup.conf DESTINATION /etc/lockd
  COMPONENT service EXCLUDE_FROM_ALL)
install(FILES ${package_files}/lockd.logrotate DESTINATION /etc/logrotate.d RENAME lockd COMPONENT service EXCLUDE_FROM_ALL)
if(lockd_links_archives)
  lockd_build_first(service lockd lockctl lockbench wal_dump EXCLUDE_FROM_ALL)
  install(CODE "execute_process(COMMAND \"${PROJECT_SOURCE_DIR}/tools/static/licences.sh\" \"${PROJECT_BINARY_DIR}\"
    \"\$ENV{DESTDIR}/usr/share/doc/lockd/licenses\" COMMAND_ERROR_IS_FATAL ANY)" COMPONENT service EXCLUDE_FROM_ALL)
endif()
# Debian's zsh looks here for the completions of packages.
lockd_build_first(service lockctl_completion EXCLUDE_FROM_ALL)
install(FILES ${PROJECT_BINARY_DIR}/made/completion.zsh DESTINATION /usr/share/zsh/vendor-completions RENAME _lockctl
  COMPONENT service EXCLUDE_FROM_ALL)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/client/python/lockd DESTINATION /usr/lib/python3/dist-packages COMPONENT python
  EXCLUDE_FROM_ALL PATTERN __pycache__ EXCLUDE)
lockd_install_c(lockd_c_packaged c_runtime c_development EXCLUDE_FROM_ALL)
foreach(package libabsl-dev libprotobuf-dev)
  install(FILES ${PROJECT_BINARY_DIR}/client/c/private_copies/sources/${package}/debian/copyright RENAME ${package}
    DESTINATION share/doc/liblockd-c${c_abi_version}/licenses COMPONENT c_runtime EXCLUDE_FROM_ALL)
endforeach()

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_CONTACT "The lockd project <lockd@localhost>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "distributed lock service")
set(CPACK_PACKAGE_DIRECTORY ${PROJECT_BINARY_DIR}/packages)
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/DebianDocuments.cmake)
set(CPACK_STRIP_FILES ON)
set(CPACK_VERBATIM_VARIABLES ON)

set(CPACK_COMPONENTS_ALL server tools service client testing c_runtime c_development python)
set(CPACK_COMPONENTS_GROUPING ONE_PER_GROUP)
set(CPACK_COMPONENT_SERVER_GROUP lockd)
set(CPACK_COMPONENT_TOOLS_GROUP lockd)
set(CPACK_COMPONENT_SERVICE_GROUP lockd)
set(CPACK_COMPONENT_CLIENT_GROUP client)
set(CPACK_COMPONENT_TESTING_GROUP testing)
set(CPACK_COMPONENT_C_RUNTIME_GROUP c)
set(CPACK_COMPONENT_C_DEVELOPMENT_GROUP cdev)
set(CPACK_COMPONENT_PYTHON_GROUP python)

set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_LOCKD_PACKAGE_NAME lockd)
set(CPACK_DEBIAN_LOCKD_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_LOCKD_DESCRIPTION "The lockd server, the lockctl command-line client, and the manual.")
set(CPACK_DEBIAN_LOCKD_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_LOCKD_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_LOCKD_PACKAGE_RECOMMENDS logrotate)
set(CPACK_DEBIAN_LOCKD_PACKAGE_CONTROL_EXTRA
  "${package_files}/postinst;${package_files}/prerm;${package_files}/postrm;${PROJECT_BINARY_DIR}/conffiles")
set(CPACK_DEBIAN_LOCKD_PACKAGE_CONTROL_STRICT_PERMISSION ON)
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/conffiles
  CONTENT "/etc/lockd/backup.conf\n/etc/lockd/lockd.conf\n/etc/logrotate.d/lockd\n")

set(CPACK_DEBIAN_CLIENT_PACKAGE_NAME lockd-client-dev)
set(CPACK_DEBIAN_CLIENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_CLIENT_DESCRIPTION "C++ client library and headers, for find_package(lockd) and pkg-config.")
set(CPACK_DEBIAN_CLIENT_PACKAGE_DEPENDS
  "libboost${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR}-dev, libabsl-dev, libprotobuf-dev, libssl-dev")

set(CPACK_DEBIAN_TESTING_PACKAGE_NAME lockd-testing-dev)
set(CPACK_DEBIAN_TESTING_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_TESTING_DESCRIPTION "Simulated cluster for the unit tests of programs that use the C++ client.")
set(CPACK_DEBIAN_TESTING_PACKAGE_DEPENDS "lockd-client-dev (= ${PROJECT_VERSION})")

set(CPACK_DEBIAN_C_PACKAGE_NAME liblockd-c${c_abi_version})
set(CPACK_DEBIAN_C_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_C_DESCRIPTION "C client library for lockd.")
set(CPACK_DEBIAN_C_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=")
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/triggers CONTENT "activate-noawait ldconfig\n")
set(CPACK_DEBIAN_C_PACKAGE_CONTROL_EXTRA ${PROJECT_BINARY_DIR}/triggers)
set(CPACK_DEBIAN_C_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_CDEV_PACKAGE_NAME liblockd-c-dev)
set(CPACK_DEBIAN_CDEV_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_CDEV_DESCRIPTION "Header of the C client library, for find_package(lockd-c) and pkg-config.")
set(CPACK_DEBIAN_CDEV_PACKAGE_DEPENDS "liblockd-c${c_abi_version} (= ${PROJECT_VERSION})")

set(CPACK_DEBIAN_PYTHON_PACKAGE_NAME python3-lockd)
set(CPACK_DEBIAN_PYTHON_PACKAGE_SECTION python)
set(CPACK_DEBIAN_PYTHON_PACKAGE_ARCHITECTURE all)
set(CPACK_DEBIAN_PYTHON_DESCRIPTION "Python client library for lockd.")
set(CPACK_DEBIAN_PYTHON_PACKAGE_DEPENDS "python3 (>= 3.11), python3-protobuf")
set(CPACK_DEBIAN_PYTHON_PACKAGE_CONTROL_EXTRA
  "${PROJECT_SOURCE_DIR}/client/python/debian/postinst;${PROJECT_SOURCE_DIR}/client/python/debian/prerm")
set(CPACK_DEBIAN_PYTHON_PACKAGE_CONTROL_STRICT_PERMISSION ON)
include(CPack)
