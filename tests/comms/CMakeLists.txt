# Optimised, since checking a sum would otherwise take longer than the all-reduce.
add_library(rank_vectors STATIC rank_vectors.cpp)
target_link_libraries(rank_vectors PRIVATE gossamer_flags)

gossamer_test(comms_tests THREADS LABELS unit short
  SOURCES all_reduce_test.cpp codec_test.cpp frame_test.cpp gossip_test.cpp latency_transport_test.cpp long_payloads_test.cpp message_exchange_test.cpp peer_codec_test.cpp routes_test.cpp
          segment_header_test.cpp shard_codec_test.cpp shared_memory_test.cpp split_transport_test.cpp tree_test.cpp
          spare_buffer_test.cpp flood_guard_test.cpp
          control_message_test.cpp copy_codec_test.cpp describing_test.cpp handshake_test.cpp reduction_tree_test.cpp
          silent_ranks_test.cpp
  LINKS gossamer_comms rank_vectors UNSANITIZED InProcess/AllReduceOf.*_8)

if(GOSSAMER_HAVE_ZMQ)
  # transport_conformance.h defines tests, so the files that include it are all among the first eight: one group.
  gossamer_test(comms_zmq_tests THREADS JOBS 4 LABELS zmq
    SOURCES admitted_keys_test.cpp curve_keys_test.cpp strangers_test.cpp zmq_all_reduce_test.cpp zmq_hub_test.cpp zmq_keys_test.cpp
      zmq_long_payloads_test.cpp
      zmq_transport_test.cpp ../support/tcp_counters.cpp zmq_session_test.cpp web_test.cpp link_news_test.cpp
    LINKS gossamer_comms rank_vectors UNSANITIZED Zmq/ZmqAllReduce.*_8
    ENVIRONMENT "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/tsan.supp"
                "LSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/lsan.supp")
  # It needs the kernel's tcp.h, which clashes with the C library's.
  set_source_files_properties(../support/tcp_counters.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endif()

if(GOSSAMER_HAVE_MPI)
  gossamer_mpi_test(comms_mpi_tests SOURCES mpi_transport_test.cpp LINKS gossamer_comms RANKS 2 4)
  gossamer_mpi_test(comms_mpi_all_reduce_tests SOURCES mpi_all_reduce_test.cpp LINKS gossamer_comms rank_vectors
    RANKS 1 2 3 4 5 8)
endif()
