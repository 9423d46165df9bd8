# Scheduled jobs. The stage `once` of .ci/run has the tests that need Go, Java and Node.js.
lockd_program(once_replica SOURCES replica.cc DEPS lockd_client)
target_compile_options(once_replica PRIVATE -O0 -g0)
