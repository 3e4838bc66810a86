gossamer_test(split_tests LABELS unit SOURCES split_test.cpp LINKS gossamer_split gossamer_engine)
