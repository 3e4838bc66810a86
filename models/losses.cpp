#include "models/losses.h"

#include <torch/torch.h>

#include <algorithm>
#include <stdexcept>

#include "core/error.h"
#include "datasets/arrays/array_options.h"
#include "datasets/dataset.h"
#include "gpu/libtorch/torch_gpu.h"
#include "models/layers.h"

namespace gossamer {
namespace {

at::Tensor nll(const at::Tensor& log_probabilities, const at::Tensor& labels) {
  return at::nll_loss(log_probabilities, labels);
}

at::Tensor nll_per_label(const at::Tensor& log_probabilities, const at::Tensor& labels) {
  return at::nll_loss(log_probabilities, labels, {}, at::Reduction::None);
}

at::Tensor cross_entropy_per_label(const at::Tensor& logits, const at::Tensor& labels) {
  return nll_per_label(at::log_softmax(logits, 1), labels);
}

// A built-in model gives all labels of an example in one row.
at::Tensor row_per_label(const at::Tensor& logits, const at::Tensor& labels) {
  return logits.size(0) == labels.numel() ? logits : logits.reshape({labels.numel(), -1});
}

// The softmax of (0, z) is the sigmoid of z.
at::Tensor binary_per_label(const at::Tensor& logits, const at::Tensor& labels) {
  return cross_entropy_per_label(class_logits(row_per_label(logits, labels), 2), labels);
}

at::Tensor binary_loss(const at::Tensor& logits, const at::Tensor& labels) {
  return softmax_cross_entropy(class_logits(row_per_label(logits, labels), 2), labels);
}

at::Tensor one_hot_like(const at::Tensor& outputs, const at::Tensor& labels) {
  return at::zeros(outputs.sizes(), outputs.options()).scatter_(1, labels.unsqueeze(1), 1.0);
}

at::Tensor mse(const at::Tensor& outputs, const at::Tensor& labels) {
  return at::mse_loss(outputs, one_hot_like(outputs, labels));
}

at::Tensor mse_per_label(const at::Tensor& outputs, const at::Tensor& labels) {
  return at::mse_loss(outputs, one_hot_like(outputs, labels), at::Reduction::None).mean(1);
}

at::Tensor squared_error(const at::Tensor& outputs, const at::Tensor& labels) {
  return at::mse_loss(outputs.reshape({-1}), numbers_in(labels));
}

struct NamedLoss {
  const char* name;
  at::Tensor (*compute)(const at::Tensor&, const at::Tensor&);
  at::Tensor (*per_label)(const at::Tensor&, const at::Tensor&);  // null for numbers
};
constexpr NamedLoss kLosses[] = {{"cross_entropy", softmax_cross_entropy, cross_entropy_per_label},
                                 {"mse", mse, mse_per_label},
                                 {"nll", nll, nll_per_label},
                                 {"squared_error", squared_error, nullptr},
                                 {"binary_cross_entropy", binary_loss, binary_per_label}};

const NamedLoss& named_loss(const std::string& name) {
  for (const NamedLoss& loss : kLosses) {
    if (name == loss.name) return loss;
  }
  throw std::logic_error("no loss is called " + name);
}

}  // namespace

ModelLoss::ModelLoss(const Options& options)
    : loss_(find_loss(options.text("model.loss"))),
      per_label_(named_loss(options.text("model.loss")).per_label),
      smoothing_(options.real("model.label_smoothing")) {
  if (smoothing_ > 0 && options.text("model.loss") != "cross_entropy")
    throw ConfigError(
        "model.label_smoothing = " + options.raw("model.label_smoothing") +
        ": only used with model.loss = cross_entropy, but model.loss = " + options.text("model.loss"));
  may_ignore_ = options.schema().find("data.target") != nullptr && has_class_arrays(options);
}

at::Tensor ModelLoss::operator()(const at::Tensor& logits, const at::Tensor& labels, bool training) const {
  return (*this)(logits, labels, training, {});
}

at::Tensor ModelLoss::operator()(const at::Tensor& logits, const at::Tensor& labels, bool training,
                                 std::span<const float> class_weights) const {
  if (logits.scalar_type() == at::kBFloat16) return (*this)(logits.to(at::kFloat), labels, training, class_weights);
  // PyTorch's mean over no label at all is NaN, which would put the client out.
  if (ignores_some(labels))
    return per_label(logits, labels, training, class_weights).sum() /
           labels.ne(kIgnoredLabel).sum().clamp_min(1);
  if (training && !class_weights.empty()) return per_label(logits, labels, training, class_weights).mean();
  const at::Tensor loss = loss_(logits, labels);
  if (!training || smoothing_ == 0) return loss;
  return loss * (1 - smoothing_) - at::log_softmax(logits, 1).mean() * smoothing_;
}

at::Tensor ModelLoss::summed(const at::Tensor& logits, const at::Tensor& labels, std::int64_t examples,
                             bool training, std::span<const float> class_weights) const {
  if (!ignores_some(labels)) return (*this)(logits, labels, training, class_weights) * examples;
  const at::Tensor counts = labels.ne(kIgnoredLabel).view({examples, -1}).sum(1).clamp_min(1);
  return (per_label(logits, labels, training, class_weights).view({examples, -1}).sum(1) / counts).sum();
}

bool ModelLoss::ignores_some(const at::Tensor& labels) const {
  // The host would have to wait for a device.
  return may_ignore_ && (!labels.is_cpu() || labels.eq(kIgnoredLabel).any().item<bool>());
}

at::Tensor ModelLoss::per_label(const at::Tensor& logits, const at::Tensor& labels, bool training,
                                std::span<const float> class_weights) const {
  const at::Tensor classes = may_ignore_ ? labels.clamp_min(0) : labels;
  at::Tensor losses = per_label_(logits, classes);
  if (training && smoothing_ != 0)
    losses = losses * (1 - smoothing_) - at::log_softmax(logits, 1).mean(1) * smoothing_;
  if (training && !class_weights.empty())
    losses = losses * weights_on(labels.device(), class_weights).index_select(0, classes);
  return may_ignore_ ? losses.masked_fill(labels.eq(kIgnoredLabel), 0) : losses;
}

const at::Tensor& ModelLoss::weights_on(at::Device device, std::span<const float> class_weights) const {
  if (!weights_.defined() || weights_.device() != device ||
      !std::ranges::equal(class_weights, last_weights_)) {
    weights_ = upload(tensor_of(class_weights).clone(), device);
    last_weights_.assign(class_weights.begin(), class_weights.end());
  }
  return weights_;
}

bool has_own_loss(const Options& options) { return options.text("model.loss") == "module"; }

bool has_one_logit(const Options& options) { return options.text("model.loss") == "binary_cross_entropy"; }

at::Tensor class_logits(const at::Tensor& outputs, std::int64_t classes) {
  if (classes != 2 || outputs.size(1) != 1) return outputs;
  return at::cat({at::zeros_like(outputs), outputs}, 1);
}

at::Tensor numbers_in(const at::Tensor& labels) { return labels.to(at::kInt).view(at::kFloat); }

Loss find_loss(const std::string& name) { return named_loss(name).compute; }

}  // namespace gossamer
