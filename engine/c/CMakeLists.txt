# libgossamer.so and gossamer.h. The library has the version of the header.
file(STRINGS gossamer.h interface_version REGEX "^#define GOSSAMER_INTERFACE_(MAJOR|MINOR) ")
list(TRANSFORM interface_version REPLACE ".* " "")
list(GET interface_version 0 interface_major)
list(JOIN interface_version . interface_version)

# Not SETUP: at -O1, making or freeing a buffer runs an empty loop over its elements.
gossamer_library(gossamer_c SHARED
  SOURCES
    calls.cpp client_role.cpp commands.cpp compressor.cpp gossamer.cpp handle.cpp host_log.cpp results.cpp
    role.cpp tensors.cpp hosting_role.cpp request_queue.cpp server_role.cpp
    loop_clients.cpp loop_work.cpp simulation_role.cpp
    peer.cpp peer_options.cpp
    called_stages.cpp pipeline.cpp loop_update.cpp loop_strategy.cpp update_parts.cpp questions.cpp lots.cpp
  LINKS gossamer_engine)
target_compile_definitions(gossamer_c PRIVATE GOSSAMER_VERSION="${PROJECT_VERSION}")
set_target_properties(gossamer_c PROPERTIES OUTPUT_NAME gossamer EXPORT_NAME c
  VERSION ${interface_version} SOVERSION ${interface_major} LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/gossamer.map)
if(GOSSAMER_WHEEL)
  gossamer_search_path(gossamer_c)
else()
  gossamer_search_path(gossamer_c "$ORIGIN/gossamer")
endif()
# Only the functions of the header are exported, so that nothing clashes with the host's libraries. MPI is not needed.
target_link_options(gossamer_c PRIVATE LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/gossamer.map
                                       LINKER:--as-needed LINKER:--gc-sections)
if(NOT GOSSAMER_SANITIZE)
  target_link_options(gossamer_c PRIVATE LINKER:--no-undefined)
endif()

# As other projects see it: <gossamer.h>, with Gossamer::c or pkg-config. It is installed without libtorch too.
configure_file(gossamer.h include/gossamer.h COPYONLY)
configure_file(gossamer.pc.in gossamer.pc @ONLY)
target_include_directories(gossamer_c INTERFACE $<BUILD_INTERFACE:${CMAKE_CURRENT_BINARY_DIR}/include>)
add_library(Gossamer::c ALIAS gossamer_c)
# The program does not load it, so a build of the program alone lacks it.
install(CODE "execute_process(COMMAND \"${CMAKE_COMMAND}\" --build \"${CMAKE_BINARY_DIR}\" --target gossamer_c
                              COMMAND_ERROR_IS_FATAL ANY)" COMPONENT c)
install(TARGETS gossamer_c EXPORT GossamerCTargets LIBRARY DESTINATION lib COMPONENT c INCLUDES DESTINATION include)
install(FILES gossamer.h DESTINATION include COMPONENT c)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/gossamer.pc DESTINATION lib/pkgconfig COMPONENT c)
install(EXPORT GossamerCTargets FILE GossamerCConfig.cmake NAMESPACE Gossamer:: DESTINATION lib/cmake/GossamerC COMPONENT c)

if(GOSSAMER_BUILD_TESTS)
  # The header is also for programs in older C than the example's.
  file(CONFIGURE OUTPUT header_as_c99.c CONTENT "#include <gossamer.h>\n")
  add_library(gossamer_header_as_c99 OBJECT ${CMAKE_CURRENT_BINARY_DIR}/header_as_c99.c)
  target_link_libraries(gossamer_header_as_c99 PRIVATE gossamer_c)
  target_compile_options(gossamer_header_as_c99 PRIVATE -std=c99 -pedantic-errors)
  add_subdirectory(${PROJECT_SOURCE_DIR}/examples/c_client ${PROJECT_BINARY_DIR}/examples/c_client)
  target_compile_options(c_client PRIVATE -Wall -Wextra -Wpedantic -Wshadow -Wconversion)
  if(GOSSAMER_SANITIZE)
    target_link_options(c_client PRIVATE -fsanitize=${GOSSAMER_SANITIZE})
    set_target_properties(c_client PROPERTIES LINKER_LANGUAGE CXX)  # the library needs the sanitizers' part for C++
  endif()
endif()
