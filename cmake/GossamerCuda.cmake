# CUDA: nvcc compiles the kernels, wherever it is found; a GPU and its driver are only looked for at run time. CMake
# downloads nothing: scripts/nvcc.sh does.
set(GOSSAMER_HAVE_CUDA OFF)
if(GOSSAMER_CUDA STREQUAL "OFF" OR (GOSSAMER_CUDA STREQUAL "AUTO" AND GOSSAMER_SANITIZE))
  return()
endif()

if(NOT CMAKE_CUDA_COMPILER)  # an earlier search may have failed
  unset(CMAKE_CUDA_COMPILER CACHE)
endif()
include(GossamerNvcc)
include(CheckLanguage)
check_language(CUDA)
# Before the language is enabled: that ends the configuration if nvcc does not know an architecture.
set(nvcc_release 0)
if(CMAKE_CUDA_COMPILER)
  execute_process(COMMAND ${CMAKE_CUDA_COMPILER} --version OUTPUT_VARIABLE nvcc_version ERROR_QUIET)
  if(nvcc_version MATCHES "release ([0-9]+)")
    set(nvcc_release ${CMAKE_MATCH_1})
  endif()
  if(nvcc_release LESS 12)
    message(STATUS "${CMAKE_CUDA_COMPILER} is older than CUDA 12: there will be no kernels")
  endif()
endif()
if(nvcc_release GREATER_EQUAL 12)
  # Turing, Ampere and Hopper, each also as code that the driver compiles for what came after it.
  set(architectures 75 80 90)
  if(DEFINED ENV{CUDAARCHS})
    set(architectures $ENV{CUDAARCHS})
  elseif(nvcc_release EQUAL 12)  # the last with Volta
    list(PREPEND architectures 70)
  endif()
  set(CMAKE_CUDA_ARCHITECTURES ${architectures} CACHE STRING "Compute capabilities that the CUDA kernels are compiled for")
  if(CCACHE AND NOT CMAKE_CUDA_COMPILER_LAUNCHER)
    set(CMAKE_CUDA_COMPILER_LAUNCHER ${CMAKE_CXX_COMPILER_LAUNCHER})
  endif()
  enable_language(CUDA)
  list(FILTER CMAKE_CUDA_IMPLICIT_LINK_DIRECTORIES EXCLUDE REGEX /gcc/)  # or the linker takes that older C++ library
  # This nvcc's own runtime, since the search below prefers the system's.
  find_library(CUDA_CUDART cudart HINTS ${CMAKE_CUDA_COMPILER_TOOLKIT_ROOT} PATH_SUFFIXES lib64 NO_DEFAULT_PATH)
  find_package(CUDAToolkit QUIET)
  if(CUDAToolkit_FOUND)
    set(GOSSAMER_HAVE_CUDA ON)
  endif()
endif()
if(GOSSAMER_CUDA STREQUAL "ON" AND NOT GOSSAMER_HAVE_CUDA)
  message(FATAL_ERROR " nvcc of CUDA 12 or newer, and a host compiler that it takes, were not found. "
                      "Put nvcc on PATH or set CUDACXX to it")
endif()
