#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "models/native_model.h"
#include "models/networks/network.h"

namespace gossamer {

// Callbacks that replace tensors in a forward pass. They must not change their argument. Either may be empty.
struct NetworkHooks {
  // Called on each use of a parameter. `index` counts in operation.tensors: 0 is the weight and 1 the bias.
  std::function<at::Tensor(const Operation& operation, std::size_t index, const at::Tensor& tensor)> weight{};
  // Called on each named output, and on kNetworkInput if that is floats. Setting it disables operator fusion.
  std::function<at::Tensor(const std::string& name, const at::Tensor& output)> output{};
};

// Some blocks of a network as a model. Every built-in model is one: dynamic_cast make_model()'s result. It
// holds only these blocks' tensors, with the names and first values that they have in the whole model.
// forward() takes the input of the first block and gives the output of the last one, [batch, shape...].
class NetworkModel final : public NativeModel {
 public:
  // Throws ConfigError if a layer does not fit into memory.
  NetworkModel(const Options& options, Network network, BlockRange blocks);
  ~NetworkModel() override;

  const Network& network() const noexcept { return network_; }
  // Returns a parameter or buffer of the model's blocks, as a view into values(). Throws std::out_of_range.
  const at::Tensor& tensor(const std::string& name) const;
  // Sets the hooks; call it before a trainer is made. With hooks, stack() is empty and traces_layers() false.
  void set_hooks(NetworkHooks hooks);

  at::Tensor forward(const at::Tensor& features) override;
  // Runs the forward pass of only these blocks.
  at::Tensor forward_blocks(const at::Tensor& input, BlockRange blocks);
  // Declares that the next calls of forward() are consecutive parts of one batch of size `examples`. Crops
  // and dropout then draw the same numbers as the whole model does for the whole batch.
  void begin_batch(std::int64_t examples);

  bool traces_layers() const override;
  at::Tensor forward_traced(const at::Tensor& features, std::vector<LayerTrace>& traces) override;
  std::int64_t smallest_batch() override;
  void reset_local_state() noexcept override { examples_left_ = 0; }

 private:
  struct Step;

  std::vector<StackLayer> layers() const override;
  void declare_tensors();
  std::vector<Step> plan(const Block& block) const;
  at::Tensor run_block(std::size_t block, at::Tensor x);
  at::Tensor run(Step& step, const at::Tensor& x, const at::Tensor& other);
  at::Tensor run_convolution(const Step& step, const at::Tensor& x) const;
  at::Tensor run_lstm(const Step& step, const at::Tensor& x) const;
  at::Tensor traced_lstm(const Step& step, const at::Tensor& x) const;
  at::Tensor weight(const Step& step, std::size_t index) const;
  Layer layer_of(const Step& step) const;
  bool has_hooks() const noexcept { return hooks_.weight || hooks_.output; }

  Network network_;
  BlockRange blocks_;
  bool has_norms_ = false, has_draws_ = false;
  NamedTensors named_;
  NetworkHooks hooks_;
  std::vector<std::vector<Step>> steps_;  // the fused steps of each block
  std::int64_t examples_left_ = 0;        // examples still to come of the batch of begin_batch()
};

}  // namespace gossamer
