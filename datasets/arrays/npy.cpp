// The format: NumPy enhancement proposal 1.
#include "datasets/arrays/npy.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstring>
#include <format>
#include <numeric>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>

#include "core/checksum.h"
#include "core/system/input_memory.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/files/data_file.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kMostValues = std::uint64_t{1} << 56U;
constexpr std::size_t kMostHeader = 65'536;
constexpr std::size_t kMostExtents = 5;
constexpr std::string_view kMagic{"\x93NUMPY", 6};

struct TypeName {
  std::string_view descr;
  NpyType type;
  std::size_t bytes;
};
constexpr std::array<TypeName, 12> kTypes{{{"|b1", NpyType::boolean, 1},
                                           {"|u1", NpyType::uint8, 1},
                                           {"|i1", NpyType::int8, 1},
                                           {"<u2", NpyType::uint16, 2},
                                           {"<i2", NpyType::int16, 2},
                                           {"<u4", NpyType::uint32, 4},
                                           {"<i4", NpyType::int32, 4},
                                           {"<u8", NpyType::uint64, 8},
                                           {"<i8", NpyType::int64, 8},
                                           {"<f2", NpyType::float16, 2},
                                           {"<f4", NpyType::float32, 4},
                                           {"<f8", NpyType::float64, 8}}};

// Reads the header, a Python dictionary with three known keys.
class HeaderParser {
 public:
  HeaderParser(std::string_view file, std::string_view text, std::size_t offset)
      : file_(file), text_(text), offset_(offset) {}

  void parse(NpyArray& array, bool may_be_texts) {
    bool has_type = false;
    bool has_order = false;
    bool has_shape = false;
    expect('{');
    while (!accept('}')) {
      const std::string_view key = quoted();
      expect(':');
      if (key == "descr") {
        read_type(array, may_be_texts);
        has_type = true;
      } else if (key == "fortran_order") {
        array.fortran_order = flag();
        has_order = true;
      } else if (key == "shape") {
        array.shape = shape();
        has_shape = true;
      } else {
        refuse("an unknown field; expected descr, fortran_order and shape");
      }
      if (!accept(',')) {
        expect('}');
        break;
      }
    }
    if (!has_type || !has_order || !has_shape) refuse("lacks descr, fortran_order or shape");
  }

 private:
  [[noreturn]] void refuse(const std::string& reason) const {
    refuse_file(file_, offset_ + at_, "header: " + reason);
  }

  void skip_spaces() {
    while (at_ < text_.size() && (text_[at_] == ' ' || text_[at_] == '\n')) ++at_;
  }

  bool accept(char c) {
    skip_spaces();
    if (at_ == text_.size() || text_[at_] != c) return false;
    ++at_;
    return true;
  }

  void expect(char c) {
    if (!accept(c)) refuse(std::string("expected '") + c + "'");
  }

  std::string_view quoted() {
    skip_spaces();
    const char quote = at_ < text_.size() ? text_[at_] : ' ';
    const std::size_t end =
        quote == '\'' || quote == '"' ? text_.find(quote, at_ + 1) : std::string_view::npos;
    if (end == std::string_view::npos) refuse("expected a quoted word");
    const std::string_view word = text_.substr(at_ + 1, end - at_ - 1);
    at_ = end + 1;
    return word;
  }

  void read_type(NpyArray& array, bool may_be_texts) {
    skip_spaces();
    const std::size_t before = at_;
    const std::string_view descr = quoted();
    const bool is_text = may_be_texts && (descr.starts_with("<U") || descr.starts_with("|S"));
    array.letters = is_text ? parse_number<std::uint16_t>(descr.substr(2)).value_or(0) : 0;
    const std::string_view name = array.letters == 0 ? descr : descr[1] == 'U' ? "<u4" : "|u1";
    const auto found = std::ranges::find(kTypes, name, &TypeName::descr);
    if (found == kTypes.end() && may_be_texts) refuse("expected whole numbers or texts; save names.astype(str)");
    if (found == kTypes.end()) {
      at_ = before;
      refuse(
          "an array type that is not read ('" + std::string(descr.substr(0, 16)) +
          "'); expected whole numbers or floats of 16 to 64 bits, little-endian: save x.astype('float32')");
    }
    array.type = found->type;
  }

  bool flag() {
    skip_spaces();
    for (const bool value : {false, true}) {
      const std::string_view word = value ? "True" : "False";
      if (!text_.substr(at_).starts_with(word)) continue;
      at_ += word.size();
      return value;
    }
    refuse("expected True or False");
  }

