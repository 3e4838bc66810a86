gossamer_test(pipeline_tests LABELS unit SOURCES messages_test.cpp schedule_test.cpp pipeline_test.cpp LINKS gossamer_engine)
