gossamer_test(pipeline_tests LABELS unit SOURCES schedule_test.cpp pipeline_test.cpp LINKS gossamer_engine)
