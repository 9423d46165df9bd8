# Repository rules as tests: one per rule of tools/dev/tidy.py, so that a failure names the rule.
execute_process(COMMAND ${CMAKE_SOURCE_DIR}/tools/dev/tidy.py --list
  OUTPUT_VARIABLE rules OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tools/dev/tidy.py)
string(REPLACE "\n" ";" rules "${rules}")

function(hygiene_test name)
  lockd_script_test(hygiene/${name} hygiene ${ARGN})
  set_tests_properties(hygiene/${name} PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
endfunction()

foreach(rule IN LISTS rules)
  hygiene_test(${rule} tools/dev/tidy.py --rule ${rule})
endforeach()
hygiene_test(rules_can_fail tools/dev/tidy.py --self-test)
hygiene_test(catalogue tests/hygiene/catalogue.py)
hygiene_test(catalogue_check_can_fail tests/hygiene/catalogue.py --self-test)
hygiene_test(mutants_apply python3 -B tests/sim/mutants/make_sources.py ${CMAKE_CURRENT_BINARY_DIR}/mutated)
hygiene_test(lint_can_fail tests/hygiene/lint_test.py NEEDS clang-tidy-14 shellcheck pyflakes3 mypy)
hygiene_test(ci_can_fail /usr/bin/python3 tests/hygiene/ci_test.py NEEDS python3-yaml ${CMAKE_SOURCE_DIR}/.git)
hygiene_test(test_table tools/dev/test_table.py check NEEDS ${CMAKE_SOURCE_DIR}/.git)
hygiene_test(folder_tests /usr/bin/python3 tests/tools/dev/test_table_test.py)
set_property(TEST hygiene/lint_can_fail hygiene/ci_can_fail hygiene/folder_tests APPEND PROPERTY LABELS slow)
hygiene_test(services_are_hardened systemd-analyze security --offline=true --threshold=30
  tools/package/lockd.service tools/package/lockd-backup.service NEEDS systemd-analyze)
hygiene_test(format tools/dev/format.sh --check NEEDS clang-format-14)
hygiene_test(install_packages tests/hygiene/install_packages_test.py)
hygiene_test(packages tests/hygiene/packages_test.py ${PROJECT_VERSION})
hygiene_test(builds_without_tests tests/hygiene/builds_without_tests.sh ${CMAKE_BINARY_DIR})
if(LOCKD_CHECK_HEADERS)
  # Usually nothing to do: the build has compiled them.
  hygiene_test(headers_compile_alone ${CMAKE_COMMAND} --build ${CMAKE_BINARY_DIR} --target check_headers)
  set_tests_properties(hygiene/headers_compile_alone PROPERTIES RUN_SERIAL ON)
endif()
