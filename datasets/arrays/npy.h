#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "datasets/files/numbered_names.h"
#include "datasets/preparation/offsets.h"

namespace gossamer {

enum class NpyType {
  boolean,
  uint8,
  int8,
  uint16,
  int16,
  uint32,
  int32,
  uint64,
  int64,
  float32,
  float64,
  float16
};
bool has_floats(NpyType type);
std::size_t npy_value_bytes(NpyType type);

// An array file of NumPy (format versions 1 to 3), little-endian.
struct NpyArray {
  NpyType type = NpyType::uint8;
  std::vector<std::int64_t> shape;  // 1 to 5 extents of at least 1
  bool fortran_order = false;       // the first index varies fastest
  std::size_t offset = 0;           // of the first value; the values reach to the end
  std::vector<double> subtracted{};  // from each column of at most two dimensions, as floats are made
  std::size_t letters = 0;           // per value, if these are texts; `type` is then that of a letter
};

// Reads the header and checks it against the bytes that are there, to the last one. `file` is for messages,
// here and below. All throw FileError.
NpyArray parse_npy(std::string_view file, std::span<const std::byte> bytes, bool may_be_texts = false);
// The same from the first kMostNpyHeadBytes of a file of `size` bytes.
inline constexpr std::size_t kMostNpyHeadBytes = 12 + 65'536;
NpyArray parse_npy_head(std::string_view file, std::span<const std::byte> head, std::uint64_t size, bool may_be_texts = false);
// For each dimension, how many values lie between neighbours along it.
std::vector<std::int64_t> npy_strides(const NpyArray& array);
// The values as they lie in the file, all finite, or some missing (NaN) if they may be.
std::vector<float> npy_floats(std::string_view file, const NpyArray& array, std::span<const std::byte> bytes,
                              bool may_miss = false);
// The same for a part of the file, which begins with value number `first`.
void npy_to_floats(std::string_view file, const NpyArray& array, std::uint64_t first,
                   std::span<const std::byte> part, bool may_miss, std::span<float> values);
// The range of each column within the first values, `part`. Empty if floats hold the type exactly, or the array has over two dimensions.
std::vector<NumberRange> npy_ranges(const NpyArray& array, std::span<const std::byte> part);
// Class indices: one for each example, in an array of one dimension or one column, or one-hot in rows.
std::vector<std::int32_t> npy_labels(std::string_view file, const NpyArray& array,
                                     std::span<const std::byte> bytes);

// Numbers in place of classes, one for each example, as the bits of floats.
std::vector<std::int32_t> npy_numbers(std::string_view file, const NpyArray& array,
                                      std::span<const std::byte> bytes);

// One name for each example, such as its owner's: a text or a whole number. They are in the file's order.
NumberedNames npy_names(std::string_view file, std::span<const std::byte> bytes);

// Such files: of float32 values in this shape (in C order, as many as it has), and of int32 labels.
std::string npy_text(std::span<const float> values, const std::vector<std::int64_t>& shape);
std::string npy_text(std::span<const std::int32_t> labels);
std::string npy_text(std::span<const std::int32_t> labels, const std::vector<std::int64_t>& shape);

}  // namespace gossamer
