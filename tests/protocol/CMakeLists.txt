lockd_test(protocol_test LABEL unit
  SOURCES
    base/base_test.cc
    base/local_clock_test.cc
    base/reach_test.cc
    base/nearest_name_test.cc
    base/policy_test.cc
    base/sip_hash_test.cc
    base/system_test.cc
    base/text_test.cc
    enum_wire_test.cc
    frame_test.cc
    frame_decoder_test.cc
    golden_frames_test.cc
    latencies_test.cc
    readme_test.cc
    tls/tls_codec_test.cc
    tls/tls_context_test.cc
    view/jobs_test.cc
    view/record_wire_test.cc
  DEPS lockd_certificates lockd_jobs lockd_proto lockd_records absl::flat_hash_set)

lockd_test(dial_test LABEL unit
  SOURCES net/dialer_test.cc net/names_test.cc net/polled_socket_test.cc
  DEPS lockd_dial)
add_dependencies(threaded_tests dial_test)
