# libtorch: the distribution's (1.13 on Debian 12), what scripts/install_deps.sh installed where the distribution
# has none, any newer one that Torch_DIR or CMAKE_PREFIX_PATH names, or the one in a Python package.
# Imported as gossamer_torch with system headers, so that warnings as errors stop at our own code.
if(NOT GOSSAMER_TORCH_PACKAGE)
  set(hints "")
  foreach(folder IN ITEMS ${Torch_DIR} $ENV{Torch_DIR})
    if(folder)
      list(APPEND hints ${folder}/../../..)
    endif()
  endforeach()
  find_path(named_torch share/cmake/Torch/TorchConfig.cmake PATHS ${hints} NO_DEFAULT_PATH NO_CACHE)
  if(NOT hints)
    find_path(named_torch share/cmake/Torch/TorchConfig.cmake PATH_SUFFIXES ../.. NO_CMAKE_SYSTEM_PATH NO_CACHE)
  endif()
  # Its own CMake files would need CUDA's whole toolkit, or parts that conda-forge leaves out.
  if(EXISTS ${named_torch}/lib/libtorch_cuda.so OR EXISTS ${named_torch}/conda-meta)
    file(REAL_PATH ${named_torch} GOSSAMER_TORCH_PACKAGE)
    set(Torch_DIR ${GOSSAMER_TORCH_PACKAGE}/share/cmake/Torch CACHE PATH "libtorch's CMake files" FORCE)
  elseif(EXISTS ${named_torch}/share/cmake/Caffe2)  # or it would take the distribution's libraries
    set(Caffe2_DIR ${named_torch}/share/cmake/Caffe2)
  elseif(NOT named_torch AND EXISTS ${PROJECT_SOURCE_DIR}/.pytorch/torch)
    file(REAL_PATH ${PROJECT_SOURCE_DIR}/.pytorch/torch GOSSAMER_TORCH_PACKAGE)
  endif()
endif()
if(GOSSAMER_TORCH_PACKAGE)
  include(GossamerTorchPackage)
else()
  find_package(Torch QUIET HINTS ${PROJECT_SOURCE_DIR}/.libtorch)
  if(NOT Torch_FOUND)
    gossamer_missing("libtorch" "libtorch-dev libopenblas0-pthread")
  endif()
endif()
add_library(gossamer_torch INTERFACE)
target_include_directories(gossamer_torch SYSTEM INTERFACE ${TORCH_INCLUDE_DIRS})
# The standard library first: PyTorch's own builds of libtorch export parts of another release of it, with
# which std::filesystem crashes.
target_link_libraries(gossamer_torch INTERFACE stdc++ ${TORCH_LIBRARIES})
separate_arguments(GOSSAMER_TORCH_FLAGS UNIX_COMMAND "${TORCH_CXX_FLAGS}")
target_compile_options(gossamer_torch INTERFACE ${GOSSAMER_TORCH_FLAGS})

# Debian's libtorch calls libblas.so.3, whichever library the alternatives system put there.
get_filename_component(GOSSAMER_BLAS /usr/lib/${CMAKE_LIBRARY_ARCHITECTURE}/libblas.so.3 REALPATH)
get_target_property(GOSSAMER_TORCH_LOCATION torch_cpu LOCATION)
if(GOSSAMER_TORCH_LOCATION MATCHES "^/usr/lib" AND GOSSAMER_BLAS MATCHES "/blas/libblas")
  message(WARNING " libtorch uses the reference BLAS (${GOSSAMER_BLAS}), which trains 3 to 4 times slower. "
                  "Install OpenBLAS with: apt-get install libopenblas0-pthread")
endif()
