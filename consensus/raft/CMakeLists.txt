lockd_library(lockd_raft
  SOURCES types.cc raft.cc core.cc follower.cc candidate.cc leader.cc raft_log.cc progress.cc quorum.cc
    read_index.cc configuration.cc transfer.cc term_limit.cc message_validation.cc
  DEPS lockd_base absl::algorithm_container absl::strings absl::function_ref absl::inlined_vector)
lockd_often_run(lockd_raft)
