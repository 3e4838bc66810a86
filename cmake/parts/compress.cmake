# Sources and tests that are not yet in their folders' lists.
target_sources(gossamer_server PRIVATE ${PROJECT_SOURCE_DIR}/server/staleness/value_staleness.cpp)
target_sources(gossamer_configuration PRIVATE ${PROJECT_SOURCE_DIR}/cli/compression_notices.cpp)
# Belongs into server_tests.
gossamer_test(value_staleness_tests LABELS unit SOURCES ${PROJECT_SOURCE_DIR}/tests/server/value_staleness_test.cpp LINKS gossamer_server)
add_test(NAME integration.schedules COMMAND ${PROJECT_SOURCE_DIR}/tests/integration/schedules_test.py)
set_tests_properties(integration.schedules PROPERTIES LABELS "integration;zmq" TIMEOUT 300 ENVIRONMENT GOSSAMER=$<TARGET_FILE:gossamer>)
