#pragma once

#include <ATen/core/Tensor.h>

#include <map>
#include <memory>
#include <span>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "core/layout.h"
#include "core/rng.h"

namespace gossamer {

class Objective;

using NamedTensors = std::vector<std::pair<std::string, at::Tensor>>;

// Whether a file may have a last layer with another number of outputs. The model then keeps its own.
enum class NewHead { refused, allowed };

// A layer of a network that is a plain stack: a dense layer (weight [out, in]) or a convolution of stride 1
// (weight [out, in, kernel, kernel]), then ReLU, and behind a convolution a max-pool of 2x2.
struct StackLayer {
  at::Tensor weight, bias;  // parameters of the model, in layout order: weight, bias, weight, bias, ...
  std::int64_t padding = 0;
  bool relu = false;
  bool pool = false;
};

// One use of a layer's weight in a forward pass, for gradients of single examples. Rows, images and tokens of
// one example lie side by side, and every example has as many of them.
struct LayerTrace {
  // expanded: any other use. `output` is the weight once per example, and `delta` holds their gradients.
  enum class Kind { dense, convolution, embedding, expanded };
  Kind kind;
  at::Tensor weight, bias;               // parameters of the model; the bias may be undefined
  std::int64_t padding = 0, stride = 1;  // of a convolution, the same along both axes
  // dense: [rows, in]; convolution: [examples, in, height, width]; embedding: token indices, [examples,
  // tokens].
  at::Tensor input{};
  // What the layer computed, before any activation, and the gradient of the examples' summed losses with
  // respect to it: [rows, out], [examples, out, height, width] or [examples, tokens, width].
  at::Tensor output{}, delta{};
};

// What the trial of a user's module has found. Built-in models have the defaults.
struct ModelTraits {
  std::string misfit{};  // why forward() gives no prediction of the labels; its result is then only for loss()
  bool has_loss = true;
  bool has_metrics = false;            // its own metrics replace accuracy and the like
  std::vector<std::string> metrics{};  // their names; unknown to a process without data
  bool evaluates_with_gradients = false;
  std::vector<std::string> fixed_buffers{};  // that training does not change, such as a frozen batch norm's
  bool ignores_labels = true;  // its loss leaves out the labels that stand for data.ignore_index

  bool predicts() const noexcept { return misfit.empty(); }
  // Whether an evaluation computes accuracy and the like from its prediction.
  bool is_scored() const noexcept { return predicts() && !has_metrics; }
};

// A torch module whose parameters and float buffers are views into one flat vector (values()), in the order
// of layout(). Reading or writing values() reads or writes the module; nothing is ever copied between them.
// Not thread-safe: one replica a trainer thread.
class Model {
 public:
  virtual ~Model() = default;
  Model(const Model&) = delete;
  Model& operator=(const Model&) = delete;

  const std::shared_ptr<const ParameterLayout>& layout() const noexcept { return layout_; }
  std::span<float> values() noexcept { return {values_.data(), values_.size()}; }
  std::span<const float> values() const noexcept { return {values_.data(), values_.size()}; }
  // Lets tensors travel with the model that the module does not know: at the end of layout() and values(), 0
  // at first.
  void add_companions(std::vector<TensorSpec> companions);
  // Tensors stay with each client if their name, or a part of it behind a dot, begins with one of these. Throws
  // ConfigError if one of them names no tensor.
  void set_personal(const std::vector<std::string>& prefixes);
  // Parameters and float buffers become views into values() again, and lose their gradients.
  void return_to_values();
  // Parameters and float buffers become views into other floats, layout().size() of them; with values(), into
  // the model's own again. Gradients stay.
  void view_into(std::span<float> values);
  // The same for a model that is only evaluated or saved: parameters become views into `values`, which nobody
  // writes, and buffers, which a module may change at any time, get copies.
  void show(std::span<const float> values);
  // Frees the model's own floats. From here on it is of use after show() only.
  void drop_values();
  // The trained tensors, views into values(), in layout order. Their gradients are undefined between steps.
  std::vector<at::Tensor>& parameters() noexcept { return parameters_; }

