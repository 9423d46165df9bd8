# Nodes run by hand, for tests.
lockd_library(lockd_node_env SOURCES node_env.cc node_env_relays.cc snapshots/snapshot_cluster.cc test_client.cc
  DEPS lockd_node lockd_storage lockd_mem_file_system GTest::gtest)

lockd_test(node_test LABEL unit
  SOURCES
    housekeeping_test.cc
    replication/cluster_clock_test.cc
    peers/dial_policy_test.cc
    health/digest_watch_test.cc
    health/disk_space_test.cc
    outbox_test.cc
    peers/formation_test.cc
    clients/requests/disconnects_test.cc clients/requests/group_commit_test.cc
    health/health_monitor_test.cc
    clients/history/hold_monitor_test.cc
    clients/history/last_ends_test.cc
    health/leader_watch_test.cc
    replication/feature_levels_test.cc
    replication/hand_over_test.cc
    replication/leader_choice_test.cc
    replication/member_changes_test.cc
    node_client_test.cc
    node_digest_test.cc
    node_disk_test.cc
    node_failover_test.cc
    node_forming_test.cc
    node_grace_test.cc
    node_hot_lock_test.cc
    node_lease_test.cc
    node_locks_test.cc
    node_lone_initial_member_test.cc
    node_moves_test.cc
    node_slow_disk_test.cc
    node_snapshot_test.cc
    node_time_test.cc
    node_turn_test.cc
    peers/peer_delays_test.cc
    peers/peer_links_test.cc
    peers/raft_wire_test.cc
    refounding_test.cc
    snapshots/snapshot_backup_test.cc
    snapshots/snapshot_transfer_test.cc
    clients/requests/hold_marks_test.cc
    clients/intake_test.cc
    clients/requests/list_budget_test.cc
    clients/requests/lock_wire_test.cc
    clients/requests/open_and_acquire_test.cc
    clients/requests/operators_test.cc
    clients/relays_test.cc
    replication/setting_changes_test.cc
    clients/requests/shared_locks_test.cc
    clients/requests/stale_read_test.cc
    clients/leader_poll_test.cc
    clients/standby_test.cc
    clients/history/node_watch_test.cc
    clients/history/watches_test.cc
    replication/write_policy_test.cc
    trunks/multiplexer_test.cc
    trunks/trunks_test.cc
    clients/access/gate_test.cc
    clients/access/quota_gate_test.cc
  DEPS lockd_node_env lockd_raft_checks lockd_snapshot_file)
