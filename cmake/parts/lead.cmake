# Sources and tests that are not yet in their folders' lists.
target_sources(gossamer_cli PRIVATE ${PROJECT_SOURCE_DIR}/cli/method_notices.cpp ${PROJECT_SOURCE_DIR}/cli/privacy_notices.cpp)
