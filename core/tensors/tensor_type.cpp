#include "core/tensors/tensor_type.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>
#include <limits>
#include <stdexcept>

#include "core/simd.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr std::array<std::string_view, kTensorTypes> kTensorTypeNames{
    "F32", "BF16", "F16", "F64", "I8", "I16", "I32", "I64", "U8", "U16", "U32", "U64", "BOOL"};
constexpr double kLargestExactInteger = 0x1p24 - 1;

// Each ...Elements struct has an Element type, a lossless value_of(), and the element nearest() to a float.

template <class T>
struct PlainElements {
  using Element = T;
  [[gnu::always_inline]] static T value_of(T element) { return element; }
  [[gnu::always_inline]] static T nearest(float value) { return value; }
};

template <class T, T kMost = std::numeric_limits<T>::max()>
struct IntegerElements {
  using Element = T;
  static double value_of(T element) { return static_cast<double>(kMost == 1 ? element != 0 : element); }
  static T nearest(float value) {
    if (std::isnan(value)) return 0;
    const double least = std::max(static_cast<double>(std::numeric_limits<T>::min()), -kLargestExactInteger);
    const double most = std::min(static_cast<double>(kMost), kLargestExactInteger);
    return static_cast<T>(std::nearbyint(std::clamp(static_cast<double>(value), least, most)));
  }
};

// Returns is_first ? first : second without a branch, so that loops over 16-bit floats are vectorised.
[[gnu::always_inline]] inline std::int32_t branchless_select(bool is_first, std::int32_t first,
                                                             std::int32_t second) {
  return second ^ ((first ^ second) & -static_cast<std::int32_t>(is_first));
}

constexpr std::int32_t kInfinityBits = 0x7F800000;

struct Bf16Elements {
  using Element = std::uint16_t;
  [[gnu::always_inline]] static float value_of(Element element) {
    return __builtin_bit_cast(float, std::uint32_t{element} << 16U);
  }
  [[gnu::always_inline]] static Element nearest(float value) {
    const auto all = __builtin_bit_cast(std::int32_t, value), magnitude = all & 0x7FFFFFFF;
    std::int32_t bits = magnitude < 0x7F7F0000 ? magnitude : 0x7F7F0000;
    bits += 0x7FFF + ((bits >> 16) & 1);
    bits = magnitude < kInfinityBits ? bits : magnitude == kInfinityBits ? kInfinityBits : 0x7FC00000;
    return static_cast<Element>(static_cast<std::uint32_t>(bits | (all ^ magnitude)) >> 16U);
  }
};

struct F16Elements {
  using Element = std::uint16_t;
  static constexpr std::int32_t kRebias = (127 - 15) << 23;

  [[gnu::always_inline]] static float value_of(Element element) {
    const std::int32_t bits = element & 0x7FFF;
    const auto subnormal = __builtin_bit_cast(std::int32_t, static_cast<float>(bits) * 0x1p-24F);
    const std::int32_t normal =
        branchless_select(bits < 0x7C00, (bits << 13) + kRebias, (bits << 13) | kInfinityBits);
    return __builtin_bit_cast(
        float, branchless_select(bits < 0x400, subnormal, normal) | ((element & 0x8000) << 16));
  }
  [[gnu::always_inline]] static Element nearest(float value) {
    constexpr std::int32_t kLargest = 0x477FE000, kLeastNormal = 0x38800000, kHalf = 0x3F000000;
    const auto all = __builtin_bit_cast(std::int32_t, value), magnitude = all & 0x7FFFFFFF;
    // Adding 0.5 rounds to a multiple of 2^-24, which is the step of float16's subnormal numbers.
    const std::int32_t subnormal =
        __builtin_bit_cast(std::int32_t, __builtin_bit_cast(float, magnitude) + 0.5F) - kHalf;
    std::int32_t bits = (magnitude < kLargest ? magnitude : kLargest) - kRebias;
    bits = branchless_select(magnitude < kLeastNormal, subnormal, (bits + 0xFFF + ((bits >> 13) & 1)) >> 13);
    bits = branchless_select(magnitude < kInfinityBits, bits,
                             branchless_select(magnitude == kInfinityBits, 0x7C00, 0x7E00));
    return static_cast<Element>(bits | ((all >> 16) & 0x8000));
  }
};

