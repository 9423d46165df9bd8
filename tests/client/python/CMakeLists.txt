# The client in Python, as /usr/bin/python3 runs it from the sources.
lockd_python_test(lease unit)
lockd_python_test(client unit)
lockd_python_test(package unit $<TARGET_FILE:protobuf::protoc> ${PROJECT_VERSION})
lockd_python_test(cluster e2e)
lockd_python_test(with_block e2e)
lockd_python_test(asyncio e2e)
lockd_python_test(two_clusters e2e-extra)
find_program(MYPY_PROGRAM mypy)  # of the packages for .ci/run
if(MYPY_PROGRAM)
  add_test(NAME python/types COMMAND ${MYPY_PROGRAM} --cache-dir=${PROJECT_BINARY_DIR}/mypy lockd
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/client/python)
  set_tests_properties(python/types PROPERTIES LABELS hygiene TIMEOUT 300)
endif()
