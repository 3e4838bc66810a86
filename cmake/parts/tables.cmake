foreach(name data_changes data_description data_kind held_out merged_classes preparation sites_data table_folder table_header table_reading)
  target_sources(gossamer_datasets PRIVATE ${PROJECT_SOURCE_DIR}/client/datasets/${name}.cpp)
endforeach()

if(GOSSAMER_BUILD_TESTS)
  target_sources(dataset_tests PRIVATE ${PROJECT_SOURCE_DIR}/tests/client/datasets/sites_test.cpp
    ${PROJECT_SOURCE_DIR}/tests/client/datasets/table_files_test.cpp)
  if(TARGET gossamer)
    add_test(NAME integration.tables COMMAND ${PROJECT_SOURCE_DIR}/tests/integration/tables_test.py)
    set_tests_properties(integration.tables PROPERTIES LABELS "integration;mpi;zmq" TIMEOUT 900
      ENVIRONMENT "GOSSAMER=$<TARGET_FILE:gossamer>;PYTHONDONTWRITEBYTECODE=1")
  endif()
endif()
