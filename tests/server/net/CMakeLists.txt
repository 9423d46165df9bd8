lockd_test(net_test LABEL unit
  SOURCES
    client_connections_test.cc
    disk_watch_test.cc
    frame_connection_test.cc
    handshakes_test.cc
    listener_test.cc
    node_runner_test.cc
    peer_transport_test.cc
    stand_in_test.cc
    storage_executor_test.cc
  DEPS lockd_net lockd_certificates
  SLOW "*Idle*:*MissingFolder*")
add_dependencies(threaded_tests net_test)
