#include "gpu/kernels.h"

#ifdef GOSSAMER_HAVE_CUDA
#include <mutex>
#include <string>

#include "core/error.h"
#include "core/logging.h"
#include "gpu/cuda/encoder.h"
#include "gpu/cuda/formula_kernels.h"
#endif

namespace gossamer {

#ifdef GOSSAMER_HAVE_CUDA

bool has_compression_kernels(const Options& options) { return cuda::has_kernels(options); }

std::unique_ptr<GpuEncoder> make_gpu_encoder(const Options& options, int gpu, std::size_t floats) {
  if (!cuda::has_kernels(options)) return nullptr;
  try {
    cuda::use_device(gpu);
    cuda::try_kernels();
  } catch (const RunError& error) {
    static std::once_flag once;
    std::call_once(once, log_warning,
                   "the compression kernels cannot run on cuda:" + std::to_string(gpu) + " (" + error.what() +
                       "), so the CPU compresses, to the same bits; build them with an nvcc and "
                       "CMAKE_CUDA_ARCHITECTURES that fit this GPU and its driver");
    return nullptr;
  }
  return cuda::make_encoder(options, floats);
}

FormulaKernels formula_kernels() { return cuda::launch_formula; }

#else

bool has_compression_kernels(const Options&) { return false; }
std::unique_ptr<GpuEncoder> make_gpu_encoder(const Options&, int, std::size_t) { return nullptr; }
FormulaKernels formula_kernels() { return nullptr; }

#endif

}  // namespace gossamer
