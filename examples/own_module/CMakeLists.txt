cmake_minimum_required(VERSION 4.4)
project(own_module LANGUAGES C CXX)

# An installed Gossamer (CMAKE_PREFIX_PATH names one outside of /usr), or else its sources.
set(GOSSAMER_GIT ${CMAKE_CURRENT_SOURCE_DIR}/../.. CACHE STRING "Where git finds Gossamer")
set(GOSSAMER_TAG HEAD CACHE STRING "Which commit of it")
include(FetchContent)
FetchContent_Declare(Gossamer GIT_REPOSITORY ${GOSSAMER_GIT} GIT_TAG ${GOSSAMER_TAG} FIND_PACKAGE_ARGS)
FetchContent_MakeAvailable(Gossamer)

add_executable(own_module main.cpp)
target_link_libraries(own_module PRIVATE Gossamer::gossamer)

# The loop before Gossamer, for comparison. It takes only libtorch from that target.
add_executable(plain EXCLUDE_FROM_ALL plain.cpp)
target_link_libraries(plain PRIVATE Gossamer::gossamer)
