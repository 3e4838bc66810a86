target_sources(gossamer_comms PRIVATE ${PROJECT_SOURCE_DIR}/comms/handshake.cpp)
if(GOSSAMER_BUILD_TESTS)
  gossamer_test(handshake_tests LABELS unit SOURCES tests/comms/handshake_test.cpp LINKS gossamer_comms)
endif()
