foreach(name answer_bundle briefing evaluation phase_runner question_relay registry scaling)
  target_sources(gossamer_server PRIVATE ${PROJECT_SOURCE_DIR}/server/phases/${name}.cpp)
endforeach()

# Released code that the program does not call. As objects, or the linker would drop it.
set(GOSSAMER_MAY_LINK_gossamer_compat gossamer_server)
gossamer_library(gossamer_compat
  SOURCES compat/evaluating_coordinator.cpp compat/scaling_coordinator.cpp LINKS gossamer_server)
if(GOSSAMER_WITH_TORCH)
  target_sources(gossamer_cli PRIVATE $<TARGET_OBJECTS:gossamer_compat>)
endif()

if(GOSSAMER_BUILD_TESTS)
  target_link_libraries(server_tests PRIVATE gossamer_compat)
  gossamer_test(phases_tests LABELS unit SOURCES tests/server/phases_test.cpp LINKS gossamer_compat)
  if(GOSSAMER_WITH_TORCH AND GOSSAMER_HAVE_MPI AND GOSSAMER_HAVE_ZMQ)
    gossamer_python_test(phases tests/integration/phases CASES Quick)
    gossamer_python_test(phases_slow tests/integration/phases SLOW CASES Slow)
  endif()
endif()
