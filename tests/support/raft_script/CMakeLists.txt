lockd_program(raft_script SOURCES main.cc DEPS lockd_output lockd_raft_env)
target_compile_definitions(raft_script PRIVATE LOCKD_VERSION="${PROJECT_VERSION}")