template <class T>
[[gnu::always_inline]] inline T element_at(const std::byte* elements, std::size_t i) {
  T element{};
  __builtin_memcpy(&element, elements + i * sizeof element, sizeof element);
  return element;
}

template <class Elements>
GOSSAMER_MULTIVERSION void widen_elements(const std::byte* elements, float* values, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i)
    values[i] = Elements::value_of(element_at<typename Elements::Element>(elements, i));
}

template <class Elements>
GOSSAMER_MULTIVERSION void round_elements(const float* values, std::byte* elements, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) {
    const auto element = Elements::nearest(values[i]);
    __builtin_memcpy(elements + i * sizeof element, &element, sizeof element);
  }
}

template <class Elements>
GOSSAMER_MULTIVERSION void subtract_from_elements(const std::byte* elements, const float* model,
                                                  float* difference, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) {
    const auto trained = Elements::value_of(element_at<typename Elements::Element>(elements, i));
    difference[i] =
        static_cast<float>(trained) - static_cast<float>(Elements::value_of(Elements::nearest(model[i])));
  }
}

// Returns the bits of the largest magnitude. Without their signs, floats are ordered like their bits.
template <class Bits>
GOSSAMER_MULTIVERSION Bits max_magnitude_bits(const std::byte* elements, std::size_t count) {
  constexpr Bits kUnsigned = std::numeric_limits<Bits>::max();
  Bits largest = 0;
  for (std::size_t i = 0; i < count; ++i) {
    const auto bits = static_cast<Bits>(element_at<Bits>(elements, i) & kUnsigned);
    largest = bits > largest ? bits : largest;
  }
  return largest;
}

template <class Visit>
auto visit_element_type(TensorType type, const Visit& visit) {
  switch (type) {
    case TensorType::bf16:
      return visit(Bf16Elements{});
    case TensorType::f16:
      return visit(F16Elements{});
    case TensorType::f64:
      return visit(PlainElements<double>{});
    case TensorType::i8:
      return visit(IntegerElements<std::int8_t>{});
    case TensorType::i16:
      return visit(IntegerElements<std::int16_t>{});
    case TensorType::i32:
      return visit(IntegerElements<std::int32_t>{});
    case TensorType::i64:
      return visit(IntegerElements<std::int64_t>{});
    case TensorType::u8:
      return visit(IntegerElements<std::uint8_t>{});
    case TensorType::u16:
      return visit(IntegerElements<std::uint16_t>{});
    case TensorType::u32:
      return visit(IntegerElements<std::uint32_t>{});
    case TensorType::u64:
      return visit(IntegerElements<std::uint64_t>{});
    case TensorType::boolean:
      return visit(IntegerElements<std::uint8_t, 1>{});
    case TensorType::f32:
      break;
  }
  return visit(PlainElements<float>{});
}

void require_element_per_float(TensorType type, std::size_t bytes, std::size_t floats) {
  if (bytes == floats * element_bytes(type)) return;
  throw std::invalid_argument(std::to_string(bytes) + " bytes for " + std::to_string(floats) +
                              " elements of " + std::string(name_of(type)));
}

}  // namespace

std::string_view name_of(TensorType type) noexcept {
  const auto index = static_cast<std::size_t>(type);
  return index < kTensorTypeNames.size() ? kTensorTypeNames[index] : "unknown";
}

std::optional<TensorType> tensor_type_named(std::string_view name) noexcept {
  const auto found = std::find(kTensorTypeNames.begin(), kTensorTypeNames.end(), name);
  if (found == kTensorTypeNames.end()) return std::nullopt;
  return static_cast<TensorType>(found - kTensorTypeNames.begin());
}

