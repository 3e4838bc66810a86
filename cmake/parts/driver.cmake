if(GOSSAMER_BUILD_TESTS)
  set(here ${PROJECT_SOURCE_DIR}/tests/server)
  gossamer_test(driver_parts_tests LABELS unit
    SOURCES ${here}/client_traffic_test.cpp ${here}/connections_test.cpp ${here}/journaled_run_test.cpp
            ${here}/shard_relay_test.cpp
    LINKS gossamer_server)
endif()
