target_sources(gossamer_server PRIVATE
  ${PROJECT_SOURCE_DIR}/server/changed_keys.cpp
  ${PROJECT_SOURCE_DIR}/server/site_wait.cpp
  ${PROJECT_SOURCE_DIR}/server/staleness/stale_statistics.cpp)
if(GOSSAMER_WITH_TORCH)
  target_sources(gossamer_client PRIVATE ${PROJECT_SOURCE_DIR}/client/models/module_checksum.cpp)
  target_sources(gossamer_simulation PRIVATE
    ${PROJECT_SOURCE_DIR}/simulation/energy_meter.cpp
    ${PROJECT_SOURCE_DIR}/simulation/energy_profile.cpp)
endif()
if(TARGET gossamer_configuration)
  target_sources(gossamer_configuration PRIVATE ${PROJECT_SOURCE_DIR}/cli/check_energy.cpp)
endif()
if(TARGET server_tests)
  target_sources(server_tests PRIVATE
    ${PROJECT_SOURCE_DIR}/tests/server/site_wait_test.cpp
    ${PROJECT_SOURCE_DIR}/tests/server/stale_statistics_test.cpp)
endif()
if(GOSSAMER_BUILD_TESTS AND TARGET gossamer AND GOSSAMER_HAVE_ZMQ)
  foreach(test energy needed_sites)
    add_test(NAME integration.${test} COMMAND ${PROJECT_SOURCE_DIR}/tests/integration/${test}_test.py)
    set_tests_properties(integration.${test} PROPERTIES LABELS "integration;zmq" TIMEOUT 900
      ENVIRONMENT "GOSSAMER=$<TARGET_FILE:gossamer>;PYTHONDONTWRITEBYTECODE=1")
  endforeach()
endif()