std::size_t element_bytes(TensorType type) noexcept {
  return visit_element_type(type,
                            []<class Elements>(Elements) { return sizeof(typename Elements::Element); });
}

std::optional<std::string> to_floats(TensorType type, std::span<const std::byte> elements,
                                     std::span<float> values) {
  require_element_per_float(type, elements.size(), values.size());
  if (type == TensorType::f32) {
    if (!values.empty()) std::memmove(values.data(), elements.data(), elements.size());
    return std::nullopt;
  }
  if (type == TensorType::bf16) widen_elements<Bf16Elements>(elements.data(), values.data(), values.size());
  if (type == TensorType::f16) widen_elements<F16Elements>(elements.data(), values.data(), values.size());
  if (type == TensorType::bf16 || type == TensorType::f16) return std::nullopt;
  const double limit = is_integer(type) ? kLargestExactInteger : std::numeric_limits<float>::max();
  return visit_element_type(type, [&]<class Elements>(Elements) -> std::optional<std::string> {
    for (std::size_t i = 0; i < values.size(); ++i) {
      const auto element = element_at<typename Elements::Element>(elements.data(), i);
      const auto value = static_cast<double>(Elements::value_of(element));
      if (std::abs(value) > limit && std::isfinite(value)) {
        if (!is_integer(type)) return "has the value " + shortest(value) + ", which is beyond float32";
        return "has the integer " + std::to_string(element) +
               "; integers are averaged as float32, so they must lie between -16777215 and 16777215";
      }
      values[i] = static_cast<float>(value);
    }
    return std::nullopt;
  });
}

void from_floats(TensorType type, std::span<const float> values, std::span<std::byte> elements) {
  require_element_per_float(type, elements.size(), values.size());
  if (type == TensorType::f32) {
    if (!values.empty()) std::memmove(elements.data(), values.data(), elements.size());
    return;
  }
  visit_element_type(type, [&]<class Elements>(Elements) {
    round_elements<Elements>(values.data(), elements.data(), values.size());
  });
}

void round_to(TensorType type, std::span<float> values) noexcept {
  if (type == TensorType::f32 || type == TensorType::f64) return;
  visit_element_type(type, [&]<class Elements>(Elements) {
    for (float& value : values) value = static_cast<float>(Elements::value_of(Elements::nearest(value)));
  });
}

bool are_elements_within(Magnitude bound, TensorType type, std::span<const std::byte> elements) {
  const std::int32_t limit =
      bound == Magnitude::finite ? kInfinityBits : std::bit_cast<std::int32_t>(0x1p103F);
  const std::size_t width = element_bytes(type), count = elements.size() / width;
  if (type == TensorType::f32) return max_magnitude_bits<std::int32_t>(elements.data(), count) < limit;
  if (type == TensorType::bf16) return max_magnitude_bits<std::int16_t>(elements.data(), count) < limit >> 16;
  if (type == TensorType::f16) return max_magnitude_bits<std::int16_t>(elements.data(), count) < 0x7C00;
  std::array<float, 1024> room{};
  for (std::size_t first = 0; first < count; first += room.size()) {
    const auto values = std::span(room).first(std::min(room.size(), count - first));
    if (to_floats(type, elements.subspan(first * width, values.size() * width), values) ||
        max_magnitude_bits<std::int32_t>(std::as_bytes(values).data(), values.size()) >= limit)
      return false;
  }
  return true;
}

void subtract_rounded(TensorType type, std::span<const std::byte> elements, std::span<const float> model,
                      std::span<float> difference) {
  require_element_per_float(type, elements.size(), difference.size());
  visit_element_type(type, [&]<class Elements>(Elements) {
    subtract_from_elements<Elements>(elements.data(), model.data(), difference.data(), difference.size());
  });
}

}  // namespace gossamer
