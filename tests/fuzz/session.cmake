# A session uses no socket, but its header names those of ZeroMQ, which the preset of the fuzzers leaves out.
if(GOSSAMER_BUILD_FUZZERS)
  find_library(GOSSAMER_FUZZ_LIBZMQ zmq REQUIRED)
  gossamer_fuzzer(session_fuzz SOURCES session_fuzz.cpp ${PROJECT_SOURCE_DIR}/comms/zmq_session.cpp
    LINKS gossamer_comms ${GOSSAMER_FUZZ_LIBZMQ})
endif()
