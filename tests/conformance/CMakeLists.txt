# See docs/internals/conformance.md.
# The suite tests behaviour over real time, so it runs once, against the build without sanitizers.
if(LOCKD_SANITIZE)
  return()
endif()

lockd_program(conformance_cpp_blocking SOURCES adapters/cpp_blocking.cc adapters/cpp_load.cc DEPS lockd_client)
target_compile_options(conformance_cpp_blocking PRIVATE -O0 -g0)
# For tests/bench/features. Without optimisation, the adapter's copies of inline functions would replace those of the library.
lockd_program(conformance_cpp_optimized SOURCES adapters/cpp_blocking.cc adapters/cpp_load.cc DEPS lockd_client)
set_target_properties(conformance_cpp_optimized PROPERTIES EXCLUDE_FROM_ALL ON)

add_library(clock_shim SHARED clock_shim.cc)
set_target_properties(clock_shim PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
target_link_libraries(clock_shim PRIVATE lockd_options lockd_warnings ${CMAKE_DL_LIBS})

add_library(handshake_shim SHARED ../bench/failover/handshake_shim.cc)
set_target_properties(handshake_shim PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
target_link_libraries(handshake_shim PRIVATE lockd_options lockd_warnings ${CMAKE_DL_LIBS})

add_library(request_shim SHARED ../bench/features/request_shim.cc)
set_target_properties(request_shim PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
target_link_libraries(request_shim PRIVATE lockd_options lockd_warnings ${CMAKE_DL_LIBS})

add_test(NAME conformance/clients WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
  COMMAND ./run.py --partial lockctl
    "cpp='$<TARGET_FILE:conformance_cpp_blocking>'"
    "c=adapters/c_ffi.py '$<TARGET_FILE:lockd_c_library>'"
    python=adapters/python_blocking.py
    asyncio=adapters/python_asyncio.py
    lockctl=adapters/lockctl.py)
add_test(NAME conformance/cpp_acquire WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
  COMMAND ./run.py --partial blocking --partial async
    "blocking='$<TARGET_FILE:conformance_cpp_blocking>' acquire" "async='$<TARGET_FILE:conformance_cpp_blocking>' async")
set_tests_properties(conformance/clients PROPERTIES PROCESSORS 2)
set_tests_properties(conformance/clients conformance/cpp_acquire PROPERTIES LABELS e2e-slow
  ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;LOCKD_BIN=$<TARGET_FILE_DIR:lockd>")

lockd_python_test(end_table hygiene)
lockd_python_test(broken_adapters e2e-slow)
lockd_python_test(random_faults e2e-slow NEEDS namespaces ip nft haproxy setpriv /dev/net/tun USES clock_shim disk_shim)
# The jobs `go`, `java` and `python` run the other adapters, and broken_spares_test.py.
set(adapters ${CMAKE_CURRENT_SOURCE_DIR}/adapters)
lockd_python_test(spares e2e-slow --partial lockctl "cpp='$<TARGET_FILE:conformance_cpp_blocking>'"
  "python='${adapters}/python_blocking.py'" "lockctl='${adapters}/lockctl.py'"
  NEEDS namespaces ip nft ss setpriv prlimit USES conformance_cpp_blocking lockctl)
# The jobs `go`, `java` and `http` run the other interfaces.
lockd_python_test(../bench/features/feature_costs e2e-slow $<TARGET_FILE_DIR:lockd>
  --interface=cpp --interface=cpp-async --interface=c --interface=python --interface=asyncio --interface=lockctl
  "--adapter=cpp='$<TARGET_FILE:conformance_cpp_blocking>' acquire" "--adapter=cpp-async='$<TARGET_FILE:conformance_cpp_blocking>' async"
  USES conformance_cpp_blocking lockd_c_library request_shim lockctl)
lockd_python_test(certificate_life_cycle e2e-slow USES conformance_cpp_blocking lockbench)

# Each of these starts as many scenarios as the processors allow, so they take turns.
set_tests_properties(conformance/clients conformance/cpp_acquire conformance/broken_adapters conformance/spares PROPERTIES
  RESOURCE_LOCK conformance TIMEOUT 1200)
