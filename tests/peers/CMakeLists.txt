gossamer_test(peer_tests LABELS unit
  SOURCES compressed_mean_test.cpp peer_coordinator_test.cpp peer_model_test.cpp peer_protocol_test.cpp
          public_copies_test.cpp shared_scaler_mean_test.cpp meeting_point_test.cpp gaia_centre_test.cpp
          edge_references_test.cpp many_peers_test.cpp gossip_links_test.cpp
  LINKS gossamer_peers)
gossamer_test(membership_tests IN peer_tests LABELS unit
  SOURCES elastic/membership_test.cpp elastic/mortal_peers.cpp meeting_members_test.cpp
          elastic/membership_host_test.cpp elastic/repeatable_mean_test.cpp elastic/earlier_rounds_test.cpp
  LINKS gossamer_peers)
gossamer_test(loop_buckets_tests IN peer_tests LABELS unit SOURCES data_parallel/loop_buckets_test.cpp LINKS gossamer_peers)
gossamer_test(loop_meeting_tests IN peer_tests LABELS unit
  SOURCES data_parallel/loop_meeting_test.cpp data_parallel/one_model_test.cpp elastic/quorum_test.cpp
  LINKS gossamer_peers)
if(GOSSAMER_HAVE_ZMQ)
  gossamer_test(damaged_sums_tests THREADS LABELS zmq SOURCES elastic/damaged_sums_test.cpp LINKS gossamer_peers
    ENVIRONMENT "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/tsan.supp"
                "LSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/lsan.supp")
endif()