  std::vector<std::int64_t> shape() {
    std::vector<std::int64_t> extents;
    expect('(');
    while (!accept(')')) {
      skip_spaces();
      std::int64_t extent = 0;
      const auto [end, status] = std::from_chars(text_.data() + at_, text_.data() + text_.size(), extent);
      if (status != std::errc{} || extent < 1) refuse("expected an extent of at least 1");
      at_ = static_cast<std::size_t>(end - text_.data());
      if (extents.size() == kMostExtents)
        refuse("expected at most " + std::to_string(kMostExtents) + " dimensions");
      extents.push_back(extent);
      if (!accept(',')) {
        expect(')');
        break;
      }
    }
    if (extents.empty()) refuse("expected at least one dimension");
    return extents;
  }

  std::string_view file_;
  std::string_view text_;
  std::size_t offset_;
  std::size_t at_ = 0;
};

// Returns use(T{}) for the type of the values.
template <class Use>
auto with_type(NpyType type, const Use& use) {
  switch (type) {
    case NpyType::boolean:
    case NpyType::uint8:
      return use(std::uint8_t{});
    case NpyType::int8:
      return use(std::int8_t{});
    case NpyType::uint16:
      return use(std::uint16_t{});
    case NpyType::int16:
      return use(std::int16_t{});
    case NpyType::uint32:
      return use(std::uint32_t{});
    case NpyType::int32:
      return use(std::int32_t{});
    case NpyType::uint64:
      return use(std::uint64_t{});
    case NpyType::int64:
      return use(std::int64_t{});
    case NpyType::float16:
    case NpyType::float32:
      return use(float{});
    case NpyType::float64:
      return use(double{});
  }
  throw std::logic_error("NPY: no such type");
}

// IEEE 754 binary16: a sign, 5 bits of exponent, 10 of fraction.
float float_of_half(std::uint32_t half) {
  const std::uint32_t rest = (half & 0x7FFFU) << 13U;
  const float size = (half & 0x7C00U) == 0x7C00U
                         ? std::bit_cast<float>(rest | 0x7F80'0000U)  // infinite, or NaN
                     : (half & 0x7C00U) == 0 ? static_cast<float>(half & 0x3FFU) * 0x1p-24F
                                             : std::bit_cast<float>(rest + (112U << 23U));
  return (half & 0x8000U) != 0 ? -size : size;
}

template <class T>
T value_at(const NpyArray& array, std::span<const std::byte> bytes, std::size_t i) {
  if constexpr (std::is_same_v<T, float>) {
    if (array.type == NpyType::float16) return float_of_half(value_at<std::uint16_t>(array, bytes, i));
  }
  T value;
  std::memcpy(&value, bytes.data() + array.offset + i * sizeof(T), sizeof(T));
  return value;
}

// The column of value number `i`, in an array of at most two dimensions.
std::size_t column_of(const NpyArray& array, std::uint64_t i) {
  if (array.shape.size() == 1) return 0;
  return array.fortran_order ? i / static_cast<std::uint64_t>(array.shape[0])
                             : i % static_cast<std::uint64_t>(array.shape[1]);
}

// Returns text number `i`. NumPy has it in UTF-32 or as bytes, filled up with zeros.
std::string text_at(const NpyArray& array, std::span<const std::byte> bytes, std::size_t i) {
  std::string text;
  for (std::size_t at = i * array.letters; at < (i + 1) * array.letters && !text.ends_with('\0'); ++at) {
    if (array.type == NpyType::uint8) {
      text += static_cast<char>(value_at<std::uint8_t>(array, bytes, at));
    } else {
      text += utf8_of(value_at<std::uint32_t>(array, bytes, at));
    }
  }
  return text.substr(0, text.find('\0'));
}

// The class that a row of a one-hot array names; -1 if it names not exactly one.
template <class T>
std::int64_t hot_column(const NpyArray& array, std::span<const std::byte> bytes, std::int64_t row) {
  const std::vector<std::int64_t> strides = npy_strides(array);
  std::int64_t hot = -1;
  for (std::int64_t column = 0; column < array.shape[1]; ++column) {
    const auto at = static_cast<std::size_t>(row * strides[0] + column * strides[1]);
    const T value = value_at<T>(array, bytes, at);
    if (value == T{0}) continue;
    if (value != T{1} || hot >= 0) return -1;
    hot = column;
  }
  return hot;
}

// Format version 1: the header is filled up so that the values begin at a multiple of 64.
std::string npy_file(const std::string& type, const std::vector<std::int64_t>& shape,
                     std::span<const std::byte> values) {
  std::string extents;
  for (const std::int64_t extent : shape) extents += std::to_string(extent) + ", ";
  std::string header = "{'descr': '" + type + "', 'fortran_order': False, 'shape': (" + extents + "), }";
  constexpr std::size_t kBefore = 10;
  header.resize((kBefore + header.size() + 64) / 64 * 64 - kBefore - 1, ' ');
  header += '\n';
  std::string text(kMagic);
  text += {'\x01', '\0', static_cast<char>(header.size() % 256), static_cast<char>(header.size() / 256)};
  text += header;
  text.append(reinterpret_cast<const char*>(values.data()), values.size());
  return text;
}

}  // namespace

