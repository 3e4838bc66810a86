gossamer_fuzzer(model_file_fuzz
  SOURCES model_file_fuzz.cpp ${PROJECT_SOURCE_DIR}/models/files/model_description.cpp
  LINKS gossamer_datasets)