  // Logits, [batch, classes] or [batch * labels, classes], for a contiguous batch of features,
  // [batch, shape.features...]: floats for pixels and reals, 64-bit indices for tokens.
  virtual at::Tensor forward(const at::Tensor& features) = 0;
  // Mean loss over the labels of a batch: logits from forward(), [batch] or [batch * labels] 64-bit labels.
  virtual at::Tensor loss(const at::Tensor& logits, const at::Tensor& labels) = 0;
  // The sum of the losses that so many examples have, each as a batch of its own. With ignored labels that is
  // no multiple of loss().
  virtual at::Tensor summed_loss(const at::Tensor& logits, const at::Tensor& labels, std::int64_t examples) {
    return loss(logits, labels).mul(examples);
  }
  // The model's own metrics of the latest forward(), as means over its batch. Call it before loss().
  virtual std::map<std::string, double> metrics(const at::Tensor& /*labels*/) { return {}; }
  const ModelTraits& traits() const noexcept { return traits_; }
  // Features that forward() accepts, the same with each call. Undefined if it accepts any.
  virtual at::Tensor trial_features(std::int64_t) const { return {}; }
  // The layers of a model that is a plain stack under mean softmax cross-entropy, which a trainer can
  // differentiate without autograd; empty for any other model. Equal to forward() and loss() up to the order
  // of additions.
  virtual std::vector<StackLayer> stack() const { return {}; }
  // How far its loss spreads each label over all classes while it trains, 0 .. 1; for who differentiates
  // stack().
  virtual double label_smoothing() const { return 0; }
  // While it trains, each label's loss is multiplied by the weight of its class, which is above 0; the mean
  // is still over the number of labels. Empty: no weights.
  void set_class_weights(const std::vector<float>& weights) { class_weights_ = weights; }
  std::span<const float> class_weights() const noexcept { return class_weights_; }
  // Training minimises this in place of loss() of forward(); null: nothing else.
  void set_objective(std::shared_ptr<Objective> objective) noexcept { objective_ = std::move(objective); }
  Objective* objective() const noexcept { return objective_.get(); }
  // Parameters, frozen tensors and float buffers, as views in the order of layout().
  const std::vector<at::Tensor>& tensors() const noexcept { return tensors_; }
  // Whether forward_traced() works.
  virtual bool traces_layers() const { return false; }
  // forward() that takes the parameters for constants and adds to `traces`, for every use of one, its layer
  // without the delta; autograd differentiates the logits with respect to the traces' outputs. Requires that
  // gradients are enabled. Throws std::logic_error if neither traces_layers() nor
  // examples_to_trace() offers it.
  virtual at::Tensor forward_traced(const at::Tensor& features, std::vector<LayerTrace>& traces) {
    static_cast<void>(features), static_cast<void>(traces);
    throw std::logic_error("this model does not trace its layers");
  }
  // Defined if forward_traced() is worth a trial although traces_layers() is false: a few random examples,
  // the same with each call. It may then throw for any batch, with the reason.
  virtual at::Tensor examples_to_trace() const { return {}; }
  // Training (the initial state) or evaluation: what dropout, random crops and batch norm do.
  virtual void set_training(bool training) = 0;
  // What a user should know before training; mostly empty.
  virtual std::string warning() const { return {}; }
  // The fewest examples that it can train on at a time: 2 where batch norm would see a single value of one.
  virtual std::int64_t smallest_batch() { return 1; }
  // The stream that dropout and random crops draw from until the next call. A trainer gives one per task, so
  // that what a client draws depends neither on the thread nor on who trained on this replica before.
  // For the same reason it calls reset_local_state().
  void set_randomness(const Rng& rng) noexcept {
    randomness_ = rng;
    reset_local_state();
  }
  // Undoes the changes that training has made outside of values(), such as to the counters of a module.
  virtual void reset_local_state() noexcept {}

  // Writes the module, with its current values, as a file that Python's torch.load() (a state_dict) or, for
  // a TorchScript module, torch.jit.load() reads. An existing file is replaced as a whole or, on failure,
  // left alone. Throws RunError where it cannot be written.
  virtual void save(const std::string& path) const = 0;
  // Reads values that save() wrote, or Python for the same module. Throws FileError for a file that is
  // missing or corrupt, or whose tensors differ from this model's in name, shape or type; the model is then
  // unchanged.
  void load(const std::string& path) { load_tensors(path, NewHead::refused); }
  // The same, but a head may be new. Returns the tensors that are not loaded for that reason.
  virtual std::vector<std::string> load_tensors(const std::string& path, NewHead head) = 0;

 protected:
  Model() = default;
  // Moves every parameter and float buffer into one flat vector and leaves views behind. Called once, by the
  // constructor of the concrete model, outside of InferenceMode.
  void adopt(const NamedTensors& parameters, const NamedTensors& buffers, const NamedTensors& frozen = {});
  Rng& randomness() noexcept { return randomness_; }

  ModelTraits traits_;

 private:
  std::shared_ptr<const ParameterLayout> layout_;
  FloatBuffer values_;
  std::vector<at::Tensor> tensors_;  // in layout order
  std::vector<at::Tensor> parameters_;
  Rng randomness_{0, Purpose::augmentation};
  std::vector<float> class_weights_;
  std::shared_ptr<Objective> objective_;
};

}  // namespace gossamer
