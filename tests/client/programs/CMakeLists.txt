# Whole programs that use lockd::client: those of the C++ guide, and one that exits in many ways.
if(LOCKD_SANITIZE)
  return()
endif()

function(lockd_user_program name source)
  add_executable(${name} ${source})
  target_compile_options(${name} PRIVATE -O0 -g0)
  target_link_libraries(${name} PRIVATE lockd::client ${ARGN})
endfunction()

# Builds the code block of docs/PAGE that has file=NAME.cc after its opening fence. Further arguments are libraries.
function(lockd_guide_program page name)
  set(guide ${PROJECT_SOURCE_DIR}/docs/${page})
  add_custom_command(OUTPUT ${name}.cc DEPENDS ${guide} VERBATIM
    COMMAND sed -n -e "/^```cpp file=${name}.cc/,/^```/!d" -e "/^```/!w ${name}.cc" ${guide})
  lockd_user_program(guide_${name} ${CMAKE_CURRENT_BINARY_DIR}/${name}.cc ${ARGN})
endfunction()

lockd_user_program(exiting_client exiting_client.cc)
lockd_python_test(exit e2e-slow USES exiting_client)

lockd_guide_program(cpp.md main)
lockd_guide_program(cpp.md coroutine)
lockd_guide_program(cpp.md outage_test lockd::testing GTest::gtest_main)
lockd_guide_program(cpp.md leader)
lockd_guide_program(stopping.md stopping) # for tests/docs/stopping_test.py
lockd_guide_program(members-and-shards.md shard_router)
lockd_guide_program(members-and-shards.md shard_service sqlite3)
lockd_user_program(shard_member ../../bench/shards/member.cc)
lockd_python_test(guide e2e-slow NEEDS strace USES guide_main guide_coroutine guide_outage_test guide_leader)
lockd_python_test(../../docs/shards e2e-slow USES guide_shard_router guide_shard_service)
lockd_python_test(../examples/server e2e-slow USES example_server)
