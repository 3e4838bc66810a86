target_sources(gossamer_core PRIVATE ${PROJECT_SOURCE_DIR}/core/input_memory.cpp ${PROJECT_SOURCE_DIR}/core/printable.cpp)
if(TARGET gossamer_cli)
  target_sources(gossamer_cli PRIVATE ${PROJECT_SOURCE_DIR}/cli/failure.cpp)
  target_sources(gossamer_client PRIVATE ${PROJECT_SOURCE_DIR}/client/out_of_memory.cpp)
endif()
foreach(name picture_folders picture_reader picture_formats/bmp picture_formats/exif picture_formats/formats
             picture_formats/gif picture_formats/jpeg picture_formats/png picture_formats/pnm picture_formats/raster
             picture_formats/recognise picture_formats/tga picture_formats/tiff picture_formats/webp)
  target_sources(gossamer_datasets PRIVATE ${PROJECT_SOURCE_DIR}/client/datasets/${name}.cpp)
endforeach()
target_link_libraries(gossamer_datasets PRIVATE PkgConfig::JPEG PkgConfig::PNG PkgConfig::TIFF PkgConfig::WEBP)

if(GOSSAMER_BUILD_TESTS)
  target_sources(core_tests PRIVATE ${PROJECT_SOURCE_DIR}/tests/core/printable_test.cpp)
  target_sources(dataset_tests PRIVATE ${PROJECT_SOURCE_DIR}/tests/client/datasets/picture_formats_test.cpp)
endif()
gossamer_fuzzer(read_picture_fuzz SOURCES ${PROJECT_SOURCE_DIR}/tests/fuzz/read_picture_fuzz.cpp LINKS gossamer_datasets)
# Sanitizers do not start under a limit on the memory.
if(TARGET gossamer_cli AND GOSSAMER_BUILD_TESTS AND NOT GOSSAMER_SANITIZE)
  foreach(test inputs pictures)
    add_test(NAME integration.${test} COMMAND ${PROJECT_SOURCE_DIR}/tests/integration/${test}_test.py)
    set_tests_properties(integration.${test} PROPERTIES LABELS integration TIMEOUT 900
      ENVIRONMENT "GOSSAMER=$<TARGET_FILE:gossamer>;PYTHONDONTWRITEBYTECODE=1")
  endforeach()
endif()
