# What follows from the settings alone. Needs neither libtorch nor CUDA.
gossamer_library(gossamer_gpu_descriptions SOURCES choice.cpp cuda/plan.cpp LINKS gossamer_core gossamer_compression)

if(GOSSAMER_HAVE_CUDA)
  # The bits of the processor: nothing fused, everything rounded as IEEE 754 says. C++20 is the newest that nvcc 12 has.
  add_library(gossamer_cuda_kernels OBJECT cuda/formula_kernels.cu cuda/kernels.cu)
  target_include_directories(gossamer_cuda_kernels PRIVATE ${PROJECT_SOURCE_DIR})
  # Relaxed: constexpr functions are the GPU's, too.
  target_compile_options(gossamer_cuda_kernels PRIVATE --expt-relaxed-constexpr
    --fmad=false --ftz=false --prec-div=true --prec-sqrt=true -Xcompiler=-Wall,-Wextra -Wno-deprecated-gpu-targets)
  set_target_properties(gossamer_cuda_kernels PROPERTIES CUDA_STANDARD 20)
  gossamer_library(gossamer_cuda
    SOURCES cuda/bench.cpp cuda/device.cpp cuda/device_method.cpp cuda/encoder.cpp $<TARGET_OBJECTS:gossamer_cuda_kernels>
    LINKS gossamer_gpu_descriptions PACKAGES CUDA::cudart_static)
  set_target_properties(gossamer_cuda PROPERTIES LINKER_LANGUAGE CXX)
endif()

if(GOSSAMER_WITH_TORCH)
  gossamer_library(gossamer_gpu
    SOURCES
      kernels.cpp libtorch/autocast.cpp libtorch/device.cpp libtorch/download.cpp libtorch/formula_runner.cpp
      libtorch/gpu_model.cpp libtorch/padded_layout.cpp libtorch/torch_gpu.cpp libtorch/turn.cpp
    LINKS gossamer_gpu_descriptions)
  # Alone, since it depends on CUDA. Tests link their own build of it.
  set_source_files_properties(kernels.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  if(GOSSAMER_HAVE_CUDA)
    target_link_libraries(gossamer_gpu PRIVATE gossamer_cuda)
    set_source_files_properties(kernels.cpp PROPERTIES COMPILE_DEFINITIONS GOSSAMER_HAVE_CUDA)
  endif()
endif()
