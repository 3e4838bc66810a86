foreach(name data_changes data_description data_kind held_out merged_classes preparation sites_data table_folder table_header table_reading)
  target_sources(gossamer_datasets PRIVATE ${PROJECT_SOURCE_DIR}/client/datasets/${name}.cpp)
endforeach()
