# The public headers and the paths under which programs include them:
#
#   <lockd/client.h>          client/client.h
#   <lockd/base/ids.h>        protocol/base/ids.h
#   "client/client.h", ...    as in version 0.1.0: a line that includes the first one
#
# In the build folder the first two are links to the sources, so that no copy can be out of date. The
# old paths have a folder of their own, which is searched last: a program may well have a
# client/options.h itself.
set(LOCKD_PUBLIC_HEADERS
  blocking_client.h boot_clock.h cached_lock.h client.h completion.h distributed_lock.h fence_gate.h lock_mode.h
  lock_request.h lock_tree.h lockable.h multi_lock.h options.h outcomes.h records.h run_while_held.h session.h watch.h leader_election.h run_once.h
  base/check.h base/hold_end.h base/ids.h base/lock_mode.h base/policy.h base/print.h base/strong_int.h base/time.h view/records.h)
set(LOCKD_INCLUDE_DIR ${PROJECT_BINARY_DIR}/include)
set(LOCKD_OLD_INCLUDE_DIR ${PROJECT_BINARY_DIR}/include/lockd/old_paths)

foreach(header IN LISTS LOCKD_PUBLIC_HEADERS)
  set(source client/${header})
  if(header MATCHES "^(base|view)/")
    set(source protocol/${header})
  endif()
  cmake_path(GET header PARENT_PATH folder)
  file(MAKE_DIRECTORY ${LOCKD_INCLUDE_DIR}/lockd/${folder})
  file(CREATE_LINK ${PROJECT_SOURCE_DIR}/${source} ${LOCKD_INCLUDE_DIR}/lockd/${header} COPY_ON_ERROR SYMBOLIC)
  file(CONFIGURE OUTPUT ${LOCKD_OLD_INCLUDE_DIR}/${source} CONTENT "#include <lockd/${header}>\n")
endforeach()
