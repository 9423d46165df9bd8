# What decides: runs in the simulator as it ships, hence no Asio.
lockd_library(lockd_session_fsm
  SOURCES api/outcomes.cc session/operations/acquire_spec.cc session/session_fsm.cc session/context.cc session/request_encoder.cc
          session/link/link.cc session/link/link_replies.cc session/link/session_timeouts.cc session/link/connection_pool.cc session/link/endpoint_errors.cc
          session/lease.cc session/operations/operations.cc session/operations/ticket.cc
          session/operations/acquire_queue.cc session/operations/acquires.cc session/operations/conversions.cc
          session/operations/holds.cc session/operations/operation_table.cc session/operations/reconciler.cc
          session/operations/request_sender.cc session/operations/value_changes.cc
          session/operations/request_window.cc session/link/node_hello.cc session/link/pooled_connection.cc
          session/link/address_book.cc session/link/connection_choice.cc session/link/search_plan.cc session/link/spare_plan.cc
  DEPS lockd_records absl::btree absl::cord absl::flat_hash_map absl::span absl::status absl::strings)

# What programs link: the machine above on sockets, clock and timers.
lockd_library(lockd_client
  SOURCES api/async_election.cc api/blocking_call.cc api/blocking_client.cc api/boot_clock.cc api/client.cc
          api/distributed_lock.cc api/leader_election.cc api/lock_request.cc api/lock_tree.cc api/options.cc api/period.cc
          api/process_exit.cc api/run_once.cc api/run_while_held.cc api/same_build.cc api/session.cc api/state_callback.cc
          api/client_close.cc api/timer.cc
          calls/abandon_session.cc calls/call.cc calls/cluster_id_probe.cc calls/lease_calls.cc calls/lock_wait.cc calls/lost_sessions.cc
          calls/node_line.cc calls/node_reader.cc calls/operator_calls.cc calls/principal_calls.cc calls/read_calls.cc calls/session_source.cc
          calls/snapshot_calls.cc calls/unlock_calls.cc calls/watch_core.cc calls/watch_lines.cc calls/watch_progress.cc
          groups/assignment.cc groups/holder_table.cc groups/lock_view.cc groups/members.cc groups/shard_core.cc
          groups/shard_set.cc groups/shard_slots.cc groups/view_core.cc
          driver/held_locks.cc driver/session_core.cc driver/session_handles.cc driver/session_links.cc
          driver/session_opening.cc driver/wait_monitor.cc
          mutex/cached_lock.cc mutex/lock_deadline.cc mutex/lock_owners.cc mutex/lockable.cc mutex/locking_thread.cc
          mutex/mutex_errors.cc mutex/mutex_sessions.cc
          net/background_loop.cc net/callback_thread.cc net/client_tls.cc net/connection.cc net/credential_versions.cc
          net/environment.cc net/forks.cc net/handler_queue.cc net/kept_connections.cc net/loop.cc net/pause.cc net/spare_budget.cc net/warnings.cc
  DEPS lockd_session_fsm lockd_dial lockd_tls absl::any_invocable absl::cleanup absl::status absl::statusor Threads::Threads)

# lockd::client, for the programs of others: all of the client in one library, static or shared as
# BUILD_SHARED_LIBS says. Our own programs link the parts above.
set(parts lockd_base lockd_client_proto lockd_protocol lockd_asio lockd_dial lockd_tls lockd_records lockd_session_fsm lockd_client)
set(objects ${parts})
list(TRANSFORM objects REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>")
add_library(lockd_client_library ${objects})
add_library(lockd::client ALIAS lockd_client_library)
set_target_properties(${parts} PROPERTIES POSITION_INDEPENDENT_CODE ON)
# In position-independent code, g++ otherwise inlines none of the state machine's many small functions.
target_compile_options(lockd_session_fsm PRIVATE $<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition>)
set_target_properties(lockd_client_library PROPERTIES
  OUTPUT_NAME lockd_client EXPORT_NAME client LINKER_LANGUAGE CXX
  VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}
  ARCHIVE_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
target_compile_features(lockd_client_library INTERFACE cxx_std_20)
target_link_libraries(lockd_client_library
  PUBLIC Boost::headers Threads::Threads absl::any_invocable absl::status absl::statusor absl::strings
  PRIVATE absl::btree absl::cleanup absl::flat_hash_map protobuf::libprotobuf OpenSSL::SSL)
# SYSTEM, as those of an installed library always are: our headers are not to give warnings that the
# program has asked for.
target_include_directories(lockd_client_library SYSTEM INTERFACE
  $<BUILD_INTERFACE:${LOCKD_CLIENT_INCLUDE_DIR}> $<BUILD_INTERFACE:${LOCKD_SHARED_INCLUDE_DIR}>)

if(LOCKD_SANITIZE)
  list(JOIN LOCKD_SANITIZE "," sanitizers)
  # As in LockdBuild.cmake: clang cannot check the types of functions that are coroutines.
  target_compile_options(lockd_client_library INTERFACE $<BUILD_INTERFACE:-fsanitize=${sanitizers}>
    $<BUILD_INTERFACE:$<$<CXX_COMPILER_ID:Clang>:-fno-sanitize=function>>)
  target_link_options(lockd_client_library INTERFACE $<BUILD_INTERFACE:-fsanitize=${sanitizers}>)
endif()

add_subdirectory(c)
if(LOCKD_BUILD_PROGRAMS)
  add_subdirectory(examples)
endif()
