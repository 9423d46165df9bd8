# Finds isa-l, which computes CRC32C. Debian's package has no CMake configuration. This file is installed next to
# lockd-config.cmake, because users of the static client library must link isa-l too.
if(NOT TARGET lockd::isal)
  find_library(LOCKD_ISAL_LIBRARY isal)
  find_path(LOCKD_ISAL_INCLUDE_DIR isa-l/crc.h)
  mark_as_advanced(LOCKD_ISAL_LIBRARY LOCKD_ISAL_INCLUDE_DIR)
  if(LOCKD_ISAL_LIBRARY AND LOCKD_ISAL_INCLUDE_DIR)
    add_library(lockd::isal UNKNOWN IMPORTED GLOBAL)
    set_target_properties(lockd::isal PROPERTIES IMPORTED_LOCATION ${LOCKD_ISAL_LIBRARY}
      INTERFACE_INCLUDE_DIRECTORIES ${LOCKD_ISAL_INCLUDE_DIR})
  endif()
endif()
