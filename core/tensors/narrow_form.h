#pragma once

#include <span>
#include <vector>

#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

// Returns whether a server sends models in the NarrowForm. That loses nothing if the receiver rounds anyway.
bool has_narrow_models(const Options& options, std::span<const TensorSpec> tensors);
// Returns whether clients may send updates in the NarrowForm. These hold 16-bit tensors as trained values,
// which the server subtracts, since a difference needs more bits. Other tensors are sent as differences.
bool has_narrow_updates(const Options& options, std::span<const TensorSpec> tensors);

// A flat vector in which bfloat16 and float16 tensors keep their 16 bits, and buffers and all others have
// float32. Immutable.
class NarrowForm {
 public:
  // `tensors` lists exactly the tensors that are sent, in their order.
  explicit NarrowForm(std::span<const TensorSpec> tensors);

  std::size_t floats() const noexcept { return floats_; }
  std::size_t bytes() const noexcept { return bytes_; }
  // Returns the model in this form. A long model with an owner is rounded as it is read, without a copy.
  SharedBytes of(SharedFloats model) const;
  bool is_model(const SharedBytes& payload) const { return are_values_within(payload, Magnitude::finite); }
  bool is_update(const SharedBytes& payload) const { return are_values_within(payload, Magnitude::moderate); }

  // Decode the floats from index `begin` on into `values`. Both require a valid payload.
  void read_model(const SharedBytes& payload, std::size_t begin, std::span<float> values) const;
  void read_update(const SharedBytes& payload, std::span<const float> model, std::size_t begin,
                   std::span<float> values) const;

 private:
  class Rounded;
  // A run of consecutive elements of one type.
  struct TypedRun {
    TensorType type;
    std::size_t begin, size;
    std::size_t offset;  // the start in the payload, in bytes
  };
  template <class Use>
  void for_each_part(const SharedBytes& payload, std::size_t begin, std::size_t size, const Use& use) const;
  bool are_values_within(const SharedBytes& payload, Magnitude bound) const;
  void write(std::span<const float> model, std::size_t offset, std::span<std::byte> into) const;

  std::vector<TypedRun> runs_;
  std::size_t floats_ = 0, bytes_ = 0;
};

// Returns the type of a tensor's elements in a NarrowForm.
TensorType narrow_type(const TensorSpec& tensor) noexcept;

// Computes difference = elements - model like subtract_rounded(), but does not round the model for a 16-bit
// buffer: the rounding error of a large variance would make a small one negative.
void difference_from_model(const TensorSpec& tensor, std::span<const std::byte> elements,
                           std::span<const float> model, std::span<float> difference);

}  // namespace gossamer
