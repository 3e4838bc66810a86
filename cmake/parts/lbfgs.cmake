set(root ${PROJECT_SOURCE_DIR})
target_sources(gossamer_core PRIVATE ${root}/core/named_metrics.cpp ${root}/core/tensor_type.cpp)
if(GOSSAMER_BUILD_TESTS)
  gossamer_test(tensor_type_tests LABELS unit
    SOURCES ${root}/tests/core/named_metrics_test.cpp ${root}/tests/core/tensor_type_test.cpp LINKS gossamer_core)
endif()
