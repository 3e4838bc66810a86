#include "comms/topologies/routes.h"

#include <algorithm>
#include <cstring>

#include "core/simd.h"

namespace gossamer {
namespace {

// A float from anywhere; compilers make unaligned vector loads of a loop over it.
inline float load(const std::byte* from, std::size_t index) noexcept {
  float value = 0;
  std::memcpy(&value, from + index * sizeof(float), sizeof(value));
  return value;
}

GOSSAMER_MULTIVERSION
void add(float* __restrict values, const std::byte* __restrict in, std::size_t count) noexcept {
  for (std::size_t i = 0; i < count; ++i) values[i] += load(in, i);
}

GOSSAMER_MULTIVERSION
void add_with_held(float* __restrict values, const float* __restrict held, const std::byte* __restrict in,
                   std::size_t count) noexcept {
  for (std::size_t i = 0; i < count; ++i) values[i] = (held[i] + load(in, i)) + values[i];
}

}  // namespace

Routes stripe_routes(Rank self, int world_size, int chunks, Rank first_owner) {
  constexpr int kFloatsOfAllSegments = 1 << 16, kLeastSegment = 256;
  Routes routes{static_cast<std::size_t>(std::max(kLeastSegment, kFloatsOfAllSegments / world_size)), chunks,
                false, std::vector<Stage>(2)};
  const auto chunk_of = [&](Rank owner) { return (owner - first_owner + world_size) % world_size; };
  for (int i = 1; i < world_size; ++i) {
    const Rank right = (self + i) % world_size, left = (self - i + world_size) % world_size;
    if (chunk_of(right) < chunks) routes.stages[0].sends.push_back({right, chunk_of(right)});
    if (chunk_of(left) < chunks) routes.stages[1].receives.push_back({left, chunk_of(left), Combine::copy});
    if (chunk_of(self) >= chunks) continue;
    routes.stages[0].receives.push_back({left, chunk_of(self), Combine::add});
    routes.stages[1].sends.push_back({right, chunk_of(self)});
  }
  return routes;
}

std::size_t chunk_size(std::size_t count, int chunks) noexcept {
  constexpr std::size_t kAlignment = 16;  // a cache line of floats
  const auto parts = static_cast<std::size_t>(chunks);
  return ((count + parts - 1) / parts + kAlignment - 1) / kAlignment * kAlignment;
}

ChunkRange chunk_range(std::size_t count, std::size_t size, int chunk) noexcept {
  const std::size_t begin = std::min(count, size * static_cast<std::size_t>(chunk));
  return {begin, std::min(size, count - begin)};
}

void combine_into(std::span<float> values, std::span<float> held, std::span<const std::byte> in,
                  Combine combine) noexcept {
  if (in.empty()) return;
  switch (combine) {
    case Combine::copy:
      std::memcpy(values.data(), in.data(), in.size());
      break;
    case Combine::add:
      add(values.data(), in.data(), values.size());
      break;
    case Combine::hold:
      std::memcpy(held.data(), in.data(), in.size());
      break;
    case Combine::add_to_held:
      add(held.data(), in.data(), values.size());
      break;
    case Combine::add_with_held:
      add_with_held(values.data(), held.data(), in.data(), values.size());
      break;
  }
}

}  // namespace gossamer
