gossamer_test(cli_tests LABELS unit
  SOURCES command_line_test.cpp completion_test.cpp list_test.cpp man_page_test.cpp plot_test.cpp seeds_test.cpp
          stop_signal_test.cpp path_settings_test.cpp
  LINKS gossamer_cli gossamer_engine Boost::program_options)
if(GOSSAMER_CONDA)
  target_compile_definitions(cli_tests PRIVATE GOSSAMER_GNUPLOT)
endif()
gossamer_test(status_tests IN cli_tests LABELS integration SOURCES status_test.cpp LINKS gossamer_cli gossamer_engine)
gossamer_test(reference_tests IN cli_tests LABELS unit pages SOURCES reference_test.cpp LINKS gossamer_cli gossamer_engine)
