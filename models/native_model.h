#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/options.h"
#include "datasets/dataset.h"
#include "models/losses.h"
#include "models/model.h"
#include "models/networks/example_checks.h"

namespace gossamer {

// Base of the models written here. A model declares its tensors in its constructor, with the names that the
// same network has as a Python module, calls seal(), and computes forward() with plain functions on them.
class NativeModel : public Model {
 public:
  at::Tensor loss(const at::Tensor& logits, const at::Tensor& labels) override {
    return loss_(logits, labels, training_, class_weights());
  }
  at::Tensor summed_loss(const at::Tensor& logits, const at::Tensor& labels, std::int64_t examples) override {
    return loss_.summed(logits, labels, examples, training_, class_weights());
  }
  double label_smoothing() const override { return loss_.smoothing(); }
  std::vector<StackLayer> stack() const final {
    return cross_entropy_ && objective() == nullptr ? layers() : std::vector<StackLayer>{};
  }
  bool traces_layers() const override { return true; }
  at::Tensor forward_traced(const at::Tensor& features, std::vector<LayerTrace>& traces) override;
  void set_training(bool training) override { training_ = training; }
  void save(const std::string& path) const override;
  std::vector<std::string> load_tensors(const std::string& path, NewHead head) override;

 protected:
  // Reads run.seed and model.loss.
  explicit NativeModel(const Options& options);

  // A parameter drawn from U(-bound, bound), N(0, 1) or set to a constant. Each tensor has a random stream of
  // its own, named by its position, so that values depend on run.seed alone.
  at::Tensor uniform(const std::string& name, std::vector<std::int64_t> shape, double bound);
  at::Tensor normal(const std::string& name, std::vector<std::int64_t> shape);
  at::Tensor constant(const std::string& name, std::vector<std::int64_t> shape, float value);
  // A float buffer, and an integer counter that stays out of the flat vector.
  at::Tensor buffer(const std::string& name, std::vector<std::int64_t> shape, float value);
  at::Tensor counter(const std::string& name);
  // The next parameter takes this position's stream: a part of a model then begins as it does in the whole.
  void set_next_stream(std::uint64_t position) noexcept { next_stream_ = position; }
  // Throws ConfigError if a dense layer of this size cannot be trained in the free memory.
  static void require_room(const std::string& name, std::int64_t in, std::int64_t out);

  // A dense layer [out, in] or a convolution [out, in, kernel, kernel], as <name>.weight and <name>.bias,
  // both from U(-1/sqrt(fan_in), 1/sqrt(fan_in)): PyTorch's default.
  struct Layer {
    at::Tensor weight, bias;
  };
  Layer dense_layer(const std::string& name, std::int64_t in, std::int64_t out);

  // How forward() applies its layers; see layers.h. Traced where forward_traced() calls it.
  at::Tensor apply_dense(const at::Tensor& x, const Layer& layer) const;
  at::Tensor apply_dense_relu(const at::Tensor& x, const Layer& layer) const;
  at::Tensor apply_convolution(const at::Tensor& x, const Layer& layer, std::int64_t padding = 0,
                               std::int64_t stride = 1) const;
  // With a max-pool of 2x2 and a ReLU behind it.
  at::Tensor apply_pooled_convolution(const at::Tensor& x, const Layer& layer, std::int64_t padding = 0) const;
  // [n, tokens] indices -> [n, tokens, width].
  at::Tensor apply_embedding(const at::Tensor& tokens, const at::Tensor& weight) const;
  // A trace is being made: layers of another kind are computed from constant weights, and noted.
  bool tracing() const noexcept { return traces_ != nullptr; }
  // Returns trace.output, which autograd can differentiate with respect to.
  at::Tensor note(LayerTrace trace) const;

  // What forward() computes, where that is a plain stack.
  virtual std::vector<StackLayer> layers() const { return {}; }

  // Turns the declared tensors into views of the flat vector.
  void seal();
  bool training() const noexcept { return training_; }

 private:
  Rng next_stream();
  at::Tensor declare(const std::string& name, at::Tensor tensor);

  std::uint64_t seed_;
  ModelLoss loss_;
  bool cross_entropy_;
  bool training_ = true;
  std::vector<LayerTrace>* traces_ = nullptr;  // of forward_traced(), during its call
  NamedTensors parameters_;
  NamedTensors buffers_;
  NamedTensors state_;  // everything, in the order of declaration: the state_dict
  std::uint64_t next_stream_ = 0;
};

}  // namespace gossamer
