include(CMakeDependentOption)

foreach(part MPI ZMQ)
  set(GOSSAMER_WITH_${part} AUTO CACHE STRING "Build the ${part} transport: ON, OFF or AUTO (if found)")
  set_property(CACHE GOSSAMER_WITH_${part} PROPERTY STRINGS ON OFF AUTO)
endforeach()
set(GOSSAMER_WITH_GLOO AUTO CACHE STRING "Compare with Gloo in `gossamer bench allreduce`: ON, OFF or AUTO (if found)")
set_property(CACHE GOSSAMER_WITH_GLOO PROPERTY STRINGS ON OFF AUTO)
set(GOSSAMER_WITH_ONNX AUTO CACHE STRING "Write ONNX files in `gossamer export`: ON, OFF or AUTO (if found)")
set_property(CACHE GOSSAMER_WITH_ONNX PROPERTY STRINGS ON OFF AUTO)
set(GOSSAMER_CUDA AUTO CACHE STRING "Build the CUDA kernels: ON, OFF or AUTO (if nvcc is found, and no sanitizer is on)")
set_property(CACHE GOSSAMER_CUDA PROPERTY STRINGS ON OFF AUTO)
option(GOSSAMER_WITH_TORCH "Build what needs libtorch: models, trainers, the program" ON)
set(GOSSAMER_TORCH_PACKAGE "" CACHE PATH "Folder of PyTorch's Python package, whose libtorch is to be used")
# Whoever builds Gossamer as a part of another project has no use for these.
option(GOSSAMER_WITH_BENCHMARKS "Build `gossamer bench`" ${PROJECT_IS_TOP_LEVEL})
option(GOSSAMER_BUILD_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
if(PROJECT_IS_TOP_LEVEL)
  set(once OFF)
else()
  set(once ON)
endif()
option(GOSSAMER_BUILD_ONCE "Compile in the least time altogether, at the cost of builds after a change" ${once})
option(GOSSAMER_WARNINGS "Let the compiler warn, which takes an eighth longer" ${PROJECT_IS_TOP_LEVEL})
option(GOSSAMER_WHEEL "Build for the Python package, without the readers of data sets (set by pyproject.toml)" OFF)
option(GOSSAMER_BUILD_FUZZERS "Build the fuzz targets (clang only)" OFF)
set(GOSSAMER_SANITIZE "" CACHE STRING "Sanitizers, as -fsanitize takes them: address,undefined or thread")

set(oldest_GNU 16)
set(oldest_Clang 22)
if(CMAKE_CROSSCOMPILING)
  set(oldest_GNU 15)  # the newest cross compiler that the preset arm64 has been tested with
endif()
if(NOT CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL "${oldest_${CMAKE_CXX_COMPILER_ID}}")
  message(FATAL_ERROR " Gossamer needs GCC 16, and ${CMAKE_CXX_COMPILER} has version ${CMAKE_CXX_COMPILER_VERSION}. "
                      "Get it as docs/install.md shows, and remove ${CMAKE_BINARY_DIR}")
endif()
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan would preprocess each file once more
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

# ccache has to be told that a precompiled header may be cached by its contents, and not to preprocess a file twice.
find_program(CCACHE ccache)
set(base ${PROJECT_SOURCE_DIR})
if(NOT PROJECT_IS_TOP_LEVEL)
  set(base ${CMAKE_BINARY_DIR})  # where FetchContent puts sources and build
endif()
if(CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # Unless ccache knows that `c++` is GCC, it compiles the precompiled headers again in each clone, and so all else.
  set(compiler auto)
  if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    set(compiler gcc)
  endif()
  set(CMAKE_CXX_COMPILER_LAUNCHER
      ${CMAKE_COMMAND} -E env CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime
      CCACHE_INODECACHE=1 CCACHE_DEPEND=1 CCACHE_BASEDIR=${base} CCACHE_COMPILERTYPE=${compiler} ${CCACHE})
endif()

# What all of our own code is compiled with.
add_library(gossamer_flags INTERFACE)
target_include_directories(gossamer_flags INTERFACE ${PROJECT_SOURCE_DIR})
# Debug information names files as seen from the root, so that ccache knows an object in every clone.
target_compile_options(gossamer_flags INTERFACE -ffile-prefix-map=${PROJECT_SOURCE_DIR}=.)
if(GOSSAMER_WARNINGS)
  target_compile_options(gossamer_flags INTERFACE -Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor)
else()
  target_compile_options(gossamer_flags INTERFACE -w)
endif()
# a * b + c rounds twice everywhere: which processors fuse it depends on the machine (core/simd.h), and so would models.
target_compile_options(gossamer_flags INTERFACE -ffp-contract=off)
# Roots that need not set errno can be vectorised.
target_compile_options(gossamer_flags INTERFACE -fno-math-errno)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # These five depend on what the optimiser inlines: they differ from release to release and take the standard
  # library's own code for a fault of ours (GCC bugs 105329, 105651, 105593).
  target_compile_options(gossamer_flags INTERFACE -fpch-preprocess -Wno-maybe-uninitialized -Wno-array-bounds
                                                  -Wno-stringop-overflow -Wno-restrict -Wno-alloc-size-larger-than)
  # It suspects any reference that is looked up by a temporary key.
  target_compile_options(gossamer_flags INTERFACE -Wno-dangling-reference)
  # The program is a library (cli/CMakeLists.txt) whose functions nobody else replaces: calls may be inlined.
  target_compile_options(gossamer_flags INTERFACE -fno-semantic-interposition)
  # The compiler collects its garbage from 1 GiB on, instead of 128 MiB.
  target_compile_options(gossamer_flags INTERFACE --param=ggc-min-heapsize=1048576)
endif()

# Most of GCC's time at -O3 goes into inlining strings and containers. So a release build has -O3 only for kernels
# (core/simd.h and Highway), -O2 for other libraries, and -O1 for those that only set runs up. Loops are vectorised in all.
set(GOSSAMER_OPTIMISE "")
set(GOSSAMER_OPTIMISE_SETUP "")
set(GOSSAMER_OPTIMISE_KERNELS "")
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_BUILD_TYPE STREQUAL "Release")
  set(loops -ftree-vectorize -fvect-cost-model=dynamic -ftree-loop-distribute-patterns -fstrict-aliasing)
  set(GOSSAMER_OPTIMISE -O2 -funswitch-loops ${loops})
  set(GOSSAMER_OPTIMISE_SETUP -O1 ${loops})
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    # As from -O2 on, or the precompiled header does not fit.
    list(APPEND GOSSAMER_OPTIMISE_SETUP -munroll-only-small-loops -mvzeroupper)
  endif()
  set(GOSSAMER_OPTIMISE_KERNELS -O3)
endif()
if(GOSSAMER_SANITIZE)
  target_compile_options(gossamer_flags INTERFACE -fsanitize=${GOSSAMER_SANITIZE} -fno-omit-frame-pointer
                                                  -fno-sanitize-recover=all)
  target_link_options(gossamer_flags INTERFACE -fsanitize=${GOSSAMER_SANITIZE})
  target_compile_definitions(gossamer_flags INTERFACE GOSSAMER_SANITIZED)
endif()

# The kinds of processors that files with Highway's kernels are compiled for, and options for these files.
set(GOSSAMER_HWY_TARGETS "")
set(GOSSAMER_HWY_OPTIONS "")
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  # Every such processor of the last fifteen years; one lane at a time the kernels have no use for.
  # Those with SSE4 and without AVX2 take the code for SSSE3.
  set(GOSSAMER_HWY_TARGETS HWY_BASELINE_TARGETS=HWY_SSSE3)
  if(GOSSAMER_SANITIZE)  # the shortest vectors and the longest
    list(APPEND GOSSAMER_HWY_TARGETS "HWY_DISABLED_TARGETS=(HWY_SSE4|HWY_AVX2)")
  else()
    list(APPEND GOSSAMER_HWY_TARGETS HWY_DISABLED_TARGETS=HWY_SSE4)
  endif()
elseif(CMAKE_SYSTEM_PROCESSOR MATCHES "aarch64|arm64")
  # The kernels have arrays of vectors, whose length SVE does not know before it runs.
  set(GOSSAMER_HWY_TARGETS "HWY_DISABLED_TARGETS=(HWY_SVE|HWY_SVE2|HWY_SVE_256|HWY_SVE2_128)")
  # Highway compiles its functions so. GCC inlines them only in code with the same option, which constructors that it
  # writes itself do not have otherwise. No kernel uses these instructions.
  set(GOSSAMER_HWY_OPTIONS -march=armv8-a+crypto)
endif()
list(APPEND GOSSAMER_HWY_OPTIONS ${GOSSAMER_OPTIMISE_KERNELS})
