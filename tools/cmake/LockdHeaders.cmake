# The public headers, and the paths under which programs include them:
#
#   <lockd/client.h>          client/include/lockd/client.h
#   <lockd/base/ids.h>        protocol/base/ids.h, one of LOCKD_SHARED_HEADERS
#
# The build folder has links to the shared headers, so that no copy can be out of date.
set(LOCKD_CLIENT_INCLUDE_DIR ${PROJECT_SOURCE_DIR}/client/include)
set(LOCKD_SHARED_INCLUDE_DIR ${PROJECT_BINARY_DIR}/include)

# Public headers that the server uses too, relative to protocol/.
set(LOCKD_SHARED_HEADERS base/check.h base/hold_end.h base/ids.h base/lock_mode.h base/policy.h base/print.h
  base/strong_int.h base/time.h view/records.h)
foreach(header IN LISTS LOCKD_SHARED_HEADERS)
  cmake_path(GET header PARENT_PATH folder)
  file(MAKE_DIRECTORY ${LOCKD_SHARED_INCLUDE_DIR}/lockd/${folder})
  file(CREATE_LINK ${PROJECT_SOURCE_DIR}/protocol/${header} ${LOCKD_SHARED_INCLUDE_DIR}/lockd/${header}
    COPY_ON_ERROR SYMBOLIC)
endforeach()
