gossamer_test(session_tests LABELS unit
  SOURCES client_host_test.cpp client_session_test.cpp journey_test.cpp model_decoder_test.cpp site_sums_test.cpp
          update_encoder_test.cpp turn_guard_test.cpp
  LINKS gossamer_session gossamer_engine)
gossamer_test(cut_tests IN session_tests LABELS unit SOURCES cuts_test.cpp LINKS gossamer_descriptions)
if(GOSSAMER_WITH_TORCH)
  add_subdirectory(trainers)
endif()
