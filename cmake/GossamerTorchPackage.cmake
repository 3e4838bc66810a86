# The libtorch in PyTorch's Python package, without the package's CMake files: with CUDA they require all libraries of
# its toolkit, which the package has in files of its own.
set(TORCH_INCLUDE_DIRS ${GOSSAMER_TORCH_PACKAGE}/include ${GOSSAMER_TORCH_PACKAGE}/include/torch/csrc/api/include)
set(TORCH_LIBRARIES "")
set(TORCH_CXX_FLAGS "")
foreach(part torch torch_cpu c10 torch_cuda c10_cuda)
  set(file ${GOSSAMER_TORCH_PACKAGE}/lib/lib${part}.so)
  if(EXISTS ${file})
    add_library(${part} SHARED IMPORTED)
    set_target_properties(${part} PROPERTIES IMPORTED_LOCATION ${file})
    list(APPEND TORCH_LIBRARIES ${part})
  elseif(NOT part MATCHES "cuda")
    message(FATAL_ERROR " GOSSAMER_TORCH_PACKAGE = ${GOSSAMER_TORCH_PACKAGE}: ${file} does not exist. "
                        "Expected the folder that python3 -c 'import torch; print(torch.__path__[0])' prints")
  endif()
endforeach()
set(config ${GOSSAMER_TORCH_PACKAGE}/share/cmake/Torch/TorchConfig.cmake)
if(EXISTS ${config})
  file(STRINGS ${config} has_old_abi REGEX "_GLIBCXX_USE_CXX11_ABI=0")
  if(has_old_abi)
    message(FATAL_ERROR " The libtorch in ${GOSSAMER_TORCH_PACKAGE} has the ABI from before C++11, unlike the other "
                        "libraries. Take PyTorch 2.7 or newer")
  endif()
endif()
# libtorch_cuda registers itself when it is loaded, and nothing calls it by name. It finds CUDA's libraries by its own
# search path, which the linker does not know.
list(PREPEND TORCH_LIBRARIES -Wl,--no-as-needed -Wl,--allow-shlib-undefined)
