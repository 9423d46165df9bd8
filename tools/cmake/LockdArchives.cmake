# LOCKD_LINK_ARCHIVES: the installed programs contain their C++ libraries, and load only the system's C library and OpenSSL.
# They then run on later releases of the system, where the C++ libraries have other sonames, and they start faster.
# The client libraries and the tests link the shared Abseil and protobuf. Included after the packages have been found.

# lockd_archive_of(RESULT TARGET): sets RESULT to the static library beside an imported shared library, or to "".
function(lockd_archive_of result target)
  set(${result} "" PARENT_SCOPE)
  get_target_property(type ${target} TYPE)
  if(type MATCHES "^(SHARED|UNKNOWN)_LIBRARY$")
    get_target_property(file ${target} LOCATION)
    string(REGEX REPLACE "\\.so[.0-9]*$" .a file ${file})
    if(EXISTS ${file})
      set(${result} ${file} PARENT_SCOPE)
    endif()
  endif()
endfunction()

set(lockd_links_archives OFF)
if(LOCKD_LINK_ARCHIVES AND PROJECT_IS_TOP_LEVEL AND NOT (LOCKD_STATIC OR LOCKD_SANITIZE OR BUILD_SHARED_LIBS))
  lockd_archive_of(abseil_archive absl::base)
  lockd_archive_of(protobuf_archive protobuf::libprotobuf)
  if(abseil_archive AND protobuf_archive)
    set(lockd_links_archives ON)
  endif()
endif()

# Debian has no static spdlog, fmt or toml++. All three also work as headers alone.
add_library(lockd_spdlog INTERFACE IMPORTED)
add_library(lockd_toml INTERFACE IMPORTED)
if(lockd_links_archives OR LOCKD_STATIC)
  target_include_directories(lockd_spdlog INTERFACE $<TARGET_PROPERTY:spdlog::spdlog,INTERFACE_INCLUDE_DIRECTORIES>)
  target_compile_definitions(lockd_spdlog INTERFACE "$<$<TARGET_EXISTS:fmt::fmt>:SPDLOG_FMT_EXTERNAL;FMT_HEADER_ONLY>")
  target_include_directories(lockd_toml INTERFACE $<TARGET_PROPERTY:tomlplusplus::tomlplusplus,INTERFACE_INCLUDE_DIRECTORIES>)
else()
  target_link_libraries(lockd_spdlog INTERFACE spdlog::spdlog)
  target_link_libraries(lockd_toml INTERFACE tomlplusplus::tomlplusplus)
endif()

# lockd_archives_below(RESULT TARGET...): our libraries and the archives of Abseil and protobuf that the targets depend on.
function(lockd_archives_below result)
  set(archives)
  set(visited)
  while(ARGN)
    list(POP_FRONT ARGN library)
    string(REGEX REPLACE "^\\$<LINK_ONLY:(.*)>$" "\\1" library "${library}")
    if(NOT TARGET "${library}" OR library IN_LIST visited)
      continue()
    endif()
    list(APPEND visited ${library})
    get_property(dependencies TARGET ${library} PROPERTY INTERFACE_LINK_LIBRARIES)
    list(APPEND ARGN ${dependencies})
    get_target_property(type ${library} TYPE)
    if(type STREQUAL STATIC_LIBRARY)
      list(APPEND archives $<TARGET_FILE:${library}>)
    elseif(library MATCHES "^(absl|protobuf)::")
      lockd_archive_of(archive ${library})
      list(APPEND archives ${archive})
    endif()
  endwhile()
  set(${result} ${archives} PARENT_SCOPE)
endfunction()

# lockd_link_archives(PROGRAM...): call it after their libraries are declared. Also writes PROGRAM.map, from which
# tools/static/licences.sh learns what a program contains.
function(lockd_link_archives)
  if(NOT lockd_links_archives)
    return()
  endif()
  include(CheckLinkerFlag)
  check_linker_flag(CXX -static-libstdc++ LOCKD_HAS_STATIC_LIBSTDCXX)
  foreach(program IN LISTS ARGN)
    get_target_property(libraries ${program} LINK_LIBRARIES)
    lockd_archives_below(archives ${libraries})
    # The archives come first, so --as-needed drops the shared libraries that define the same symbols.
    set_property(TARGET ${program} PROPERTY LINK_LIBRARIES "$<LINK_GROUP:RESCAN,${archives}>" ${libraries})
    target_link_options(${program} PRIVATE LINKER:--as-needed,--gc-sections LINKER:-Map=${PROJECT_BINARY_DIR}/${program}.map
      $<$<BOOL:${LOCKD_HAS_STATIC_LIBSTDCXX}>:-static-libstdc++>)
  endforeach()
endfunction()
