set(root ${PROJECT_SOURCE_DIR})
target_sources(gossamer_core PRIVATE ${root}/core/named_metrics.cpp ${root}/core/tensor_type.cpp)
target_sources(gossamer_server PRIVATE
  ${root}/server/optimizers/search_directions.cpp ${root}/server/optimizers/step_search.cpp ${root}/server/phases/line_search.cpp)
target_sources(gossamer_descriptions PRIVATE ${root}/client/trainers/line_search_rules.cpp)
if(GOSSAMER_WITH_TORCH)
  target_sources(gossamer_client PRIVATE ${root}/client/trainers/fixed_loss.cpp ${root}/client/trainers/full_gradient.cpp)
endif()
if(GOSSAMER_BUILD_TESTS)
  gossamer_test(tensor_type_tests LABELS unit
    SOURCES ${root}/tests/core/named_metrics_test.cpp ${root}/tests/core/tensor_type_test.cpp LINKS gossamer_core)
  gossamer_test(line_search_tests LABELS unit
    SOURCES ${root}/tests/server/line_search_test.cpp ${root}/tests/server/named_metrics_rounds_test.cpp
            ${root}/tests/server/search_directions_test.cpp
    LINKS gossamer_server)
  if(GOSSAMER_WITH_TORCH AND GOSSAMER_HAVE_MPI AND GOSSAMER_HAVE_ZMQ)
    gossamer_python_test(exact_regression tests/integration/exact_regression CASES Quick)
    gossamer_python_test(exact_regression_slow tests/integration/exact_regression SLOW CASES Long Heart)
  endif()
endif()
