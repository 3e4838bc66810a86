// What nvcc adds to C++, for kernels on fibres, as of compute capability 8.0. Include it before the kernels,
// whose launches must have become calls of launch_on_fibres().
#pragma once

#include <algorithm>
#include <array>
#include <span>
#include <typeinfo>

#include "tests/gpu/stand_ins/fibres.h"

namespace gossamer::fibres {

template <class Body>
struct Kernel {
  static inline const char* const kName = record().compiled.insert(typeid(Body).name()).first->c_str();
};

template <class Body>
void launch_on_fibres(unsigned blocks, unsigned threads, std::size_t, cudaStream_t stream, Body body) {
  enqueue(Kernel<Body>::kName, blocks, threads, stream, body);
}

// Returns pick(the values of all lanes, this lane).
template <class T, class Pick>
T among_lanes(T own, Pick pick) {
  static std::array<T, kLanes> values;  // one warp runs at a time
  const unsigned lane = thread_index.x % kLanes;
  values[lane] = own;
  wait_for_warp();
  const T picked = pick(values, lane);
  wait_for_warp();
  return picked;
}

}  // namespace gossamer::fibres

// NOLINTBEGIN(readability-identifier-naming,bugprone-reserved-identifier): CUDA's names
#define __CUDA_ARCH__ 800
#define __device__
#define __global__
#define __launch_bounds__(...)
#define __shared__ static
#define threadIdx gossamer::fibres::thread_index
#define blockIdx gossamer::fibres::block_index
#define __syncthreads() gossamer::fibres::wait_for_block(__LINE__)
#define __syncwarp() gossamer::fibres::wait_for_warp()
#define __ffsll __builtin_ffsll
#define __popc __builtin_popcount

struct alignas(16) float4 {
  float x, y, z, w;
};
inline float4 make_float4(float x, float y, float z, float w) { return {x, y, z, w}; }

inline unsigned max(unsigned a, unsigned b) { return std::max(a, b); }
inline void atomicExch(unsigned* word, unsigned value) { *word = value; }
inline void atomicAdd(unsigned* word, unsigned value) { *word += value; }
inline void atomicMax(unsigned* word, unsigned value) { *word = max(*word, value); }
inline void atomicOr(unsigned* word, unsigned value) { *word |= value; }

template <class T>
T __shfl_sync(unsigned, T own, unsigned from) {
  return gossamer::fibres::among_lanes(own, [=](const auto& all, unsigned) { return all[from]; });
}

template <class T>
T __shfl_up_sync(unsigned, T own, unsigned distance) {
  return gossamer::fibres::among_lanes(
      own, [=](const auto& all, unsigned lane) { return all[lane < distance ? lane : lane - distance]; });
}

template <class T>
T __reduce_max_sync(unsigned, T own) {
  return gossamer::fibres::among_lanes(own, [](const auto& all, unsigned) { return std::ranges::max(all); });
}
// NOLINTEND(readability-identifier-naming,bugprone-reserved-identifier)
