// Batcher's merge exchange (Knuth, The art of computer programming 3, algorithm 5.2.2M): which values are
// compared does not depend on the values, so that whole rows are compared at once.
#include "server/aggregators/sorted_values.h"

#include <algorithm>
#include <bit>

#include "core/simd.h"

namespace gossamer {
namespace {

constexpr std::size_t kRowFloats = 512;  // floats per row, so that 100 rows fit the L2 cache

// Sorts each column of `room`, a row-major matrix with `rows` rows of kRowFloats floats.
GOSSAMER_MULTIVERSION
void sort_rows(float* room, std::size_t rows) {
  if (rows < 2) return;
  const std::size_t top = std::bit_ceil(rows) / 2;
  for (std::size_t p = top; p > 0; p /= 2) {
    std::size_t wanted = 0, distance = p;
    for (std::size_t q = top;; q /= 2) {
      for (std::size_t i = 0; i + distance < rows; ++i) {
        if ((i & p) != wanted) continue;
        float* __restrict const low = room + i * kRowFloats;
        float* __restrict const high = room + (i + distance) * kRowFloats;
        for (std::size_t k = 0; k < kRowFloats; ++k) {
          const float a = low[k], b = high[k];
          low[k] = b < a ? b : a;
          high[k] = b < a ? a : b;
        }
      }
      if (q == p) break;
      distance = q - p;
      wanted = p;
    }
  }
}

}  // namespace

void for_sorted_values(RoundUpdates updates,
                       const std::function<void(std::size_t begin, SortedRows rows)>& use) {
  FloatBuffer room(updates.size() * kRowFloats, 0.0F);
  std::vector<std::span<const float>> rows(updates.size());
  const std::size_t size = updates.front().size();
  for (std::size_t begin = 0; begin < size; begin += kRowFloats) {
    const std::size_t width = std::min(kRowFloats, size - begin);
    for (std::size_t k = 0; k < updates.size(); ++k) {
      const std::span<float> row = std::span(room).subspan(k * kRowFloats, width);
      std::ranges::copy(updates[k].subspan(begin, width), row.begin());
      rows[k] = row;
    }
    sort_rows(room.data(), updates.size());
    use(begin, rows);
  }
}

void median_of_each_float(RoundUpdates updates, std::span<float> result) {
  for_sorted_values(updates, [&](std::size_t begin, SortedRows rows) {
    const std::span<const float> below = rows[(rows.size() - 1) / 2], above = rows[rows.size() / 2];
    for (std::size_t i = 0; i < below.size(); ++i) result[begin + i] = 0.5F * below[i] + 0.5F * above[i];
  });
}

}  // namespace gossamer
