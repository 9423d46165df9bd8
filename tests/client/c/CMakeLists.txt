# The shared C library, as other programs use it. Those are built without sanitizers, and cannot load a library with them.
# tests/client/c/c_api_test.cc tests the calls, with sanitizers too.
if(LOCKD_SANITIZE)
  return()
endif()
lockd_python_test(library e2e-slow USES lockd_c_library lockd_client_library)
set_property(TEST c/library APPEND PROPERTY ENVIRONMENT "CXX=${CMAKE_CXX_COMPILER}" PACKAGED=$<BOOL:${LOCKD_C_PRIVATE_COPIES}>)
