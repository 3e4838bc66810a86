# The settings of data sets and partitions, and the code that these call. No reader of files.
gossamer_library(gossamer_dataset_descriptions
  SOURCES
    data_keys.cpp descriptions.cpp partitions/partition.cpp partitions/partition_dirichlet.cpp
    partitions/partition_iid.cpp partitions/partition_natural.cpp partitions/partition_quantity_skew.cpp
    partitions/partition_shards.cpp preparation/scale_text.cpp tables/table_text.cpp
  LINKS gossamer_core)
if(GOSSAMER_WHEEL)
  return()
endif()

gossamer_library(gossamer_datasets
  SOURCES
    splits/absent_data.cpp arrays/array_features.cpp arrays/array_files.cpp arrays/array_options.cpp tables/categories.cpp
    cifar.cpp tables/column_kinds.cpp tables/csv.cpp tables/csv_columns.cpp tables/csv_files.cpp files/data_file.cpp data_options.cpp
    dataset.cpp digit_strokes.cpp digits.cpp example_sets.cpp tables/feature_columns.cpp arrays/idx.cpp arrays/idx_folder.cpp
    labelled_data.cpp leaf/leaf.cpp leaf/leaf_folder.cpp tables/missing.cpp preparation/normalised.cpp arrays/npy.cpp
    arrays/npy_folder.cpp splits/one_client_data.cpp splits/own_data.cpp pictures/pictures.cpp registry.cpp shakespeare.cpp
    splits/shared_examples.cpp preparation/shared_scale.cpp preparation/standardized.cpp splits/test_part.cpp
    splits/tested_classes.cpp files/zip_file.cpp pictures/pixel_kernels.cpp splits/content_split.cpp
    checks/data_limits.cpp checks/data_changes.cpp preparation/data_description.cpp files/data_kind.cpp splits/held_out.cpp
    preparation/merged_classes.cpp preparation/new_examples.cpp preparation/preparation.cpp splits/sites_data.cpp
    tables/table_folder.cpp tables/table_header.cpp tables/table_reading.cpp
    pictures/picture_folders.cpp pictures/picture_reader.cpp pictures/formats/bmp.cpp pictures/formats/exif.cpp
    pictures/formats/formats.cpp pictures/formats/gif.cpp pictures/formats/jpeg.cpp pictures/formats/png.cpp
    pictures/formats/pnm.cpp pictures/formats/raster.cpp pictures/formats/recognise.cpp pictures/formats/tga.cpp
    pictures/formats/tiff.cpp pictures/formats/webp.cpp pictures/formats/stb.cpp pictures/fast_scaler.cpp
    pictures/scaling.cpp pictures/crops.cpp pictures/picture_remarks.cpp arrays/stored_array.cpp
    arrays/stored_examples.cpp arrays/token_files.cpp on_demand/pass_results.cpp on_demand/passes.cpp
    files/part_names.cpp pictures/label_tables.cpp arrays/token_layouts.cpp preparation/offsets.cpp
    partitions/partition_file.cpp splits/file_split.cpp pictures/picture_set.cpp pictures/picture_table.cpp
    leaf/last_labels.cpp
  LINKS gossamer_core gossamer_dataset_descriptions
  PACKAGES PkgConfig::ZLIB nlohmann_json::nlohmann_json PkgConfig::HWY)
target_link_libraries(gossamer_datasets PRIVATE PkgConfig::JPEG PkgConfig::PNG PkgConfig::TIFF PkgConfig::WEBP)
if(TARGET PkgConfig::STB)
  target_link_libraries(gossamer_datasets PUBLIC PkgConfig::STB)
  target_compile_definitions(gossamer_datasets PRIVATE GOSSAMER_HAVE_STB)
endif()
