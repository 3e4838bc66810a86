set(readers expression file measure plan selection words)
list(TRANSFORM readers REPLACE "(.+)" "${PROJECT_SOURCE_DIR}/cli/experiment/\\1.cpp")
gossamer_fuzzer(experiment_fuzz SOURCES experiment_fuzz.cpp ${readers} LINKS gossamer_core)
