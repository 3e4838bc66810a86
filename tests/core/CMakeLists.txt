gossamer_test(core_tests LABELS unit
  SOURCES buffers_test.cpp
          checkpoint_test.cpp
          checksum_test.cpp
          feature_sums_test.cpp files_test.cpp
          ini_test.cpp key_hint_test.cpp memory_test.cpp plain_text_test.cpp
          metrics_test.cpp notes_test.cpp
          options_test.cpp
          processors_test.cpp
          progress_test.cpp
          rng_test.cpp
          run_folder_test.cpp
          text_test.cpp
          tuning_test.cpp
          measures_test.cpp printable_test.cpp named_metrics_test.cpp tensor_type_test.cpp narrow_form_test.cpp value_range_test.cpp
          metric_reductions_test.cpp launcher_test.cpp
          ${PROJECT_SOURCE_DIR}/tests/support/synced_files.cpp
  LINKS gossamer_core)
