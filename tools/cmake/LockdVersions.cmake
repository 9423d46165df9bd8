# Compares a project's Abseil and protobuf with those of the installed library. Installed beside lockd-config.cmake.
#
# The versions come from the headers, as in <lockd/detail/same_build.h>. CMake's variables would not do: a library from
# add_subdirectory sets none, and the two ways to find protobuf number the same release differently.

# Sets RESULT to the number that a header of TARGET defines as MACRO, or to "" if it is unknown.
function(lockd_read_macro result target header macro)
  set(${result} "" PARENT_SCOPE)
  if(NOT TARGET ${target})
    return()
  endif()
  get_target_property(folders ${target} INTERFACE_INCLUDE_DIRECTORIES)
  string(REGEX REPLACE "\\$<BUILD_INTERFACE:([^>]*)>" "\\1" folders "${folders}")
  foreach(folder IN LISTS folders)
    if(EXISTS "${folder}/${header}")
      file(STRINGS "${folder}/${header}" line REGEX "^#define ${macro} ")
      string(REGEX MATCH "[0-9]+" number "${line}")
      set(${result} "${number}" PARENT_SCOPE)
      return()
    endif()
  endforeach()
endfunction()

function(lockd_abseil_version result)
  lockd_read_macro(version absl::config absl/base/config.h ABSL_LTS_RELEASE_VERSION)
  set(${result} "${version}" PARENT_SCOPE)
endfunction()

# Omits the patch level, which may differ.
function(lockd_protobuf_version result)
  lockd_read_macro(version protobuf::libprotobuf google/protobuf/stubs/common.h GOOGLE_PROTOBUF_VERSION)
  if(version)
    math(EXPR major "${version} / 1000000")
    math(EXPR minor "${version} / 1000 % 1000")
    set(version ${major}.${minor})
  endif()
  set(${result} "${version}" PARENT_SCOPE)
endfunction()

# Sets RESULT to an error message, or to "" if the project is not known to have other versions than these.
function(lockd_version_error result abseil protobuf)
  lockd_abseil_version(found_abseil)
  lockd_protobuf_version(found_protobuf)
  set(error "")
  if(abseil AND found_abseil AND NOT abseil STREQUAL found_abseil)
    string(APPEND error "lockd was built with Abseil ${abseil}, but this project has ${found_abseil}. ")
  endif()
  if(protobuf AND found_protobuf AND NOT protobuf STREQUAL found_protobuf)
    string(APPEND error "lockd was built with protobuf ${protobuf}, but this project has ${found_protobuf}. ")
  endif()
  if(error)
    string(APPEND error "A program with both would fail to link, or crash. Build lockd with the project's libraries, "
      "for example with add_subdirectory, or use the C library: find_package(lockd-c).")
  endif()
  set(${result} "${error}" PARENT_SCOPE)
endfunction()

# Like find_dependency, returns from the calling file if it fails.
macro(lockd_require_versions abseil protobuf)
  lockd_version_error(lockd_NOT_FOUND_MESSAGE "${abseil}" "${protobuf}")
  if(lockd_NOT_FOUND_MESSAGE)
    set(lockd_FOUND FALSE)
    return()
  endif()
endmacro()
