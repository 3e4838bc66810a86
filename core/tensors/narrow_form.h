#pragma once

#include <span>
#include <vector>

#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

// Whether a server sends its models in the NarrowForm. That loses nothing if the receiver rounds them anyway.
bool has_narrow_models(const Options& options, std::span<const TensorSpec> tensors);
// Whether clients may answer in it. The difference of two 16-bit numbers needs more bits, so a narrow update
// has the trained values of 16-bit tensors, and the server subtracts. Other tensors have their differences.
bool has_narrow_updates(const Options& options, std::span<const TensorSpec> tensors);

// A flat vector in which bfloat16 and float16 tensors keep their 16 bits, and buffers and all others have
// float32. Immutable.
class NarrowForm {
 public:
  // `tensors` all travel, in this order.
  explicit NarrowForm(std::span<const TensorSpec> tensors);

  std::size_t floats() const noexcept { return floats_; }
  std::size_t bytes() const noexcept { return bytes_; }
  // A long model with an owner is rounded piece by piece when it is read, and takes no memory.
  SharedBytes of(SharedFloats model) const;
  bool is_model(const SharedBytes& payload) const { return is_within(payload, Magnitude::finite); }
  bool is_update(const SharedBytes& payload) const { return is_within(payload, Magnitude::moderate); }

  // Both require a valid payload, and write the floats from `begin` on.
  void read_model(const SharedBytes& payload, std::size_t begin, std::span<float> values) const;
  void read_update(const SharedBytes& payload, std::span<const float> model, std::size_t begin,
                   std::span<float> values) const;

 private:
  class Rounded;
  // Neighbouring floats of one type.
  struct Stretch {
    TensorType type;
    std::size_t begin, size;
    std::size_t offset;  // in bytes
  };
  template <class Use>
  void for_each_part(const SharedBytes& payload, std::size_t begin, std::size_t size, const Use& use) const;
  bool is_within(const SharedBytes& payload, Magnitude bound) const;
  void write(std::span<const float> model, std::size_t offset, std::span<std::byte> into) const;

  std::vector<Stretch> stretches_;
  std::size_t floats_ = 0, bytes_ = 0;
};

// The type of a tensor's elements in a NarrowForm.
TensorType narrow_type(const TensorSpec& tensor) noexcept;

// A client's update of these elements of a tensor, as subtract_rounded() makes it. But a 16-bit buffer is
// compared with the model as it is: the remainder of a large variance would make a small one negative.
void subtract_received(const TensorSpec& tensor, std::span<const std::byte> elements,
                       std::span<const float> model, std::span<float> difference);

}  // namespace gossamer
