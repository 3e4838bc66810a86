#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "core/options.h"
#include "datasets/dataset.h"

// The built-in models as plain data, without libtorch and without weights. NetworkModel (network_model.h)
// computes from it, so cuts, export and pruning see exactly the model that is trained.
namespace gossamer {

std::int64_t element_count(const std::vector<std::int64_t>& shape);

struct NetworkTensor {
  // A counter is a 64-bit integer that only the state_dict has.
  enum class Role : std::uint8_t { parameter, buffer, counter };
  enum class Start : std::uint8_t { uniform, normal, constant };

  std::string name;  // as in the model's file
  std::vector<std::int64_t> shape;
  Role role = Role::parameter;
  Start start = Start::constant;
  double value = 0;          // initial constant, or the bound of U(-value, value)
  std::uint64_t stream = 0;  // random stream of a parameter's initial values: its index among parameters

  std::int64_t size() const;
};

// The name of a network's input among the operations' outputs.
inline constexpr const char* kNetworkInput = "input";
inline constexpr double kNormEpsilon = 1e-5;

struct Operation {
  // The operators. Shapes are per example. Brackets list the operation's `tensors`, in PyTorch's shapes.
  enum class Kind : std::uint8_t {
    reshape,      // to `shape`, in row-major order
    crop,         // {channels, kernel, kernel}: at random in training, else from (extent - kernel) / 2 on
    convolution,  // [weight] or [weight, bias]; kernel, stride, padding
    dense,        // [weight, bias], along the last axis
    batch_norm,   // [weight, bias, running_mean, running_var]
    relu,
    tanh,
    max_pool,   // kernel, stride; no padding, rounded down
    add,        // two inputs
    mean,       // {channels, height, width} -> {channels}
    dropout,    // rate; nothing in evaluation
    embedding,  // [weight]; {tokens} -> {tokens, width}
    lstm,  // [weight_ih, weight_hh, bias_ih, bias_hh]; one layer from zeros, {steps, in} -> {steps, width}
  };

  Kind kind;
  std::string name;                   // unique; also names its output: conv1, conv1.relu, conv1.pool
  std::vector<std::string> inputs{};  // outputs of this block, or the block's input
  std::vector<std::int64_t> shape{};  // shape of the output
  std::vector<std::string> tensors{};
  std::int64_t kernel = 0, stride = 1, padding = 0;
  double rate = 0;
};

// Returns whether the operation is a convolution or a dense layer, with a weight row per output channel.
bool is_dense_or_convolution(const Operation& operation);

// A group of operations, such as a residual block. Only its last output passes to the next block.
struct Block {
  std::string name;                    // such as conv1, fc2, layer3.0
  std::vector<NetworkTensor> tensors;  // in the order of the state_dict
  std::vector<Operation> operations;   // in topological order

  const std::vector<std::int64_t>& output_shape() const { return operations.back().shape; }
};

// The blocks [first, end).
struct BlockRange {
  std::size_t first = 0, end = 0;

  bool operator==(const BlockRange&) const = default;
};

struct Network {
  std::vector<std::int64_t> input;  // shape of one example (ExampleShape::features)
  bool reads_tokens = false;        // the input is 64-bit indices, not floats
  std::vector<Block> blocks;        // the last one gives the logits

  BlockRange whole() const noexcept { return {0, blocks.size()}; }
  // Look up by name, and throw std::out_of_range for an unknown one. shape_of() also accepts kNetworkInput.
  const NetworkTensor& tensor(const std::string& name) const;
  const Operation& operation(const std::string& name) const;
  const std::vector<std::int64_t>& shape_of(const std::string& output) const;
  // Returns the multiplications of a convolution, dense layer or LSTM in one example's forward pass.
  std::int64_t multiplications(const Operation& operation) const;
};

// Returns the network that make_model() builds for model.name and this shape, so with one logit under
// model.loss = binary_cross_entropy. Ignores model.file. Throws ConfigError if the shape does not fit.
Network describe_network(const Options& options, const ExampleShape& shape);

}  // namespace gossamer
