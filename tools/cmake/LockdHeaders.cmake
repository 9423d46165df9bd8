# The public headers, and the paths under which programs include them:
#
#   <lockd/client.h>          client/include/lockd/client.h
#   <lockd/base/ids.h>        protocol/base/ids.h, one of LOCKD_SHARED_HEADERS
#   "client/client.h", ...    the paths of version 0.1.0; each forwards to its <lockd/...> header
#
# The build folder has links to the shared headers, so that no copy can be out of date. The old paths have their own
# folder, which is searched last, because a program may have a client/options.h of its own.
set(LOCKD_CLIENT_INCLUDE_DIR ${PROJECT_SOURCE_DIR}/client/include)
set(LOCKD_SHARED_INCLUDE_DIR ${PROJECT_BINARY_DIR}/include)
set(LOCKD_OLD_INCLUDE_DIR ${PROJECT_BINARY_DIR}/include/lockd/old_paths)

# Public headers that the server uses too, relative to protocol/.
set(LOCKD_SHARED_HEADERS base/check.h base/hold_end.h base/ids.h base/lock_mode.h base/policy.h base/print.h
  base/strong_int.h base/time.h view/records.h)
foreach(header IN LISTS LOCKD_SHARED_HEADERS)
  cmake_path(GET header PARENT_PATH folder)
  file(MAKE_DIRECTORY ${LOCKD_SHARED_INCLUDE_DIR}/lockd/${folder})
  file(CREATE_LINK ${PROJECT_SOURCE_DIR}/protocol/${header} ${LOCKD_SHARED_INCLUDE_DIR}/lockd/${header}
    COPY_ON_ERROR SYMBOLIC)
endforeach()

# The headers that a release offered under an old path. New headers do not get one.
foreach(name blocking_client boot_clock cached_lock client completion distributed_lock fence_gate leader_election lock_mode
    lock_request lock_tree lockable multi_lock options outcomes records run_once run_while_held session watch)
  file(CONFIGURE OUTPUT ${LOCKD_OLD_INCLUDE_DIR}/client/${name}.h CONTENT "#include <lockd/${name}.h>\n")
endforeach()
foreach(name check ids policy print strong_int time)
  file(CONFIGURE OUTPUT ${LOCKD_OLD_INCLUDE_DIR}/protocol/base/${name}.h CONTENT "#include <lockd/base/${name}.h>\n")
endforeach()
