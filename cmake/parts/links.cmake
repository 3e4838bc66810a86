# Sources and tests that are not yet in their folders' lists.
target_sources(gossamer_server PRIVATE ${PROJECT_SOURCE_DIR}/server/transport_driver_states.cpp)
if(TARGET gossamer_client)
  target_sources(gossamer_client PRIVATE ${PROJECT_SOURCE_DIR}/client/participant_states.cpp
    ${PROJECT_SOURCE_DIR}/client/saved_states.cpp)
endif()
if(GOSSAMER_HAVE_ZMQ)
  target_sources(gossamer_comms PRIVATE ${PROJECT_SOURCE_DIR}/comms/zmq_session.cpp
    ${PROJECT_SOURCE_DIR}/comms/zmq_session_wire.cpp)
endif()
if(TARGET comms_zmq_tests)
  target_sources(comms_zmq_tests PRIVATE ${PROJECT_SOURCE_DIR}/tests/comms/zmq_session_test.cpp)
endif()
if(GOSSAMER_BUILD_TESTS AND GOSSAMER_HAVE_MPI AND GOSSAMER_HAVE_ZMQ AND TARGET gossamer)
  foreach(name damaged_lines resumed_states)
    add_test(NAME integration.${name} COMMAND ${PROJECT_SOURCE_DIR}/tests/integration/${name}_test.py)
    set_tests_properties(integration.${name} PROPERTIES LABELS "integration;zmq;mpi" TIMEOUT 900
      ENVIRONMENT "GOSSAMER=$<TARGET_FILE:gossamer>;PYTHONDONTWRITEBYTECODE=1")
  endforeach()
endif()
