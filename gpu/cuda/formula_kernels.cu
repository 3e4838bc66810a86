// One kernel per formula of core/formulas/.
#include "gpu/cuda/formula_kernels.h"

#include <cuda_runtime_api.h>

#include <stdexcept>
#include <string>
#include <utility>

namespace gossamer::cuda {
namespace {

constexpr unsigned kThreadsPerBlock = 256;
constexpr unsigned kFloatsPerThread = 4;  // all are loaded first, which keeps the memory busy
constexpr std::size_t kFloatsPerBlock = std::size_t{kThreadsPerBlock} * kFloatsPerThread;

template <std::size_t kCount>
struct Addresses {
  float* of[kCount];
};

template <bool kIsWritten>
__device__ void store(float* to, float value) {
  if constexpr (kIsWritten) *to = value;
}

template <class Kind, std::size_t... kIndex>
__global__ void formula_kernel(Kind formula, Addresses<sizeof...(kIndex)> operands, std::size_t count,
                               std::index_sequence<kIndex...>) {
  const std::size_t first = blockIdx.x * kFloatsPerBlock + threadIdx.x;
  float values[kFloatsPerThread][sizeof...(kIndex)];
  for (std::size_t i = 0; i < kFloatsPerThread; ++i) {
    const std::size_t at = first + i * kThreadsPerBlock;
    ((values[i][kIndex] = at < count ? operands.of[kIndex][at] : 0), ...);
  }
  for (std::size_t i = 0; i < kFloatsPerThread; ++i) {
    const std::size_t at = first + i * kThreadsPerBlock;
    if (at >= count) return;
    formula(values[i][kIndex]...);
    (store<OperandsOf<Kind>::kIsWritten[kIndex]>(operands.of[kIndex] + at, values[i][kIndex]), ...);
  }
}

// Not RunError, and in libtorch's words, so that a private client treats both alike (models/machine_fault.h).
void check_launch(cudaError_t status) {
  if (status != cudaSuccess)
    throw std::runtime_error(std::string("CUDA error: ") + cudaGetErrorString(status));
}

template <class Kind, std::size_t... kIndex>
void launch_kind(const Kind& formula, std::span<float* const> operands, std::size_t count,
                 std::index_sequence<kIndex...> indices) {
  const Addresses<sizeof...(kIndex)> addresses{{operands[kIndex]...}};
  const auto blocks = static_cast<unsigned>((count + kFloatsPerBlock - 1) / kFloatsPerBlock);
  formula_kernel<<<blocks, kThreadsPerBlock, 0, nullptr>>>(formula, addresses, count, indices);
  check_launch(cudaGetLastError());
}

}  // namespace

void launch_formula(int gpu, const Formula& formula, std::span<float* const> operands, std::size_t count) {
  check_launch(cudaSetDevice(gpu));
  const auto launch = [&]<class Kind>(const Kind& kind) {
    launch_kind(kind, operands, count, std::make_index_sequence<OperandsOf<Kind>::kCount>());
  };
  std::visit(launch, formula.kind);
}

}  // namespace gossamer::cuda
