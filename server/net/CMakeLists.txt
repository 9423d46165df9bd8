lockd_library(lockd_net
  SOURCES address_probes.cc client_connections.cc disk_monitor.cc
          frame_connection.cc handshakes.cc inner_client.cc listener.cc node_dialer.cc node_runner.cc
          peer_transport.cc relay_connections.cc fallback_thread.cc storage_executor.cc tls_identity.cc trust_sweep.cc
  DEPS lockd_dial lockd_log lockd_tls lockd_node lockd_storage lockd_protocol absl::any_invocable absl::flat_hash_map absl::function_ref absl::time)
