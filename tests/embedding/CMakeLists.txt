# The client library in other people's projects (program/ is one). Built by the test, not by this build.
# Programs that are not made with sanitizers cannot link what is.
if(LOCKD_SANITIZE)
  return()
endif()
lockd_test(embedding_test LABEL e2e TIMEOUT 1200 SLOW "*"
  SOURCES embedding_test.cc
  DEPS lockd_e2e)
target_compile_definitions(embedding_test PRIVATE LOCKD_CMAKE="${CMAKE_COMMAND}"
  LOCKD_BUILD_DIR="${PROJECT_BINARY_DIR}" LOCKD_SOURCE_DIR="${PROJECT_SOURCE_DIR}"
  LOCKD_CXX="${CMAKE_CXX_COMPILER}" LOCKD_CXX_LAUNCHER="$<$<BOOL:${CCACHE_PROGRAM}>:${CCACHE_PROGRAM}>")
add_dependencies(embedding_test lockd lockctl lockbench wal_dump lockd_client_library lockd_testing_library)

# Builds program/with_fake_cluster.cc, with clang too.
lockd_python_test(installed e2e-slow NEEDS clang++-14 USES lockbench wal_dump lockd_c_library lockd_client_library lockd_testing_library)
set_property(TEST embedding/installed APPEND PROPERTY ENVIRONMENT "CXX=${CMAKE_CXX_COMPILER}")
set_property(TEST embedding/installed PROPERTY TIMEOUT 1200)
