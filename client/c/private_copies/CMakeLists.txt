# Compiles protobuf and Abseil from Debian's source packages into libprivate_copies.a. Debian's own static libraries are
# not position-independent, so a shared library cannot contain them.
#
# This is a separate project, because its targets have the same names as those of the installed libraries.
#
#   LIBRARIES      the targets that the client links
#   HEADER_FOLDERS where the client has found the headers of protobuf and Abseil
cmake_minimum_required(VERSION 3.25)
project(lockd_private_copies CXX)

list(REMOVE_ITEM HEADER_FOLDERS /usr/include)
if(HEADER_FOLDERS)
  message(FATAL_ERROR "The private copies in liblockd-c are compiled from Debian's protobuf and Abseil, but lockd was "
    "configured with those in ${HEADER_FOLDERS}. Configure it with libprotobuf-dev and libabsl-dev.")
endif()
set(sources ${PROJECT_BINARY_DIR}/sources)
execute_process(COMMAND ${PROJECT_SOURCE_DIR}/fetch_source.sh ${sources} libabsl-dev libprotobuf-dev
  COMMAND_ERROR_IS_FATAL ANY)
set_property(DIRECTORY PROPERTY CMAKE_CONFIGURE_DEPENDS /var/lib/dpkg/status)  # to follow upgrades

set(CMAKE_CXX_STANDARD 17)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
add_compile_options(-O2 -w -ffunction-sections -fdata-sections -fstack-protector-strong)
set(ABSL_PROPAGATE_CXX_STD ON CACHE BOOL "")
foreach(feature BUILD_PROTOC_BINARIES BUILD_TESTS INSTALL WITH_ZLIB)
  set(protobuf_${feature} OFF CACHE BOOL "")
endforeach()
add_subdirectory(${sources}/libabsl-dev abseil EXCLUDE_FROM_ALL)
add_subdirectory(${sources}/libprotobuf-dev protobuf EXCLUDE_FROM_ALL)

# Only LIBRARIES and their dependencies are compiled.
add_library(private_copies STATIC)
set(visited)
while(LIBRARIES)
  list(POP_FRONT LIBRARIES library)
  if(TARGET ${library} AND NOT library IN_LIST visited)
    list(APPEND visited ${library})
    get_property(dependencies TARGET ${library} PROPERTY INTERFACE_LINK_LIBRARIES)
    list(APPEND LIBRARIES ${dependencies})
    get_property(type TARGET ${library} PROPERTY TYPE)
    if(type STREQUAL STATIC_LIBRARY)
      target_sources(private_copies PRIVATE $<TARGET_OBJECTS:${library}>)
      add_dependencies(private_copies ${library})
    endif()
  endif()
endwhile()
# With a generator expression, a generator for several configurations adds no subfolder.
set_target_properties(private_copies PROPERTIES LINKER_LANGUAGE CXX ARCHIVE_OUTPUT_DIRECTORY $<1:${PROJECT_BINARY_DIR}>)
