lockd_library(lockd_base
  SOURCES base/check.cc base/crc32c.cc base/local_clock.cc base/nearest_name.cc base/policy.cc base/text.cc base/text_file.cc
    base/policy_chunks.cc base/policy_index.cc base/printed_command.cc base/system.cc
  DEPS absl::strings absl::status absl::statusor)

# How all programs end.
lockd_library(lockd_output SOURCES base/output.cc)

# Generated code has its own target, without our warnings. Protocol Buffers registers a file under the path that it is
# compiled with: "protocol/lock.proto", since a program that uses our client may well have a lock.proto itself.
foreach(proto lock.proto raft.proto ticket.proto)
  cmake_path(GET proto STEM name)
  set(generated ${PROJECT_BINARY_DIR}/protocol/${name}.pb.cc ${PROJECT_BINARY_DIR}/protocol/${name}.pb.h)
  add_custom_command(OUTPUT ${generated} VERBATIM
    COMMAND protobuf::protoc --cpp_out=${PROJECT_BINARY_DIR} -I${PROJECT_SOURCE_DIR} protocol/${proto}
    DEPENDS ${proto} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  list(APPEND proto_sources ${generated})
endforeach()
add_library(lockd_proto STATIC ${proto_sources})
target_link_libraries(lockd_proto PRIVATE lockd_options PUBLIC protobuf::libprotobuf)

lockd_library(lockd_protocol
  SOURCES metrics.cc opcode.cc frame.cc frame_decoder.cc policy_wire.cc lease.cc ticket_text.cc
  DEPS lockd_base lockd_proto absl::status absl::statusor)

# Converts replies to the records that reads return.
lockd_library(lockd_records SOURCES view/from_wire.cc view/record_wire.cc DEPS lockd_protocol)

if(LOCKD_BUILD_PROGRAMS)
  # The records as JSON, for lockctl and the HTTP port.
  lockd_library(lockd_view
    SOURCES view/event_json.cc view/blockers.cc view/lock_json.cc view/node_json.cc view/text_keys.cc
    DEPS lockd_records nlohmann_json::nlohmann_json)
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
