cmake_minimum_required(VERSION 4.4)
project(c_client LANGUAGES C)

# An installed Gossamer; CMAKE_PREFIX_PATH names one outside of /usr.
if(NOT TARGET Gossamer::c)
  find_package(GossamerC REQUIRED)
endif()

add_executable(c_client main.c softmax.c table.c)
set_target_properties(c_client PROPERTIES C_STANDARD 23 C_EXTENSIONS OFF)
target_link_libraries(c_client PRIVATE Gossamer::c m)
