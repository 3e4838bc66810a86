target_sources(gossamer_core PRIVATE ${PROJECT_SOURCE_DIR}/core/event_file.cpp)
