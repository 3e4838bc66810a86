if(GOSSAMER_BUILD_TESTS)
  gossamer_test(session_tests LABELS unit
    SOURCES tests/client/client_host_test.cpp tests/client/client_session_test.cpp tests/client/journey_test.cpp
    LINKS gossamer_session gossamer_engine)
endif()
