gossamer_test(configuration_tests LABELS unit
  SOURCES adoption_test.cpp configuration_test.cpp foreign_loop_test.cpp secure_rules_test.cpp tensor_file_test.cpp
          calibration_test.cpp features_test.cpp forecast_test.cpp sizes_test.cpp peer_state_test.cpp
          compression_defaults_test.cpp run_kind_test.cpp origins_test.cpp
  LINKS gossamer_engine gossamer_session)
if(TARGET gossamer_c)
  set(libzmq "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/tsan.supp"
             "LSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/support/lsan.supp")
  gossamer_test(serve_tests THREADS LABELS zmq SOURCES serve_test.cpp LINKS gossamer_engine ENVIRONMENT ${libzmq})
  gossamer_test(second_server_tests IN serve_tests THREADS LABELS zmq
    SOURCES second_server_test.cpp LINKS gossamer_engine ENVIRONMENT ${libzmq})
  gossamer_test(peer_sums_tests IN serve_tests THREADS LABELS zmq
    SOURCES ../peers/data_parallel/helper_threads_test.cpp ../peers/data_parallel/peer_sums_test.cpp
    LINKS gossamer_engine ENVIRONMENT ${libzmq})
  gossamer_test(c_interface_tests THREADS LABELS zmq
    SOURCES c_interface_test.cpp c_runs_test.cpp c_tools_test.cpp c_peers_test.cpp
    LINKS gossamer_c gossamer_core ENVIRONMENT ${libzmq})
  # Unused fields of C are 0. Linked, so that the option comes after -Wextra, as Clang needs.
  add_library(partial_initializers INTERFACE)
  target_compile_options(partial_initializers INTERFACE -Wno-missing-field-initializers)
  target_link_libraries(c_interface_tests PRIVATE partial_initializers)
  gossamer_test(loop_simulation_tests THREADS LABELS zmq
    SOURCES simulate_test.cpp simulated_loop.cpp LINKS gossamer_c gossamer_core ENVIRONMENT ${libzmq})
endif()
