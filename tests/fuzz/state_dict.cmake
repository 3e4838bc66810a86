gossamer_fuzzer(state_dict_fuzz
  SOURCES state_dict_fuzz.cpp ${PROJECT_SOURCE_DIR}/models/files/state_dict.cpp
          ${PROJECT_SOURCE_DIR}/models/files/state_dict_reader.cpp
  LINKS gossamer_core)
