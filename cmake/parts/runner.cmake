if(TARGET gossamer_cli)
  set(experiment_sources catalogue checks child claims command expression file measure output pictures plan results
                         scheduler selection store tables words)
  list(TRANSFORM experiment_sources REPLACE "(.+)" "${PROJECT_SOURCE_DIR}/cli/experiment/\\1.cpp")
  target_sources(gossamer_cli PRIVATE ${experiment_sources})
  set_source_files_properties(${experiment_sources} TARGET_DIRECTORY gossamer_cli PROPERTIES SKIP_PRECOMPILE_HEADERS ON)

  # The program finds its experiments at the same place in a build folder and in an installation.
  file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/share/gossamer)
  file(CREATE_LINK ${PROJECT_SOURCE_DIR}/experiments ${PROJECT_BINARY_DIR}/share/gossamer/experiments SYMBOLIC)
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/experiments DESTINATION share/gossamer
          FILES_MATCHING PATTERN "*.experiment" PATTERN "*.csv" REGEX "/experiments/(bench|cluster|results)$" EXCLUDE)
endif()

if(TARGET gossamer_cli AND GOSSAMER_BUILD_TESTS AND GOSSAMER_HAVE_MPI)
  foreach(kind Quick Slow)
    string(TOLOWER integration.experiment_${kind} test)
    add_test(NAME ${test} COMMAND ${PROJECT_SOURCE_DIR}/tests/integration/experiment_test.py ${kind})
    set_tests_properties(${test} PROPERTIES LABELS integration TIMEOUT 900 ENVIRONMENT "GOSSAMER=$<TARGET_FILE:gossamer>")
  endforeach()
  set_tests_properties(integration.experiment_slow PROPERTIES LABELS "integration;mpi;slow")
endif()

set(experiment_readers expression file measure plan selection words)
list(TRANSFORM experiment_readers REPLACE "(.+)" "${PROJECT_SOURCE_DIR}/cli/experiment/\\1.cpp")
gossamer_fuzzer(experiment_fuzz SOURCES ${PROJECT_SOURCE_DIR}/tests/fuzz/experiment_fuzz.cpp ${experiment_readers}
  LINKS gossamer_core)
