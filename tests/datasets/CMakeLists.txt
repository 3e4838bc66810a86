gossamer_test(dataset_tests LABELS unit
  SOURCES categories_test.cpp cifar_test.cpp csv_test.cpp data_file_test.cpp digits_test.cpp idx_test.cpp leaf_test.cpp missing_test.cpp normalised_test.cpp npy_test.cpp
          own_data_test.cpp partition_test.cpp pictures_test.cpp shakespeare_test.cpp shared_examples_test.cpp standardized_test.cpp table_text_test.cpp unlabelled_test.cpp zip_test.cpp
          content_split_test.cpp picture_formats_test.cpp sites_test.cpp table_files_test.cpp on_demand_test.cpp jpeg_parts_test.cpp
  LINKS gossamer_data_defaults PkgConfig::JPEG UNSANITIZED Digits.ALinearModelLearnsThemButNotWell)

foreach(case refusals real heart fifth)
  add_test(NAME get_data_${case} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/get_data_test.sh ${case} ${PROJECT_SOURCE_DIR})
  set_tests_properties(get_data_${case} PROPERTIES LABELS unit TIMEOUT 60 SKIP_RETURN_CODE 77)
endforeach()
set_tests_properties(get_data_fifth PROPERTIES LABELS "unit;slow" TIMEOUT 300)
