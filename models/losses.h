#pragma once

#include <ATen/core/Tensor.h>

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "core/options.h"
#include "models/descriptions.h"

namespace gossamer {

// Mean loss over labels: (logits [n, classes], labels [n]) -> scalar. Thread-safe.
using Loss = std::function<at::Tensor(const at::Tensor& logits, const at::Tensor& labels)>;

// model.loss of a batch's logits. While a model trains, model.label_smoothing of each label is spread evenly
// over all classes; what evaluation says stays comparable. Not thread-safe.
class ModelLoss {
 public:
  // Throws ConfigError for smoothing with another loss than cross_entropy.
  explicit ModelLoss(const Options& options);
  at::Tensor operator()(const at::Tensor& logits, const at::Tensor& labels, bool training) const;
  // With Model::class_weights(), which only count in training.
  at::Tensor operator()(const at::Tensor& logits, const at::Tensor& labels, bool training,
                        std::span<const float> class_weights) const;
  // For Model::summed_loss().
  at::Tensor summed(const at::Tensor& logits, const at::Tensor& labels, std::int64_t examples, bool training,
                    std::span<const float> class_weights) const;
  double smoothing() const noexcept { return smoothing_; }

 private:
  bool ignores_some(const at::Tensor& labels) const;
  // 0 for an ignored label.
  at::Tensor per_label(const at::Tensor& logits, const at::Tensor& labels, bool training,
                       std::span<const float> class_weights) const;
  const at::Tensor& weights_on(at::Device device, std::span<const float> class_weights) const;

  Loss loss_, per_label_;
  double smoothing_;
  bool may_ignore_ = false;
  // The last class weights, so that a GPU gets them once.
  mutable std::vector<float> last_weights_;
  mutable at::Tensor weights_;
};

// model.loss = module: the method loss() of model.file, and no ModelLoss.
bool has_own_loss(const Options& options);

// Whether the model has one output for two classes: the logit of the second.
bool has_one_logit(const Options& options);
// One logit per class: such an output z becomes (0, z), and any other stays.
at::Tensor class_logits(const at::Tensor& outputs, std::int64_t classes);

// Labels that are numbers (data.target = number), as floats. They travel as the bits of these.
at::Tensor numbers_in(const at::Tensor& labels);

// Requires a name of loss_names().
Loss find_loss(const std::string& name);

}  // namespace gossamer
