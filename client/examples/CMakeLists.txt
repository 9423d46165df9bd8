# Complete programs, run against a real cluster by the end-to-end tests.
add_custom_target(lockd_examples)
# lockd_example(a.cc [target ...]): the program example_a.
function(lockd_example source)
  cmake_path(GET source STEM name)
  lockd_program(example_${name} SOURCES ${source} DEPS lockd_client ${ARGN})
  lockd_seldom_run(example_${name})
  add_dependencies(lockd_examples example_${name})
endfunction()

lockd_example(barrier.cc)
lockd_example(blocking.cc)
lockd_example(coroutine.cc)
lockd_example(election.cc)
lockd_example(fenced_file.cc)
lockd_example(fenced_http.cc)
lockd_example(fenced_write.cc)
lockd_example(latch.cc)
lockd_example(once_a_day.cc)
lockd_example(readers_writer.cc)
lockd_example(reentrant_lock.cc)
lockd_example(semaphore.cc)
lockd_example(server.cc)
lockd_example(tree.cc)
lockd_example(work_queue.cc)

# lockd builds without it: only the tests need this package (tools/install_packages).
find_package(SQLite3 QUIET)
if(TARGET SQLite3::SQLite3)  # its name in newer versions of CMake
  lockd_example(fenced_sqlite.cc SQLite3::SQLite3)
elseif(SQLite3_FOUND)
  lockd_example(fenced_sqlite.cc SQLite::SQLite3)
endif()

# Built only on request, because it needs a database to run.
find_package(PostgreSQL QUIET)
if(PostgreSQL_FOUND)
  lockd_program(example_fenced_postgres SOURCES fenced_postgres.cc DEPS lockd_client PostgreSQL::PostgreSQL)
  lockd_seldom_run(example_fenced_postgres)
  set_target_properties(example_fenced_postgres PROPERTIES EXCLUDE_FROM_ALL ON)
endif()

# What a user's own tests look like.
if(LOCKD_BUILD_TESTS)
  lockd_test(example_lost_lock_test LABEL unit EXTRA SOURCES lost_lock_test.cc DEPS lockd::testing)
endif()
