if(GOSSAMER_WITH_TORCH)
  target_sources(gossamer_cli PRIVATE ${PROJECT_SOURCE_DIR}/cli/experiment/directions.cpp)
  target_link_options(gossamer_cli PRIVATE -Wl,--no-undefined)
endif()
