#include "core/tensors/tensor_type.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>
#include <limits>
#include <stdexcept>

#include "core/text.h"

namespace gossamer {
namespace {

constexpr std::array<std::string_view, kTensorTypes> kTensorTypeNames{
    "F32", "BF16", "F16", "F64", "I8", "I16", "I32", "I64", "U8", "U16", "U32", "U64", "BOOL"};
constexpr double kLargestExactInteger = 0x1p24 - 1;

// Each of these has an Element, its value_of() without loss, and the element nearest() to a float.

template <class T>
struct PlainElements {
  using Element = T;
  static double value_of(T element) { return element; }
  static T nearest(float value) { return value; }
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

struct Bf16Elements {
  using Element = std::uint16_t;
  static double value_of(Element element) { return std::bit_cast<float>(std::uint32_t{element} << 16U); }
  static Element nearest(float value) {
    const std::uint32_t sign = std::signbit(value) ? 0x8000U : 0;
    if (!std::isfinite(value)) return static_cast<Element>(sign | (std::isnan(value) ? 0x7FC0U : 0x7F80U));
    const std::uint32_t bits = std::min(std::bit_cast<std::uint32_t>(std::abs(value)), 0x7F7F0000U);
    return static_cast<Element>(sign | ((bits + 0x7FFFU + ((bits >> 16U) & 1U)) >> 16U));
  }
};

struct F16Elements {
  using Element = std::uint16_t;
  static constexpr std::uint32_t kRebias = (127U - 15U) << 23U;

  static double value_of(Element element) {
    const std::uint32_t bits = element & 0x7FFFU;
    float magnitude = std::bit_cast<float>((bits << 13U) + kRebias);
    if (bits < 0x400U) magnitude = static_cast<float>(bits) * 0x1p-24F;
    if (bits >= 0x7C00U) magnitude = std::bit_cast<float>((bits << 13U) | 0x7F800000U);
    return (element & 0x8000U) != 0 ? -magnitude : magnitude;
  }
  static Element nearest(float value) {
    const std::uint32_t sign = std::signbit(value) ? 0x8000U : 0;
    if (!std::isfinite(value)) return static_cast<Element>(sign | (std::isnan(value) ? 0x7E00U : 0x7C00U));
    const float magnitude = std::min(std::abs(value), 65504.0F);
    if (magnitude < 0x1p-14F)  // subnormal: steps of 2^-24
      return static_cast<Element>(sign | static_cast<std::uint32_t>(std::nearbyint(magnitude * 0x1p24F)));
    const std::uint32_t bits = std::bit_cast<std::uint32_t>(magnitude) - kRebias;
    return static_cast<Element>(sign | ((bits + 0xFFFU + ((bits >> 13U) & 1U)) >> 13U));
  }
};

template <class Visit>
auto with_elements(TensorType type, const Visit& visit) {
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
  return with_elements(type, []<class Elements>(Elements) { return sizeof(typename Elements::Element); });
}

std::optional<std::string> to_floats(TensorType type, std::span<const std::byte> elements,
                                     std::span<float> values) {
  require_element_per_float(type, elements.size(), values.size());
  if (type == TensorType::f32) {
    if (!values.empty()) std::memmove(values.data(), elements.data(), elements.size());
    return std::nullopt;
  }
  const double limit = is_integer(type) ? kLargestExactInteger : std::numeric_limits<float>::max();
  return with_elements(type, [&]<class Elements>(Elements) -> std::optional<std::string> {
    for (std::size_t i = 0; i < values.size(); ++i) {
      typename Elements::Element element{};
      std::memcpy(&element, elements.data() + i * sizeof element, sizeof element);
      const double value = Elements::value_of(element);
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
  with_elements(type, [&]<class Elements>(Elements) {
    for (std::size_t i = 0; i < values.size(); ++i) {
      const auto element = Elements::nearest(values[i]);
      std::memcpy(elements.data() + i * sizeof element, &element, sizeof element);
    }
  });
}

void round_to(TensorType type, std::span<float> values) noexcept {
  if (type == TensorType::f32 || type == TensorType::f64) return;
  with_elements(type, [&]<class Elements>(Elements) {
    for (float& value : values) value = static_cast<float>(Elements::value_of(Elements::nearest(value)));
  });
}

}  // namespace gossamer
