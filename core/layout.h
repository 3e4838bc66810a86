#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/buffers.h"
#include "core/tensors/tensor_type.h"

namespace gossamer {

// A `parameter` is trained. A `frozen` one is not, so it need not travel. A `buffer` (batch-norm running
// statistics) is not trained but travels and is averaged like one. So does a `companion`, which belongs to
// the algorithm and not to the module. Integer counters have no role: they stay in the module and are not
// averaged.
enum class TensorRole : std::uint8_t { parameter, frozen, buffer, companion };

struct TensorSpec {
  std::string name;                 // the module's own name, as in a PyTorch state_dict
  std::vector<std::int64_t> shape;  // empty for a scalar
  std::size_t offset;               // in floats, from the start of the flat vector
  std::size_t size;                 // in floats
  TensorRole role;
  bool personal = false;  // each client has its own, which does not travel
  TensorType type = TensorType::f32;  // at its owner; the flat vector holds float32
  std::size_t cut_from = 0;           // if this is a piece of a tensor, the floats of that tensor

  std::size_t whole_size() const noexcept { return cut_from > 0 ? cut_from : size; }
  bool travels() const noexcept { return role != TensorRole::frozen && !personal; }
};

// Where each tensor of a model lies in the flat float vector: in the order of their roles, and of one
// role in module order, without gaps. Immutable once built; shared by every replica.
class ParameterLayout {
 public:
  // `tensors` in the order of their roles; offsets are assigned here. `frozen`: the values of the frozen
  // ones.
  explicit ParameterLayout(std::vector<TensorSpec> tensors, FloatBuffer frozen = {});

  const std::vector<TensorSpec>& tensors() const noexcept { return tensors_; }
  std::size_t parameter_count() const noexcept { return parameter_count_; }  // floats that are trained
  std::size_t size() const noexcept { return size_; }                        // with buffers and companions
  // The values of the frozen tensors, which follow the parameters.
  std::span<const float> frozen() const noexcept { return frozen_; }
  // Equal for equal names, shapes, roles, types and frozen values; peers compare it before any exchange.
  std::uint64_t fingerprint() const noexcept { return fingerprint_; }

 private:
  std::vector<TensorSpec> tensors_;
  FloatBuffer frozen_;
  std::size_t parameter_count_ = 0;
  std::size_t size_ = 0;
  std::uint64_t fingerprint_ = 0;
};

// Indices of values have 32 bits.
inline constexpr std::size_t kMostModelValues = 4'000'000'000;
// Throws ConfigError above `most`. `condition` follows the limit in the message.
void check_model_size(std::size_t values, std::size_t most = kMostModelValues, const char* condition = "");

// One version of a model, as flat floats. Handed around as `std::shared_ptr<const Parameters>`.
struct Parameters {
  std::shared_ptr<const ParameterLayout> layout;
  FloatBuffer values;  // layout->size() floats
};

// Lower-case hexadecimal SHA-256 of the floats' bytes: the `model_sha256` of a run's summary.
std::string sha256(std::span<const float> values);
// The same for floats that lie in several places.
std::string sha256_of_parts(std::span<const std::span<const float>> parts);

}  // namespace gossamer
