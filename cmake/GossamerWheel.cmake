# The build that pyproject.toml starts: libgossamer.so alone, inside the Python package. Included before project(), since
# pip's user may lack the compiler too.

# Each attempt costs that user a new clone and build environment, so an error names all packages at once.
file(STRINGS ${CMAKE_CURRENT_LIST_DIR}/../scripts/install_deps.sh GOSSAMER_WHEEL_PACKAGES REGEX "^wheel_packages=")
string(REGEX REPLACE ".*\\((.*)\\)" "\\1" GOSSAMER_WHEEL_PACKAGES "${GOSSAMER_WHEEL_PACKAGES}")

get_filename_component(GOSSAMER_NAMED_COMPILER "$ENV{CXX}" PROGRAM PROGRAM_ARGS GOSSAMER_COMPILER_ARGUMENTS)
find_program(GOSSAMER_COMPILER NAMES ${CMAKE_CXX_COMPILER} ${GOSSAMER_NAMED_COMPILER} c++ g++ clang++ NO_CACHE)
if(NOT GOSSAMER_COMPILER)
  message(FATAL_ERROR " A C++ compiler was not found. Install GCC 16 (docs/install.md), and: "
                      "apt-get install ${GOSSAMER_WHEEL_PACKAGES}")
endif()

# pip starts Ninja, which counts only the cores.
execute_process(COMMAND bash ${CMAKE_CURRENT_LIST_DIR}/../scripts/jobs.sh OUTPUT_VARIABLE GOSSAMER_JOBS
                OUTPUT_STRIP_TRAILING_WHITESPACE)
if(GOSSAMER_JOBS)
  set_property(GLOBAL APPEND PROPERTY JOB_POOLS compilers=${GOSSAMER_JOBS})
  set(CMAKE_JOB_POOL_COMPILE compilers)
endif()

function(gossamer_install_in_wheel)
  # A wheel cannot hold symbolic links: one file, without a version in its name.
  set_property(TARGET gossamer_c PROPERTY VERSION)
  set_property(TARGET gossamer_c PROPERTY SOVERSION)
  # Python may have loaded an older C++ library. spdlog is compiled in, so that only one of the two sees our objects.
  target_link_options(gossamer_c PRIVATE -static-libstdc++ -Wl,--as-needed)
  # Its conversions of 16-bit floats would need GCC 13's libgcc_s. Not -static-libgcc: a process must have one unwinder.
  target_link_libraries(gossamer_core INTERFACE -l:libstdc++.a -lgcc)
  set_property(TARGET spdlog::spdlog PROPERTY INTERFACE_COMPILE_DEFINITIONS SPDLOG_FMT_EXTERNAL FMT_HEADER_ONLY)
  if(GOSSAMER_CONDA AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    target_sources(gossamer_c PRIVATE engine/c/highway_targets.cpp)
  endif()
  install(TARGETS gossamer_c LIBRARY DESTINATION gossamer COMPONENT wheel)
endfunction()
