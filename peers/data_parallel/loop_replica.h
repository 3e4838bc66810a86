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

// An error in a call from the user's training loop.
struct LoopError : std::runtime_error {
  enum class Cause : std::uint8_t { call, tensor, value };

  LoopError(Cause of, const std::string& what) : std::runtime_error(what), cause(of) {}
  Cause cause;
};

// Converts between a peer's model and its all-reduce vector. The vector has the parameters' gradients, or
// with local steps their changes, and then the buffers' changes. Changes count from the anchor: the values
// after the last all-reduce, which are equal at all members. Invalid calls throw LoopError.
class LoopReplica {
 public:
  using Data = void* const*;  // a pointer per declared tensor
  struct Model {
    std::vector<TensorSpec> tensors;               // without frozen tensors, sorted by role and name
    std::string frozen_checksum;                   // empty if no tensor is frozen
    std::map<std::string, std::size_t> indices{};  // each tensor's index in `data`, by name
    std::vector<void*> data{};
  };

  // `is_local`: peers take local steps.
  LoopReplica(const Options& options, bool is_local, const Model& model);

  const ParameterLayout& layout() const noexcept { return layout_; }
  // Returns the text that peers compare: names, types, shapes, and the checksum of the frozen values.
  const std::string& terms() const noexcept { return terms_; }
  // Returns whether the all-reduce is uncompressed. Its vector is then weighted, and ends with the weight.
  bool is_uncompressed() const noexcept { return is_plain_; }

  // Returns the all-reduce vector, valid until the next call. NaN or Inf resets the model to the anchor.
  std::span<const float> all_reduce_input(Data model, Data gradients, float weight);
  // Writes all_reduce_input()'s vector into `vector`, for a replica without buffers. Accepts any value, and
  // may run on another thread. Unless is_uncompressed(), divides gradients by `scale`, and zeroes a
  // non-finite one, with a 1 in `overflows` (per declared tensor). Returns whether any other gradient counts.
  bool read_gradients(Data gradients, float weight, float scale, std::span<float> vector,
                      std::span<float> overflows) const;
  std::size_t input_floats() const noexcept { return input_.size(); }
  std::uint64_t checksum_of_parameters(Data model) const;
  // Returns a flag per declared tensor: whether the sum has a gradient for it.
  std::vector<std::uint8_t> gradient_flags(std::span<const float> sum) const;
  // Applies a sum. Unless is_uncompressed(), multiplies gradients by `scale`. The model keeps `own_share` of
  // itself.
  void apply(std::span<const float> sum, Data model, Data gradients, float scale, float own_share,
             std::span<const float> overflows);

  // Returns the state for a newcomer, with the loop's own bytes at its end.
  FloatBuffer pack(Data model, std::span<const std::byte> of_loop) const;
  // Returns the loop's bytes in a state from pack(). Throws RunError if the state has the wrong length.
  std::span<const std::byte> loop_bytes_in_state(std::span<const float> state) const;
  // Loads a state from pack() into the model. Requires a state that loop_bytes_in_state() accepts.
  void adopt(std::span<const float> state, Data model);

  // Returns the moments of server.optimizer, concatenated.
  FloatBuffer moments() const;
  void restore(std::span<const float> moments);
  std::size_t moment_floats() const noexcept;

 private:
  struct Tensor {
    const TensorSpec& spec;
    std::size_t index;  // the position among the declared tensors
  };
  struct PackedState {
    std::span<const float> anchor, moments;
    std::span<const std::byte> parameters, of_loop;
  };

  std::span<std::byte> bytes_of(const Tensor& tensor, Data data) const;
  std::span<float> anchor_of(const Tensor& tensor);
  void read(const Tensor& tensor, Data data, std::span<const float> anchor, float factor);
  void copy_anchor_to_model(Data model);
  void mix_with_anchor(Data model, float own_share);
  PackedState unpack(std::span<const float> state) const;

  const bool is_local_, is_plain_;
  const std::size_t declared_;
  const ParameterLayout layout_;
  std::vector<Tensor> by_gradient_, by_change_;
  std::string terms_;
  std::size_t parameter_bytes_ = 0;  // the size of the tensors in by_gradient_
  std::size_t first_anchored_ = 0;
  FloatBuffer anchor_, input_;
  std::unique_ptr<ServerOptimizer> optimizer_;
  std::vector<std::size_t> moment_sizes_;
};

}  // namespace gossamer
