cmake_minimum_required(VERSION 4.4)
project(own_method LANGUAGES C CXX)

find_package(Gossamer REQUIRED)  # CMAKE_PREFIX_PATH names an installation outside of /usr
add_executable(own_method main.cpp)
target_link_libraries(own_method PRIVATE Gossamer::gossamer)
