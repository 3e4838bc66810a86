# What of the command line needs no model: compiled on its own, so that its tests build in seconds.
gossamer_test(cli_plain_tests LABELS unit
  SOURCES command_line_test.cpp
          completion_test.cpp
          list_test.cpp
          man_page_test.cpp
          plot_test.cpp
          seeds_test.cpp
          status_test.cpp
          stop_signal_test.cpp
          ${PROJECT_SOURCE_DIR}/cli/command_line.cpp ${PROJECT_SOURCE_DIR}/cli/completion.cpp
          ${PROJECT_SOURCE_DIR}/cli/list.cpp ${PROJECT_SOURCE_DIR}/cli/man_page.cpp
          ${PROJECT_SOURCE_DIR}/cli/picture.cpp ${PROJECT_SOURCE_DIR}/cli/plot.cpp
          ${PROJECT_SOURCE_DIR}/cli/seeds.cpp ${PROJECT_SOURCE_DIR}/cli/status_page.cpp
          ${PROJECT_SOURCE_DIR}/cli/status_server.cpp ${PROJECT_SOURCE_DIR}/server/status_board.cpp
          ${PROJECT_SOURCE_DIR}/cli/stop_signal.cpp ${PROJECT_SOURCE_DIR}/cli/command_table.cpp
          ${PROJECT_SOURCE_DIR}/cli/drawing/figure.cpp ${PROJECT_SOURCE_DIR}/cli/drawing/label_text.cpp
          ${PROJECT_SOURCE_DIR}/cli/drawing/panels.cpp ${PROJECT_SOURCE_DIR}/cli/drawing/plot_fields.cpp
          ${PROJECT_SOURCE_DIR}/cli/drawing/report_page.cpp
  LINKS gossamer_core gossamer_comms gossamer_page_files Boost::program_options)

gossamer_test(reference_tests LABELS unit
  SOURCES reference_test.cpp
          ${PROJECT_SOURCE_DIR}/cli/list.cpp
  LINKS gossamer_engine)
