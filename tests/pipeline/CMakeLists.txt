gossamer_test(pipeline_tests LABELS unit SOURCES messages_test.cpp schedule_test.cpp pipeline_test.cpp LINKS gossamer_engine)
gossamer_test(split_tests IN pipeline_tests LABELS unit SOURCES split/split_test.cpp LINKS gossamer_split)
