# See README.md. tests/client/go/run and client/java/build.sh run the cases in the other two languages.
lockd_program(cpp_pool SOURCES cpp_pool.cc DEPS lockd_session_fsm)
target_compile_options(cpp_pool PRIVATE -O0)
add_dependencies(short_tests cpp_pool)
add_dependencies(threaded_tests cpp_pool)

set(cases /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/cases_test.py)
lockd_script_test(pool/cpp unit-extra ${cases} cpp $<TARGET_FILE:cpp_pool> USES cpp_pool)
lockd_script_test(pool/python unit-extra ${cases} python /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/python_pool.py)
