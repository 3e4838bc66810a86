#include <cstddef>
#include <cstdint>
#include <span>

#include "core/error.h"
#include "datasets/arrays/npy.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto bytes = std::as_bytes(std::span(data, size));
  try {  // as the head of a longer file
    constexpr std::uint64_t kMore = 1 << 20;
    if (gossamer::parse_npy_head("input", bytes, size + kMore).offset > size) __builtin_trap();
  } catch (const gossamer::FileError&) {
  }
  try {
    const gossamer::NumberedNames owners = gossamer::npy_names("input", bytes);
    if (owners.names.empty() || owners.names.size() > owners.numbers.size()) __builtin_trap();
  } catch (const gossamer::FileError&) {
  }
  try {
    const gossamer::NpyArray array = gossamer::parse_npy("input", bytes);
    std::int64_t values = 1;
    for (std::int64_t extent : array.shape) values *= extent;
    if (size % 2 == 0) {
      gossamer::npy_ranges(array, bytes.subspan(array.offset));
      const std::size_t read = gossamer::npy_floats("input", array, bytes).size();
      if (read != static_cast<std::size_t>(values)) __builtin_trap();
    } else {
      const std::size_t read = gossamer::npy_labels("input", array, bytes).size();
      if (read != static_cast<std::size_t>(array.shape[0])) __builtin_trap();
    }
  } catch (const gossamer::FileError&) {  // refused, as most inputs should be
  }
  return 0;
}
