lockd_library(lockd_sim_checks
  SOURCES caller_ledger.cc clock_ledger.cc durability_ledger.cc era_ledger.cc hold_ledger.cc log_chain.cc session_ledger.cc vote_ledger.cc watch_ledger.cc wire_ledger.cc
  DEPS lockd_raft lockd_protocol lockd_records lockd_state absl::flat_hash_map absl::strings)

lockd_test(sim_checks_test LABEL sim EXTRA
  SOURCES caller_ledger_test.cc clock_ledger_test.cc durability_ledger_test.cc era_ledger_test.cc hold_ledger_test.cc log_chain_test.cc session_ledger_test.cc
    vote_ledger_test.cc watch_ledger_test.cc wire_ledger_test.cc
  DEPS lockd_sim_checks)
