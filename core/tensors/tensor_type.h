#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace gossamer {

// The element type of a tensor in the user's framework. The engine holds every tensor as float32 and converts
// at its interface. The numbers are sent on the wire.
enum class TensorType : std::uint8_t { f32, bf16, f16, f64, i8, i16, i32, i64, u8, u16, u32, u64, boolean };
inline constexpr std::uint8_t kTensorTypes = 13;

// Returns the type's name as in safetensors: "F32", "BF16", "I64", "BOOL".
std::string_view name_of(TensorType type) noexcept;
std::optional<TensorType> tensor_type_named(std::string_view name) noexcept;
std::size_t element_bytes(TensorType type) noexcept;
// Booleans count as integers.
constexpr bool is_integer(TensorType type) noexcept { return type >= TensorType::i8; }

// In to_floats() and from_floats(), `elements` are little-endian and need not be aligned. Both throw
// std::invalid_argument unless there is one element per float.

// Converts elements to floats exactly, except that f64 is rounded to 24 bits. Refuses integers from 2^24 on,
// and a finite f64 beyond the largest float; NaN and infinities pass. Returns the reason for a refusal,
// worded to follow the tensor's name: "has the integer 16777216; ...".
[[nodiscard]] std::optional<std::string> to_floats(TensorType type, std::span<const std::byte> elements,
                                                   std::span<float> values);
// Rounds to the nearest, ties to even. A finite value beyond the range of the type becomes the end of that
// range; integers stay below 2^24, so that to_floats() accepts them. NaN becomes the integer 0.
void from_floats(TensorType type, std::span<const float> values, std::span<std::byte> elements);

// Rounds the values in place to `type`, as a training loop receives them. Its update must be its result minus
// the rounded values, or the rounding error would come back as an update.
void round_to(TensorType type, std::span<float> values) noexcept;

// A bound on values. A `moderate` one is below 2^103, so its difference to any finite float is finite.
enum class Magnitude : std::uint8_t { finite, moderate };
// Returns whether all elements are within `bound`; false also if to_floats() refuses them.
bool are_elements_within(Magnitude bound, TensorType type, std::span<const std::byte> elements);

// difference = elements - round_to(model). Requires elements that to_floats() accepts. `difference` may be
// `model` itself.
void subtract_rounded(TensorType type, std::span<const std::byte> elements, std::span<const float> model,
                      std::span<float> difference);

}  // namespace gossamer
