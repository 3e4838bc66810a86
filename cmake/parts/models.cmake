# Sources and tests that are not yet in their folders' lists.
if(GOSSAMER_WITH_TORCH)
  target_sources(gossamer_client PRIVATE
    ${PROJECT_SOURCE_DIR}/client/models/script_comparison.cpp ${PROJECT_SOURCE_DIR}/client/models/script_graph.cpp
    ${PROJECT_SOURCE_DIR}/client/models/script_modes.cpp ${PROJECT_SOURCE_DIR}/client/models/script_state.cpp)
endif()
if(GOSSAMER_BUILD_TESTS AND GOSSAMER_WITH_TORCH AND NOT GOSSAMER_SANITIZE)
  set(pytorch_oracle /usr/bin/python3 ${PROJECT_SOURCE_DIR}/tests/oracles/pytorch/oracle.py $<TARGET_FILE:gossamer>)
  add_test(NAME oracles.pytorch COMMAND ${pytorch_oracle})
  add_test(NAME oracles.pytorch_long COMMAND ${pytorch_oracle} --first 51 --modules 1000)
  set_tests_properties(oracles.pytorch PROPERTIES LABELS integration TIMEOUT 600)
  set_tests_properties(oracles.pytorch_long PROPERTIES LABELS "integration;slow" TIMEOUT 3600)
endif()
