# Sources and tests that are not yet in their folders' lists.
target_sources(gossamer_core PRIVATE ${PROJECT_SOURCE_DIR}/core/not_covered.cpp)
target_sources(gossamer_datasets PRIVATE ${PROJECT_SOURCE_DIR}/client/datasets/content_split.cpp
                                         ${PROJECT_SOURCE_DIR}/client/datasets/data_limits.cpp)
target_sources(gossamer_server PRIVATE ${PROJECT_SOURCE_DIR}/server/privacy_limits.cpp)
if(GOSSAMER_BUILD_TESTS)
  # Belongs to dataset_tests.
  gossamer_test(content_split_tests LABELS unit SOURCES ${PROJECT_SOURCE_DIR}/tests/client/datasets/content_split_test.cpp
    LINKS gossamer_datasets)
  if(TARGET gossamer AND GOSSAMER_HAVE_ZMQ AND NOT GOSSAMER_SANITIZE)
    set(neighbours ${PROJECT_SOURCE_DIR}/tests/oracles/neighbours/neighbours.py)
    add_test(NAME oracle.neighbours COMMAND ${neighbours} $<TARGET_FILE:gossamer> --pairs 45)
    add_test(NAME oracle.neighbours_long COMMAND ${neighbours} $<TARGET_FILE:gossamer> --pairs 600 --seed 1000)
    set(private_files ${PROJECT_SOURCE_DIR}/tests/integration/private_files_test.py)
    add_test(NAME private_files COMMAND ${private_files} $<TARGET_FILE:gossamer> Limits Split Noise)
    set_tests_properties(oracle.neighbours private_files PROPERTIES LABELS integration TIMEOUT 600
                         ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
    set_tests_properties(oracle.neighbours_long PROPERTIES LABELS "integration;slow" TIMEOUT 3600
                         ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
    if(GOSSAMER_HAVE_MPI)
      add_test(NAME private_files.mpirun COMMAND ${private_files} $<TARGET_FILE:gossamer> UnderMpirun)
      set_tests_properties(private_files.mpirun PROPERTIES LABELS "integration;mpi" TIMEOUT 300 RUN_SERIAL ON)
    endif()
  endif()
endif()
