target_sources(gossamer_core PRIVATE ${PROJECT_SOURCE_DIR}/core/safetensors.cpp)
if(TARGET gossamer_comms)
  target_sources(gossamer_comms PRIVATE ${PROJECT_SOURCE_DIR}/comms/final_model.cpp)
  if(GOSSAMER_HAVE_MPI)
    target_sources(gossamer_comms PRIVATE ${PROJECT_SOURCE_DIR}/comms/mpi_broadcast.cpp)
  endif()
endif()
if(TARGET gossamer_datasets)
  target_sources(gossamer_datasets PRIVATE ${PROJECT_SOURCE_DIR}/client/datasets/new_examples.cpp)
endif()
if(TARGET gossamer_cli)
  target_sources(gossamer_client PRIVATE
    ${PROJECT_SOURCE_DIR}/client/models/described_model.cpp
    ${PROJECT_SOURCE_DIR}/client/models/model_description.cpp)
  target_sources(gossamer_cli PRIVATE
    ${PROJECT_SOURCE_DIR}/cli/model_files.cpp
    ${PROJECT_SOURCE_DIR}/cli/saved_model.cpp
    ${PROJECT_SOURCE_DIR}/cli/test_sets.cpp)
  if(GOSSAMER_HAVE_ZMQ)
    target_sources(gossamer_cli PRIVATE ${PROJECT_SOURCE_DIR}/cli/site_model.cpp)
  endif()
endif()
if(GOSSAMER_BUILD_TESTS AND TARGET gossamer AND GOSSAMER_HAVE_MPI AND GOSSAMER_HAVE_ZMQ)
  add_test(NAME integration.model_file COMMAND ${PROJECT_SOURCE_DIR}/tests/integration/model_file_test.py Quick)
  add_test(NAME integration.model_file_fleets COMMAND ${PROJECT_SOURCE_DIR}/tests/integration/model_file_test.py Long)
  set_tests_properties(integration.model_file PROPERTIES LABELS "integration;zmq")
  set_tests_properties(integration.model_file_fleets PROPERTIES LABELS "slow")
  set_tests_properties(integration.model_file integration.model_file_fleets PROPERTIES TIMEOUT 900
    ENVIRONMENT "GOSSAMER=$<TARGET_FILE:gossamer>;PYTHONDONTWRITEBYTECODE=1")
endif()
gossamer_fuzzer(model_file_fuzz
  SOURCES ${PROJECT_SOURCE_DIR}/tests/fuzz/model_file_fuzz.cpp ${PROJECT_SOURCE_DIR}/client/models/model_description.cpp
  LINKS gossamer_datasets)
