# A project of somebody else's that uses lockd; embedding_test.cc builds and runs it, in each way that
# -DHOW= knows. It has strict warnings, C++17 by default, and a client/options.h of its own.
cmake_minimum_required(VERSION 3.25)
project(program LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 17)
set(CMAKE_CXX_FLAGS "${CMAKE_CXX_FLAGS} -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Wold-style-cast -Wundef -Werror")

if(HOW STREQUAL "fetched")
  include(FetchContent)
  FetchContent_Declare(lockd GIT_REPOSITORY ${LOCKD_URL} GIT_TAG main
    SOURCE_DIR ${PROJECT_SOURCE_DIR}/lockd BINARY_DIR ${PROJECT_BINARY_DIR}/lockd)
  FetchContent_MakeAvailable(lockd)
elseif(HOW STREQUAL "subdirectory")
  add_subdirectory(lockd)
else()
  find_package(lockd 0.1 REQUIRED OPTIONAL_COMPONENTS testing)
endif()

add_executable(without_lockd without_lockd.cc)
if(ONLY_WITHOUT_LOCKD)
  return()
endif()

# Asio as most programs have it: header-only.
add_executable(header_only_asio main.cc)
target_link_libraries(header_only_asio PRIVATE lockd::client)
target_include_directories(header_only_asio PRIVATE .)
# Its own messages, in files with the paths of lockd's. protocol/lock.proto also has one of its names.
find_package(Protobuf REQUIRED)
set(protos lock.proto protocol/lock.proto protocol/ticket.proto)
list(TRANSFORM protos REPLACE "(.+)proto$" "${PROJECT_BINARY_DIR}/\\1pb.cc" OUTPUT_VARIABLE sources)
add_custom_command(OUTPUT ${sources} DEPENDS ${protos} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
  COMMAND protobuf::protoc --cpp_out=${PROJECT_BINARY_DIR} ${protos})
set_source_files_properties(${sources} PROPERTIES COMPILE_OPTIONS -w)
target_sources(header_only_asio PRIVATE ${sources})
target_include_directories(header_only_asio PRIVATE ${PROJECT_BINARY_DIR})
target_link_libraries(header_only_asio PRIVATE protobuf::libprotobuf)

# Asio compiled once, by the program itself.
add_executable(own_asio main.cc asio.cc)
target_compile_definitions(own_asio PRIVATE BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED)
target_link_libraries(own_asio PRIVATE lockd::client)
target_include_directories(own_asio PRIVATE .)

# lockd in a shared library.
add_library(plugin SHARED main.cc)
target_compile_definitions(plugin PRIVATE main=plugin_main)
target_link_libraries(plugin PRIVATE lockd::client)
target_link_options(plugin PRIVATE -Wl,--no-undefined)
target_include_directories(plugin PRIVATE .)
add_executable(with_plugin with_plugin.cc)
target_link_libraries(with_plugin PRIVATE plugin)

# A unit test, if the project has lockd::testing. Built on request, because that contains much of the server.
if(TARGET lockd::testing)
  add_executable(with_fake_cluster EXCLUDE_FROM_ALL with_fake_cluster.cc)
  target_link_libraries(with_fake_cluster PRIVATE lockd::testing)
endif()

# A host that loads the plugin, and then a copy of it.
add_executable(two_plugins two_plugins.cc)
target_link_libraries(two_plugins PRIVATE ${CMAKE_DL_LIBS})
add_dependencies(two_plugins plugin)
