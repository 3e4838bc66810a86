target_sources(gossamer_comms PRIVATE ${PROJECT_SOURCE_DIR}/comms/handshake.cpp)
if(GOSSAMER_BUILD_TESTS)
  gossamer_test(handshake_tests LABELS unit SOURCES tests/comms/handshake_test.cpp LINKS gossamer_comms)
endif()
if(GOSSAMER_HAVE_ZMQ)
  target_sources(gossamer_engine PRIVATE ${PROJECT_SOURCE_DIR}/engine/server_connection.cpp)
  set(GOSSAMER_MAY_LINK_gossamer_c gossamer_session gossamer_engine)
  add_subdirectory(engine/c)
  if(GOSSAMER_BUILD_TESTS)
    gossamer_test(c_interface_tests THREADS LABELS zmq SOURCES tests/engine/c_interface_test.cpp LINKS gossamer_c gossamer_core
      ENVIRONMENT "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/tsan.supp"
                  "LSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/lsan.supp")
  endif()
  # Python cannot load a library that needs a sanitizer.
  if(GOSSAMER_BUILD_TESTS AND GOSSAMER_WITH_TORCH AND NOT GOSSAMER_SANITIZE)
    add_test(NAME integration.c_interface COMMAND ${PROJECT_SOURCE_DIR}/tests/integration/c_interface_test.py)
    set_tests_properties(integration.c_interface PROPERTIES LABELS "integration;zmq" TIMEOUT 900 ENVIRONMENT
      "GOSSAMER=$<TARGET_FILE:gossamer>;GOSSAMER_LIBRARY=$<TARGET_FILE:gossamer_c>;GOSSAMER_C_CLIENT=$<TARGET_FILE:c_client>;PYTHONDONTWRITEBYTECODE=1")
  endif()
endif()
