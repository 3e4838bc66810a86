# Sources and tests that are not yet in their folders' lists.
target_sources(gossamer_server PRIVATE ${PROJECT_SOURCE_DIR}/server/terms/effective_steps.cpp)
# These three belong into server_tests (aggregator_test.cpp is there already).
set(server_tests ${PROJECT_SOURCE_DIR}/tests/server)
gossamer_test(methods_tests LABELS unit LINKS gossamer_server
  SOURCES ${server_tests}/aggregator_test.cpp ${server_tests}/effective_steps_test.cpp ${server_tests}/round_outcome_test.cpp)
add_test(NAME integration.methods COMMAND ${PROJECT_SOURCE_DIR}/tests/integration/methods_test.py)
set_tests_properties(integration.methods PROPERTIES LABELS integration TIMEOUT 300 ENVIRONMENT GOSSAMER=$<TARGET_FILE:gossamer>)
gossamer_reproduction(every_method experiments/every_method.py --out ${PROJECT_BINARY_DIR}/experiments/every_method)
