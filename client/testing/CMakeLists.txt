# A cluster within a test. Our own tests link this part.
lockd_library(lockd_testing
  SOURCES fake_cluster.cc fake_environment.cc nodes.cc other_threads.cc spawned_threads.cc
  DEPS lockd_client lockd_node)

# lockd::testing, for the tests of others, who link lockd::client: what that has is not in here again.
# It is static with BUILD_SHARED_LIBS too, because the code of the nodes is not compiled for a shared library.
set(parts lockd_jobs lockd_proto lockd_raft lockd_state lockd_node lockd_testing)
set(objects ${parts})
list(TRANSFORM objects REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>")
add_library(lockd_testing_library STATIC ${objects})
add_library(lockd::testing ALIAS lockd_testing_library)
set_target_properties(lockd_testing_library PROPERTIES OUTPUT_NAME lockd_testing EXPORT_NAME testing LINKER_LANGUAGE CXX
  ARCHIVE_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
target_link_libraries(lockd_testing_library PUBLIC lockd::client
  PRIVATE absl::btree absl::flat_hash_map absl::flat_hash_set absl::function_ref absl::hash absl::inlined_vector
    absl::str_format protobuf::libprotobuf)
