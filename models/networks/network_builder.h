#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "models/networks/network.h"

namespace gossamer {

// Writes a Network from front to back. Each operation reads the output of the one before it. Operations
// without tensors are named after the latest layer: conv1.relu, conv1.pool.
class NetworkBuilder {
 public:
  // The random streams that initialize the parameters are numbered from `first_stream` on.
  explicit NetworkBuilder(std::vector<std::int64_t> input, bool reads_tokens = false,
                          std::uint64_t first_stream = 0);

  // Begins the next block.
  NetworkBuilder& block(const std::string& name);

  struct Window {
    std::int64_t kernel, stride = 1, padding = 0;
  };
  // Add a layer. Weights and biases start as U(-1/sqrt(fan_in), 1/sqrt(fan_in)), PyTorch's default.
  NetworkBuilder& dense(const std::string& name, std::int64_t out);
  NetworkBuilder& convolution(const std::string& name, std::int64_t out, Window window, bool has_bias = true);
  NetworkBuilder& batch_norm(const std::string& name);
  NetworkBuilder& embedding(const std::string& name, std::int64_t tokens, std::int64_t width);
  // Adds layer number `layer` of PyTorch's LSTM `module`, as the operation <module>_l<layer>.
  NetworkBuilder& lstm(const std::string& module, std::int64_t layer, std::int64_t width);

  // Adds a reshape, unless the latest output has this shape already.
  NetworkBuilder& reshape(const std::vector<std::int64_t>& shape);
  NetworkBuilder& flatten();
  NetworkBuilder& crop(std::int64_t size);
  NetworkBuilder& relu();
  NetworkBuilder& tanh();
  NetworkBuilder& max_pool(std::int64_t kernel, std::int64_t stride);
  NetworkBuilder& mean();
  NetworkBuilder& dropout(double rate);

  // Begins a residual shortcut: the operations up to add_shortcut() read the block's input. They run before
  // the block's main path, so that the sum can be fused with the norm in front of it.
  NetworkBuilder& shortcut();
  NetworkBuilder& add_shortcut();

  // The shape of the latest output.
  const std::vector<std::int64_t>& shape() const { return network_.shape_of(latest_); }
  Network finish();

 private:
  NetworkBuilder& append(Operation operation);
  NetworkBuilder& append_without_weights(Operation::Kind kind, const char* suffix,
                                         std::vector<std::int64_t> shape);
  std::string declare(NetworkTensor tensor);
  std::string declare_uniform(const std::string& name, std::vector<std::int64_t> shape, std::int64_t fan_in);

  Network network_;
  std::uint64_t next_stream_;
  std::string latest_ = kNetworkInput, block_input_, layer_;
  std::size_t main_path_ = 0;  // number of operations on the block's main path, while a shortcut is built
};

}  // namespace gossamer
