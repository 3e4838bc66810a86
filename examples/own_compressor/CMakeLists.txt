cmake_minimum_required(VERSION 4.4)
project(own_compressor LANGUAGES C CXX)

# An installed Gossamer (CMAKE_PREFIX_PATH names one outside of /usr), or else its sources.
set(GOSSAMER_GIT ${CMAKE_CURRENT_SOURCE_DIR}/../.. CACHE STRING "Where git finds Gossamer")
set(GOSSAMER_TAG HEAD CACHE STRING "Which commit of it")
include(FetchContent)
FetchContent_Declare(Gossamer GIT_REPOSITORY ${GOSSAMER_GIT} GIT_TAG ${GOSSAMER_TAG} FIND_PACKAGE_ARGS)
FetchContent_MakeAvailable(Gossamer)

add_executable(own_compressor main.cpp powers_of_two.cpp)
target_link_libraries(own_compressor PRIVATE Gossamer::gossamer)
