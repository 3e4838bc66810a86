#pragma once

#include <map>
#include <memory>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

#include "core/layout.h"
#include "server/optimizers/server_optimizer.h"

namespace gossamer {

// A fault of the training loop that calls.
struct LoopError : std::runtime_error {
  enum class Cause : std::uint8_t { call, tensor, value };

  LoopError(Cause of, const std::string& what) : std::runtime_error(what), cause(of) {}
  Cause cause;
};

// A peer's copy of the model as its sums see it. The vector of a sum has the parameters' gradients, or with
// local steps their changes, and then the buffers' changes. Changes count from the anchor: the values after
// the last sum, which are equal at all members. Faults of the caller throw LoopError.
class LoopReplica {
 public:
  using Data = void* const*;  // a pointer per declared tensor
  struct Model {
    std::vector<TensorSpec> tensors;               // without frozen ones, by role and name
    std::string frozen_checksum;                   // empty without any
    std::map<std::string, std::size_t> indices{};  // in `data`, by name
    std::vector<void*> data{};
  };

  // `is_local`: peers take local steps.
  LoopReplica(const Options& options, bool is_local, const Model& model);

  const ParameterLayout& layout() const noexcept { return layout_; }
  // Names, types, shapes, and the checksum of the frozen values.
  const std::string& terms() const noexcept { return terms_; }
  // Whether sums are plain. Their vector is multiplied by its weight, which follows it.
  bool is_plain() const noexcept { return is_plain_; }

  // The vector stays until the next call. If a value is not finite, the model returns to the anchor.
  std::span<const float> input(Data model, Data gradients, float weight);
  // The same vector without a copy, for a replica of parameters alone. It accepts any value, and may run on
  // another thread. Unless sums are plain, gradients are divided by `scale`, and one that is not finite
  // becomes zeros, with a 1 in `overflows` (per declared tensor). Returns whether any other gradient counts.
  bool read_gradients(Data gradients, float weight, float scale, std::span<float> vector,
                      std::span<float> overflows) const;
  std::size_t input_floats() const noexcept { return input_.size(); }
  std::uint64_t checksum_of_parameters(Data model) const;
  // Per declared tensor.
  std::vector<std::uint8_t> gradients_in(std::span<const float> sum) const;
  // Unless sums are plain, gradients are multiplied by `scale`. The model keeps `own_share` of its values.
  void apply(std::span<const float> sum, Data model, Data gradients, float scale, float own_share,
             std::span<const float> overflows);

  // The state for a newcomer, with the loop's own bytes at its end.
  FloatBuffer pack(Data model, std::span<const std::byte> of_loop) const;
  // Throws RunError if a member's state has another length than pack() would give it.
  std::span<const std::byte> loop_bytes_in(std::span<const float> state) const;
  // Requires a state that loop_bytes_in() accepts.
  void adopt(std::span<const float> state, Data model);

  // The moments of server.optimizer, one after the other.
  FloatBuffer moments() const;
  void restore(std::span<const float> moments);
  std::size_t moment_floats() const noexcept;

 private:
  struct Tensor {
    const TensorSpec& spec;
    std::size_t index;  // in the declaration
  };
  struct Packed {
    std::span<const float> anchor, moments;
    std::span<const std::byte> parameters, of_loop;
  };

  std::span<std::byte> bytes_of(const Tensor& tensor, Data data) const;
  std::span<float> anchor_of(const Tensor& tensor);
  void read(const Tensor& tensor, Data data, std::span<const float> anchor, float factor);
  void write_anchor(Data model);
  void mix_with_anchor(Data model, float own_share);
  Packed unpack(std::span<const float> state) const;

  const bool is_local_, is_plain_;
  const std::size_t declared_;
  const ParameterLayout layout_;
  std::vector<Tensor> by_gradient_, by_change_;
  std::string terms_;
  std::size_t parameter_bytes_ = 0;  // in by_gradient_
  std::size_t first_anchored_ = 0;
  FloatBuffer anchor_, input_;
  std::unique_ptr<ServerOptimizer> optimizer_;
  std::vector<std::size_t> moment_sizes_;
};

}  // namespace gossamer
