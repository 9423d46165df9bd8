lockd_library(lockd_base
  SOURCES base/check.cc base/crc32c.cc base/local_clock.cc base/nearest_name.cc base/policy.cc base/text.cc base/text_file.cc
    base/endpoints.cc base/policy_chunks.cc base/policy_index.cc base/printed_command.cc base/system.cc
  DEPS Boost::headers absl::strings absl::status absl::statusor)

# How all programs end.
lockd_library(lockd_output SOURCES base/output.cc)

# Generates the code of a file, and adds it to `proto_sources`. Protocol Buffers knows a file by its path from `root`:
# "protocol/lock.proto", since a program that tests with our node may well have a lock.proto itself.
macro(lockd_generate_messages root folder proto)
  string(REPLACE ".proto" ".pb" stem ${proto})
  set(generated ${PROJECT_BINARY_DIR}/${folder}/${stem}.cc ${PROJECT_BINARY_DIR}/${folder}/${stem}.h)
  add_custom_command(OUTPUT ${generated} VERBATIM
    COMMAND protobuf::protoc --cpp_out=${PROJECT_BINARY_DIR} -I${root} ${folder}/${proto}
    DEPENDS ${root}/${folder}/${proto} WORKING_DIRECTORY ${root})
  list(APPEND proto_sources ${generated})
endmacro()

# The node's messages. Generated code has its own targets, without our warnings.
lockd_generate_messages(${PROJECT_SOURCE_DIR} protocol lock.proto)
lockd_generate_messages(${PROJECT_SOURCE_DIR} protocol raft.proto)
add_library(lockd_proto STATIC ${proto_sources})
set(node_sources ${proto_sources})

# The client's copy, which client_messages.h explains.
set(proto_sources)
foreach(proto lock.proto ticket.proto)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${proto})
  file(READ ${proto} text)
  string(REPLACE "package lockd.pb;" "package lockd.client.pb;" text "${text}")
  string(REPLACE "optimize_for = SPEED;" "optimize_for = LITE_RUNTIME;" text "${text}")
  string(REPLACE "import \"protocol/" "import \"protocol/lite/" text "${text}")
  file(CONFIGURE OUTPUT lite/${proto} CONTENT "@text@" @ONLY)
  lockd_generate_messages(${PROJECT_BINARY_DIR} protocol/lite ${proto})
endforeach()
add_library(lockd_client_proto STATIC ${proto_sources})

add_custom_target(lockd_messages DEPENDS ${node_sources} ${proto_sources})
foreach(library lockd_proto lockd_client_proto)
  add_dependencies(${library} lockd_messages)
  target_link_libraries(${library} PRIVATE lockd_options PUBLIC protobuf::libprotobuf)
endforeach()

lockd_library(lockd_protocol
  SOURCES opcode.cc frame.cc frame_decoder.cc lease.cc ticket_text.cc
  DEPS lockd_base lockd_client_proto absl::status absl::statusor)

# Converts replies to the records that reads return.
lockd_library(lockd_records SOURCES view/record_wire.cc DEPS lockd_protocol)

# The state of scheduled jobs, for nodes and lockctl.
lockd_library(lockd_jobs SOURCES view/jobs.cc DEPS lockd_base absl::flat_hash_map)

if(LOCKD_BUILD_PROGRAMS)
  # The records as JSON, for lockctl and the HTTP port.
  lockd_library(lockd_view
    SOURCES view/event_json.cc view/blockers.cc view/job_json.cc view/lock_json.cc view/node_json.cc view/text_keys.cc
    DEPS lockd_jobs lockd_records nlohmann_json::nlohmann_json)
endif()

# TLS without sockets.
lockd_library(lockd_tls
  SOURCES tls/node_certificate.cc tls/node_files.cc tls/revocations.cc tls/tls_codec.cc tls/tls_context.cc tls/tls_failure.cc
          tls/openssl_use.cc tls/tls_peer.cc tls/tls_tickets.cc tls/token.cc tls/x509.cc
  DEPS lockd_base OpenSSL::SSL absl::status absl::statusor absl::strings)

# Asio, compiled once. Pure parts do not link it, so that straying into it fails to link.
lockd_library(lockd_asio
  SOURCES asio_impl.cc
  DEPS Boost::headers Threads::Threads)
if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  # Else clang leaves out one of the two variants that each inline constructor and destructor has.
  target_compile_options(lockd_asio PRIVATE "SHELL:-Xclang -mno-constructor-aliases")
endif()

# How clients and nodes dial, and wait for their sockets.
lockd_library(lockd_dial
  SOURCES net/dialer.cc net/names.cc net/polled_socket.cc net/socket_poller.cc
  DEPS lockd_asio lockd_base absl::any_invocable absl::cleanup absl::flat_hash_map)