bool has_floats(NpyType type) {
  return type == NpyType::float16 || type == NpyType::float32 || type == NpyType::float64;
}

std::size_t npy_value_bytes(NpyType type) { return std::ranges::find(kTypes, type, &TypeName::type)->bytes; }

NpyArray parse_npy(std::string_view file, std::span<const std::byte> bytes, bool may_be_texts) {
  return parse_npy_head(file, bytes, bytes.size(), may_be_texts);
}

NpyArray parse_npy_head(std::string_view file, std::span<const std::byte> head, std::uint64_t size, bool may_be_texts) {
  const std::string_view text(reinterpret_cast<const char*>(head.data()), head.size());
  if (text.empty()) refuse_file(file, 0, "empty; expected a NumPy array file");
  if (!text.starts_with(kMagic)) refuse_file(file, 0, "not a NumPy array file");
  const unsigned version = text.size() > 6 ? static_cast<unsigned char>(text[6]) : 0U;
  if (version < 1 || version > 3) {
    refuse_file(file, 6, "format version " + std::to_string(version) + "; expected 1 to 3");
  }
  const std::size_t length_bytes = version == 1 ? 2 : 4;
  const std::size_t start = 8 + length_bytes;
  if (text.size() < start) refuse_file(file, text.size(), "truncated within the header");
  std::size_t length = 0;
  for (std::size_t i = 0; i < length_bytes; ++i) {
    length |= std::size_t{static_cast<unsigned char>(text[8 + i])} << (8 * i);
  }
  if (length > kMostHeader || length > text.size() - start) {
    refuse_file(
        file, 8,
        "a header of " + std::to_string(length) + " bytes; the file or what is accepted ends earlier");
  }
  NpyArray array;
  HeaderParser(file, text.substr(start, length), start).parse(array, may_be_texts);
  array.offset = start + length;

  std::uint64_t values = std::max<std::size_t>(1, array.letters);
  for (std::int64_t extent : array.shape) {
    if (static_cast<std::uint64_t>(extent) > kMostValues / values) {
      refuse_file(file, start, "header: more values than are accepted");
    }
    values *= static_cast<std::uint64_t>(extent);
  }
  const std::uint64_t expected = values * npy_value_bytes(array.type);
  const std::uint64_t held = size - array.offset;
  if (held != expected) {
    refuse_file(file, held < expected ? size : array.offset + expected,
                std::string(held < expected ? "truncated" : "too long") + ": the header claims " +
                    std::to_string(expected) + " bytes of values, and " + std::to_string(held) + " follow");
  }
  return array;
}

std::vector<std::int64_t> npy_strides(const NpyArray& array) {
  std::vector<std::int64_t> strides(array.shape.size());
  std::int64_t stride = 1;
  for (std::size_t i = 0; i < strides.size(); ++i) {
    const std::size_t axis = array.fortran_order ? i : strides.size() - 1 - i;
    strides[axis] = stride;
    stride *= array.shape[axis];
  }
  return strides;
}

std::vector<float> npy_floats(std::string_view file, const NpyArray& array, std::span<const std::byte> bytes,
                              bool may_miss) {
  const std::size_t count = (bytes.size() - array.offset) / npy_value_bytes(array.type);
  require_memory(std::string(file) + " as floats", count * sizeof(float));
  std::vector<float> values(count);
  npy_to_floats(file, array, 0, bytes.subspan(array.offset), may_miss, values);
  return values;
}

void npy_to_floats(std::string_view file, const NpyArray& array, std::uint64_t first,
                   std::span<const std::byte> part, bool may_miss, std::span<float> values) {
  with_type(array.type, [&]<class T>(T) {
    const NpyArray bare{array.type, {}};
    for (std::size_t i = 0; i < values.size(); ++i)
      values[i] = static_cast<float>(value_at<T>(bare, part, i));
    for (std::size_t i = 0; i < values.size() && !array.subtracted.empty(); ++i)
      values[i] = static_cast<float>(static_cast<double>(value_at<T>(bare, part, i)) -
                                     array.subtracted[column_of(array, first + i)]);
  });
  if (all_finite(std::as_bytes(values))) return;
  for (std::size_t i = 0; i < values.size(); ++i) {
    const bool missing = std::isnan(values[i]);
    if (std::isfinite(values[i]) || (missing && may_miss)) continue;
    refuse_file(
        file, array.offset + (first + i) * npy_value_bytes(array.type),
        "value " + std::to_string(first + i) + " is not a finite 32-bit float" +
            (missing ? " but NaN (data.missing = mean or drop takes features without a value)" : ""));
  }
}

