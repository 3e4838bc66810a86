target_sources(gossamer_core PRIVATE
  ${PROJECT_SOURCE_DIR}/core/class_scores.cpp
  ${PROJECT_SOURCE_DIR}/core/evaluator.cpp
  ${PROJECT_SOURCE_DIR}/core/measures.cpp
  ${PROJECT_SOURCE_DIR}/core/run_recorder.cpp
  ${PROJECT_SOURCE_DIR}/core/score_histogram.cpp
  ${PROJECT_SOURCE_DIR}/core/site_report.cpp)
target_sources(gossamer_server PRIVATE ${PROJECT_SOURCE_DIR}/server/best_round.cpp)
target_sources(gossamer_client PRIVATE
  ${PROJECT_SOURCE_DIR}/client/trainers/class_weights.cpp)
if(TARGET core_tests)
  target_sources(core_tests PRIVATE ${PROJECT_SOURCE_DIR}/tests/core/measures_test.cpp)
  add_test(NAME integration.measures COMMAND /usr/bin/python3 ${PROJECT_SOURCE_DIR}/tests/integration/measures_test.py)
  set_tests_properties(integration.measures PROPERTIES LABELS "integration" TIMEOUT 900
    ENVIRONMENT "GOSSAMER=$<TARGET_FILE:gossamer>;PYTHONDONTWRITEBYTECODE=1")
endif()
