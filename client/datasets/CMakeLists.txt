gossamer_library(gossamer_datasets
  SOURCES
    absent_data.cpp array_features.cpp array_files.cpp categories.cpp cifar.cpp column_kinds.cpp csv.cpp csv_columns.cpp csv_files.cpp data_file.cpp data_options.cpp dataset.cpp digit_strokes.cpp
    digits.cpp example_sets.cpp feature_columns.cpp idx.cpp idx_folder.cpp labelled_data.cpp leaf.cpp leaf_folder.cpp missing.cpp normalised.cpp npy.cpp npy_folder.cpp one_client_data.cpp own_data.cpp
    partition.cpp pictures.cpp partition_dirichlet.cpp partition_iid.cpp partition_natural.cpp
    partition_quantity_skew.cpp partition_shards.cpp registry.cpp shakespeare.cpp shared_examples.cpp shared_scale.cpp standardized.cpp table_text.cpp
    test_part.cpp tested_classes.cpp unlabelled.cpp zip_file.cpp pixel_kernels.cpp content_split.cpp data_limits.cpp
  LINKS gossamer_core
  PACKAGES PkgConfig::STB PkgConfig::ZLIB nlohmann_json::nlohmann_json PkgConfig::HWY)
set_source_files_properties(pixel_kernels.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
  COMPILE_DEFINITIONS "${GOSSAMER_HWY_TARGETS}" COMPILE_OPTIONS "${GOSSAMER_HWY_OPTIONS}")
