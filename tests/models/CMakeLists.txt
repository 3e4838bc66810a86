gossamer_test(model_tests LABELS unit TORCH TIMEOUT 300
  SOURCES evaluator_test.cpp layers_test.cpp model_file_test.cpp models_test.cpp script_model_test.cpp
          newer_operators_test.cpp
          product_layers_test.cpp
          script_rewrite_test.cpp state_dict_test.cpp script_lstm_test.cpp ${PROJECT_SOURCE_DIR}/tests/support/synced_files.cpp
  SLOW *.GradientsReachEveryParameterAndDescend/resnet18 *.IsAStateDictForPython/*
  LINKS gossamer_client gossamer_datasets
  ENVIRONMENT "LSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/lsan.supp")
gossamer_test(stage_tests IN model_tests LABELS unit TORCH SOURCES stages_test.cpp LINKS gossamer_client gossamer_datasets
  ENVIRONMENT "LSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/lsan.supp")
target_compile_definitions(model_tests PRIVATE GOSSAMER_TEST_PYTHON="${GOSSAMER_TEST_PYTHON}")