std::vector<NumberRange> npy_ranges(const NpyArray& array, std::span<const std::byte> part) {
  const std::size_t each = npy_value_bytes(array.type);
  if (array.shape.size() > 2 || each < sizeof(float) || array.type == NpyType::float32) return {};
  const auto width = static_cast<std::size_t>(array.shape.size() == 1 ? 1 : array.shape[1]);
  std::vector<NumberRange> ranges(std::min(width, part.size() / each));
  with_type(array.type, [&]<class T>(T) {
    const NpyArray bare{array.type, {}};
    for (std::size_t i = 0; i < part.size() / each; ++i) {
      const std::size_t column = column_of(array, i);
      ranges[column].add(static_cast<double>(value_at<T>(bare, part, i)) -
                         (array.subtracted.empty() ? 0 : array.subtracted[column]));
    }
  });
  return ranges;
}

std::vector<std::int32_t> npy_labels(std::string_view file, const NpyArray& array,
                                     std::span<const std::byte> bytes) {
  if (array.shape.size() > 2)
    refuse_file(file, 0,
                "labels with " + std::to_string(array.shape.size()) +
                    " dimensions; expected one, or data.target = classes for a class per pixel, or number");
  const bool one_hot = array.shape.size() == 2 && array.shape[1] > 1;
  if (one_hot && array.shape[1] > kMostClasses) refuse_file(file, 0, "labels with too many classes");
  return with_type(array.type, [&]<class T>(T) {
    std::vector<std::int32_t> labels(static_cast<std::size_t>(array.shape[0]));
    for (std::size_t i = 0; i < labels.size(); ++i) {
      if (one_hot) {
        const std::int64_t hot = hot_column<T>(array, bytes, static_cast<std::int64_t>(i));
        if (hot < 0) {
          refuse_file(file, 0,
                      "labels with several dimensions, and row " + std::to_string(i) +
                          " has not a single 1; give data.target = multi_label for rows of 0 and 1, classes "
                          "for a class per token, or number");
        }
        labels[i] = static_cast<std::int32_t>(hot);
        continue;
      }
      const auto label = static_cast<double>(value_at<T>(array, bytes, i));
      if (!(label >= 0 && label < kMostClasses) || label != std::floor(label)) {
        refuse_file(file, array.offset + i * npy_value_bytes(array.type),
                    "label " + shortest(label) + "; expected a whole number from 0 to " +
                        std::to_string(kMostClasses - 1));
      }
      labels[i] = static_cast<std::int32_t>(label);
    }
    return labels;
  });
}

std::vector<std::int32_t> npy_numbers(std::string_view file, const NpyArray& array,
                                      std::span<const std::byte> bytes) {
  if (array.shape.size() > 2 || (array.shape.size() == 2 && array.shape[1] != 1))
    refuse_file(file, 0, "several numbers for each example; expected one");
  std::vector<std::int32_t> bits;
  for (const float number : npy_floats(file, array, bytes))
    bits.push_back(std::bit_cast<std::int32_t>(number));
  return bits;
}

NumberedNames npy_names(std::string_view file, std::span<const std::byte> bytes) {
  const NpyArray array = parse_npy(file, bytes, /*may_be_texts=*/true);
  if (array.shape.size() > 2 || (array.shape.size() == 2 && array.shape[1] != 1))
    refuse_file(file, 0, "several values for each example; expected one number or name");
  NumberedNames found;
  with_type(array.type, [&]<class T>(T) {
    for (std::size_t i = 0; std::cmp_less(i, array.shape[0]); ++i) {
      if (array.letters > 0) {
        found.add(text_at(array, bytes, i));
        continue;
      }
      const T id = value_at<T>(array, bytes, i);
      if (const auto number = static_cast<double>(id); number != std::floor(number))
        refuse_file(file, array.offset + i * npy_value_bytes(array.type),
                    "client " + shortest(number) + "; expected a whole number for each example");
      found.add(std::is_integral_v<T> ? std::to_string(id) : std::format("{:.0f}", static_cast<double>(id) + 0.0));
    }
  });
  return found;
}

std::string npy_text(std::span<const float> values, const std::vector<std::int64_t>& shape) {
  return npy_file("<f4", shape, std::as_bytes(values));
}

std::string npy_text(std::span<const std::int32_t> labels) {
  return npy_text(labels, {static_cast<std::int64_t>(labels.size())});
}

std::string npy_text(std::span<const std::int32_t> labels, const std::vector<std::int64_t>& shape) {
  return npy_file("<i4", shape, std::as_bytes(labels));
}

}  // namespace gossamer
