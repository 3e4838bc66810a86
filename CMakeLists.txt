cmake_minimum_required(VERSION 4.4)
if(GOSSAMER_WHEEL)
  include(cmake/GossamerWheel.cmake)
endif()
project(gossamer VERSION 0.5.0 LANGUAGES C CXX
        DESCRIPTION "Federated and distributed deep-learning training")

list(APPEND CMAKE_MODULE_PATH ${CMAKE_CURRENT_SOURCE_DIR}/cmake)
include(GossamerOptions)       # switches, language level, warnings, sanitizers
include(GossamerConda)         # where packages are searched
include(GossamerDependencies)  # every package, or one line that says how to install it
include(GossamerTargets)       # gossamer_library(): layering, and compiling in groups
include(GossamerRuntime)       # the compiler's C++ library, for an installation

# The order is the dependency direction; gossamer_library() refuses a link line that points the other way.
add_subdirectory(core)
add_subdirectory(compression)
add_subdirectory(gpu)
add_subdirectory(privacy)
add_subdirectory(comms)
add_subdirectory(datasets)
add_subdirectory(models)
add_subdirectory(client)
add_subdirectory(server)
add_subdirectory(peers)
add_subdirectory(simulation)
add_subdirectory(pipeline)
add_subdirectory(engine)
add_subdirectory(cli)
if(GOSSAMER_WHEEL)
  gossamer_install_in_wheel()
endif()
if(GOSSAMER_BUILD_TESTS)
  enable_testing()
  include(GossamerTests)
  add_subdirectory(tests)
endif()
