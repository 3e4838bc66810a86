# The file readers, on bytes that are no file.
foreach(reader cifar csv idx leaf npy partition picture picture_table shakespeare zip)
  gossamer_fuzzer(read_${reader}_fuzz SOURCES read_${reader}_fuzz.cpp LINKS gossamer_datasets)
endforeach()
set(exported ${PROJECT_SOURCE_DIR}/models/exported)
gossamer_fuzzer(exported_fuzz
  SOURCES exported_fuzz.cpp ${exported}/exported_archive.cpp ${exported}/exported_guards.cpp
          ${exported}/exported_program.cpp
  LINKS gossamer_datasets)
