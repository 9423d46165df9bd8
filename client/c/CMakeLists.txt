# The C API (<lockd/lockd.h>). Our own tests link this part.
lockd_library(lockd_c_api
  SOURCES arguments.cc c_client.cc c_lock.cc handles.cc lockd.cc notifier.cc outcome.cc
  DEPS lockd_client absl::function_ref)
set_target_properties(lockd_c_api PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_compile_definitions(lockd_c_api PRIVATE LOCKD_C_VERSION="${PROJECT_VERSION}")

option(LOCKD_C_PRIVATE_COPIES "Compile protobuf and Abseil from Debian's source packages into liblockd-c, as cpack does" OFF)
if(LOCKD_C_PRIVATE_COPIES AND LOCKD_SANITIZE)
  message(FATAL_ERROR "A sanitizer needs the shared C++ runtime: turn off LOCKD_C_PRIVATE_COPIES or LOCKD_SANITIZE")
endif()

# Nothing is downloaded or compiled until a library with private copies is built.
include(ExternalProject)
get_target_property(client_libraries lockd_client_library LINK_LIBRARIES)
get_target_property(abseil_headers absl::status INTERFACE_INCLUDE_DIRECTORIES)
get_target_property(protobuf_headers protobuf::libprotobuf INTERFACE_INCLUDE_DIRECTORIES)
set(copies_dir ${CMAKE_CURRENT_BINARY_DIR}/private_copies)
ExternalProject_Add(lockd_private_copies EXCLUDE_FROM_ALL ON
  SOURCE_DIR ${CMAKE_CURRENT_SOURCE_DIR}/private_copies BINARY_DIR ${copies_dir}
  CMAKE_CACHE_ARGS "-DLIBRARIES:STRING=${client_libraries}" "-DHEADER_FOLDERS:STRING=${abseil_headers};${protobuf_headers}"
    "-DCMAKE_CXX_COMPILER:STRING=${CMAKE_CXX_COMPILER}" "-DCMAKE_CXX_FLAGS:STRING=${CMAKE_CXX_FLAGS}"
    "-DCMAKE_CXX_COMPILER_LAUNCHER:STRING=${CMAKE_CXX_COMPILER_LAUNCHER}"
  BUILD_ALWAYS ON USES_TERMINAL_BUILD ON BUILD_BYPRODUCTS ${copies_dir}/libprivate_copies.a INSTALL_COMMAND "")

# Adds a shared library that exports nothing but the C API. `objects` are those of lockd::client. The soname changes only
# if the C API breaks compatibility.
function(lockd_add_c_library name folder has_private_copies)
  add_library(${name} SHARED ${objects} $<TARGET_OBJECTS:lockd_c_api>)
  set(exports ${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
  set_target_properties(${name} PROPERTIES
    OUTPUT_NAME lockd-c LINKER_LANGUAGE CXX SOVERSION 1 VERSION 1.${PROJECT_VERSION_MINOR}.${PROJECT_VERSION_PATCH}
    LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/${folder} LINK_DEPENDS ${exports})
  target_include_directories(${name} SYSTEM INTERFACE ${LOCKD_CLIENT_INCLUDE_DIR})
  target_link_libraries(${name} PRIVATE lockd_options OpenSSL::SSL Threads::Threads)
  # With nodelete, dlclose leaves the code in place for the library's threads and fork handlers.
  target_link_options(${name} PRIVATE LINKER:--version-script=${exports},--gc-sections,--as-needed,-z,nodelete
    $<$<NOT:$<BOOL:${LOCKD_SANITIZE}>>:LINKER:--no-undefined>)
  if(has_private_copies)
    add_dependencies(${name} lockd_private_copies)
    target_link_libraries(${name} PRIVATE ${copies_dir}/libprivate_copies.a -static-libstdc++)
  else()
    target_link_libraries(${name} PRIVATE ${client_libraries})
  endif()
endfunction()

lockd_add_c_library(lockd_c_library lib "${LOCKD_C_PRIVATE_COPIES}")
add_library(lockd::c ALIAS lockd_c_library)
# The library in the Debian package has the private copies, whatever the option says.
lockd_add_c_library(lockd_c_packaged lib/packaged ON)
set_target_properties(lockd_c_packaged PROPERTIES EXCLUDE_FROM_ALL ON)
