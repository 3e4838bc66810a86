gossamer_test(configuration_tests LABELS unit
  SOURCES configuration_test.cpp foreign_loop_test.cpp
  LINKS gossamer_engine)
if(GOSSAMER_WITH_TORCH)
  gossamer_test(descriptions_tests TORCH LABELS unit
    SOURCES descriptions_test.cpp
    LINKS gossamer_engine gossamer_client)
endif()
