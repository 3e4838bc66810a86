# Sources and tests that are not yet in their folders' lists.
target_sources(gossamer_cli PRIVATE ${PROJECT_SOURCE_DIR}/cli/method_notices.cpp ${PROJECT_SOURCE_DIR}/cli/privacy_notices.cpp)
target_sources(gossamer_core PRIVATE ${PROJECT_SOURCE_DIR}/core/folder_lock.cpp)
