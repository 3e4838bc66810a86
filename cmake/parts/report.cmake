target_sources(gossamer_core PRIVATE ${PROJECT_SOURCE_DIR}/core/event_file.cpp)

if(TARGET gossamer_cli)
  include(GossamerPage)  # at the top of cli/CMakeLists.txt
  set(drawing figure.cpp label_text.cpp panels.cpp plot_fields.cpp report_page.cpp)
  list(TRANSFORM drawing PREPEND ${PROJECT_SOURCE_DIR}/cli/)
  set_source_files_properties(${drawing} TARGET_DIRECTORY gossamer_cli PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
  foreach(target gossamer_cli cli_plain_tests)
    if(TARGET ${target})
      target_sources(${target} PRIVATE ${drawing})
      target_link_libraries(${target} PRIVATE gossamer_page_files)
    endif()
  endforeach()
endif()

if(TARGET gossamer_cli AND GOSSAMER_BUILD_TESTS AND GOSSAMER_HAVE_MPI AND GOSSAMER_HAVE_ZMQ)
  foreach(test browser report tensorboard)
    add_test(NAME integration.${test} COMMAND ${PROJECT_SOURCE_DIR}/tests/integration/${test}_test.py)
    set_tests_properties(integration.${test} PROPERTIES LABELS "integration;mpi;zmq" TIMEOUT 900
      ENVIRONMENT "GOSSAMER=$<TARGET_FILE:gossamer>;PYTHONDONTWRITEBYTECODE=1")
  endforeach()
  set_tests_properties(integration.browser PROPERTIES LABELS "integration;slow" SKIP_RETURN_CODE 77)
endif()
