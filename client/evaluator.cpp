#include "client/evaluator.h"

#include <torch/torch.h>

#include <algorithm>
#include <cmath>
#include <numeric>
#include <stdexcept>

#include "client/gathering.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/metrics/class_scores.h"
#include "core/metrics/followed_metric.h"
#include "core/metrics/measures.h"
#include "core/metrics/metric_reductions.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "datasets/preparation/preparation.h"
#include "gpu/libtorch/gpu_model.h"
#include "gpu/libtorch/turn.h"
#include "models/losses.h"

namespace gossamer {
namespace {

// Returns how many labels are the best guess, and how many are among the kTopClasses best.
std::pair<std::int64_t, std::int64_t> count_correct(const at::Tensor& logits, const at::Tensor& labels) {
  const at::Tensor rows = logits.contiguous();
  const std::int64_t n = rows.size(0), classes = rows.size(1);
  const float* row = rows.data_ptr<float>();
  const std::int64_t* label = labels.data_ptr<std::int64_t>();
  std::int64_t correct = 0, in_top = 0;
  for (std::int64_t i = 0; i < n; ++i, row += classes) {
    // As argmax() would say, the first of equals, without its branches. Beside a NaN nothing is correct.
    const float own = row[label[i]];
    std::int64_t better = 0;
    for (std::int64_t j = 0; j < label[i]; ++j) better += row[j] < own ? 0 : 1;
    for (std::int64_t j = label[i] + 1; j < classes; ++j) better += row[j] <= own ? 0 : 1;
    correct += better == 0 && own == own ? 1 : 0;
    in_top += better < Evaluation::kTopClasses ? 1 : 0;
  }
  return {correct, in_top};
}

// Sum of 1 - (output - number)^2 / variance; an output that is not finite counts 0.
double explained(const at::Tensor& outputs, const at::Tensor& labels, double variance) {
  const at::Tensor errors = outputs.reshape({-1}).sub(numbers_in(labels)).contiguous();
  double sum = 0;
  for (const float error : std::span(errors.data_ptr<float>(), static_cast<std::size_t>(errors.numel()))) {
    const double share = static_cast<double>(error) * static_cast<double>(error) / variance;
    if (std::isfinite(share)) sum += 1 - share;
  }
  return sum;
}

// With several numbers per example, R^2 compares each with its own mean: `offsets` has their differences from
// the mean of all.
NumberSums sum_errors(const at::Tensor& outputs, const at::Tensor& labels, std::span<const double> offsets) {
  const at::Tensor predicted = outputs.contiguous(), numbers = numbers_in(labels).contiguous();
  const float* output = predicted.data_ptr<float>();
  NumberSums sums;
  std::size_t seen = 0;
  for (const float number : std::span(numbers.data_ptr<float>(), static_cast<std::size_t>(numbers.numel()))) {
    const double error = static_cast<double>(*output++) - static_cast<double>(number);
    sums += NumberSums{1, static_cast<double>(number) - offsets[seen++ % offsets.size()], 0, error * error,
                       std::abs(error)};
  }
  return sums;
}

// One score per pixel or token would fill the memory.
bool keeps_scores(const ExampleShape& shape) {
  return !shape.has_label_array() || (shape.is_multi_label && shape.label_extents.size() == 1);
}

// So that large examples, and the logits of a vocabulary or of large images, fit into the memory.
std::int64_t examples_per_pass(const ExampleShape& shape) {
  constexpr std::int64_t kMostFeatures = 1 << 24, kMostLogits = 1 << 22;
  const std::int64_t most = shape.labels == 1 ? Evaluator::kBatch : kMostLogits / shape.labels / shape.classes;
  return std::clamp<std::int64_t>(std::min(most, kMostFeatures / shape.feature_count()), 1, Evaluator::kBatch);
}

// Holds a copy of the model on the device, if that is a GPU.
class EvaluatedOn {
 public:
  EvaluatedOn(Model& model, at::Device device) : turn_(device) {
    if (!device.is_cpu()) on_gpu_.emplace(model.tensors(), *model.layout(), device);
  }

 private:
  GpuTurn turn_;
  std::optional<GpuModel> on_gpu_;
};

// Back to the model's own values, too.
class Shown {
 public:
  Shown(Model& model, std::span<const float> values) : model_(model) { model_.show(values); }
  ~Shown() { model_.view_into(model_.values()); }
  Shown(const Shown&) = delete;
  Shown& operator=(const Shown&) = delete;

 private:
  Model& model_;
};

// Back to training even where a data set throws.
class EvaluationMode {
 public:
  explicit EvaluationMode(Model& model) : model_(model) { model_.set_training(false); }
  ~EvaluationMode() { model_.set_training(true); }
  EvaluationMode(const EvaluationMode&) = delete;
  EvaluationMode& operator=(const EvaluationMode&) = delete;

 private:
  Model& model_;
};

}  // namespace

Evaluator::Evaluator(Model& model, std::shared_ptr<const ExampleSet> examples, at::Device device)
    : model_(model), examples_(std::move(examples)), device_(device) {
  const ExampleShape& shape = examples_->shape();
  std::vector<std::int64_t> extents{examples_per_pass(shape)};
  extents.insert(extents.end(), shape.features.begin(), shape.features.end());
  features_ = at::empty(extents, shape.kind == FeatureKind::tokens ? at::kLong : at::kFloat);
  labels_ = at::empty({extents[0] * shape.labels}, at::kLong);
}

void Evaluator::measure_variance() {
  offsets_.assign(static_cast<std::size_t>(examples_->shape().labels), 0);
  double squares = 0;
  std::size_t seen = 0;
  for (std::int64_t first = 0; first < examples_->size(); first += features_.size(0)) {
    const at::Tensor numbers = numbers_in(gather(first, examples_->size())).contiguous();
    for (const float number :
         std::span(numbers.data_ptr<float>(), static_cast<std::size_t>(numbers.numel()))) {
      double& mean = offsets_[seen % offsets_.size()];
      const std::size_t examples = seen++ / offsets_.size() + 1;
      const double difference = static_cast<double>(number) - mean;
      mean += difference / static_cast<double>(examples);
      squares += difference * (static_cast<double>(number) - mean);
    }
  }
  variance_ = squares / std::max(static_cast<double>(seen), 1.0);
  const double sum = std::accumulate(offsets_.begin(), offsets_.end(), 0.0);
  for (double& offset : offsets_) offset -= sum / static_cast<double>(offsets_.size());
}

void Evaluator::load(std::span<const float> values) {
  if (values.size() != model_.values().size())
    throw std::logic_error("evaluate: values do not fit the model");
  std::ranges::copy(values, model_.values().begin());
}

// The labels of as many of these examples as one pass takes; their features are the first of features_.
at::Tensor Evaluator::gather(std::int64_t first, std::int64_t end) {
  const std::int64_t count = std::min(features_.size(0), end - first);
  std::vector<std::int64_t> indices(static_cast<std::size_t>(count));
  std::iota(indices.begin(), indices.end(), first);
  if (examples_->shape().kind == FeatureKind::tokens) {
    gather_on_cores(*examples_, indices, features_.data_ptr<std::int64_t>(), labels_.data_ptr<std::int64_t>());
  } else {
    gather_on_cores(*examples_, indices, features_.data_ptr<float>(), labels_.data_ptr<std::int64_t>());
  }
  return labels_.narrow(0, 0, count * examples_->shape().labels);
}

Evaluation Evaluator::evaluate_batch(std::int64_t batch) {
  const EvaluatedOn there(model_, device_);
  return measure_batch(batch);
}

Evaluation Evaluator::measure_batch(std::int64_t batch) {
  const ModelTraits& traits = model_.traits();
  if (!traits.has_loss && !traits.has_metrics) return {.has_loss = false, .has_accuracy = false};
  const c10::InferenceMode inference(!traits.evaluates_with_gradients);
  const ExampleShape& shape = examples_->shape();
  const bool is_scored = traits.is_scored() || watcher_;
  if (is_scored && shape.has_numbers() && !variance_) measure_variance();
  const EvaluationMode evaluation_mode(model_);
  const std::int64_t end = std::min((batch + 1) * kBatch, examples_->size());
  Evaluation sum;
  for (std::int64_t first = batch * kBatch; first < end; first += features_.size(0)) {
    const at::Tensor labels = gather(first, end);
    const at::Tensor features = features_.narrow(0, 0, labels.numel() / shape.labels);
    sum += is_scored ? evaluate_part(features, labels) : take_own_measures(features, labels);
  }
  return sum;
}

Evaluation Evaluator::take_own_measures(const at::Tensor& features, const at::Tensor& labels) {
  const ModelTraits& traits = model_.traits();
  Evaluation evaluation;
  evaluation.count = examples_->shape().may_ignore_labels() ? labels.ne(kIgnoredLabel).sum().item<std::int64_t>()
                                                            : features.size(0);
  if (evaluation.count == 0) return evaluation;
  const auto weight = static_cast<double>(evaluation.count);
  const at::Tensor computed = model_.forward(features.to(device_)), there = labels.to(device_);
  evaluation.has_accuracy = false;
  for (const auto& [name, value] : model_.metrics(there)) {
    if (name == "accuracy") {
      if (value < 0 || value > 1) throw ConfigError("the model's metric accuracy = " + shortest(value) + "; expected 0 to 1");
      evaluation.has_accuracy = true;
      evaluation.correct = std::isnan(value) ? 0 : value * weight;
    } else if (std::isfinite(value)) {
      evaluation.metrics[name] = {value * weight, weight};
    } else if (not_finite_.insert(name).second) {
      log_warning("the model's metric " + name + " is not finite for a batch; such batches are left out of its mean");
    }
  }
  evaluation.has_loss = traits.has_loss;
  if (traits.has_loss) evaluation.loss_sum = model_.loss(computed, there).item<double>() * weight;
  return evaluation;
}

void Evaluator::watch(Watcher watcher) {
  if (!model_.traits().predicts())
    throw ConfigError("the model gives no predictions: " + model_.traits().misfit + "; load its weights into your module");
  watcher_ = std::move(watcher);
}

Evaluation Evaluator::evaluate_part(const at::Tensor& features, const at::Tensor& all_labels) {
  const ExampleShape& shape = examples_->shape();
  const at::Tensor computed = model_.forward(features.to(device_));
  const double loss = model_.loss(computed, all_labels.to(device_)).item<double>();
  const at::Tensor outputs = computed.detach().cpu();
  at::Tensor logits = class_logits(outputs.reshape({all_labels.numel(), -1}), shape.classes).contiguous();
  at::Tensor labels = all_labels;
  if (shape.may_ignore_labels() && labels.eq(kIgnoredLabel).any().item<bool>()) {
    const at::Tensor counted = labels.ne(kIgnoredLabel).nonzero().view({-1});
    if (counted.numel() == 0) return {};
    logits = logits.index_select(0, counted);
    labels = labels.index_select(0, counted);
  }
  if (watcher_) watcher_(logits, labels);
  Evaluation evaluation;
  evaluation.count = labels.numel();
  evaluation.loss_sum = loss * static_cast<double>(evaluation.count);
  if (shape.has_numbers()) {
    evaluation.correct = explained(outputs, labels, variance_.value_or(0));
    evaluation.numbers = sum_errors(outputs, labels, offsets_);
    return evaluation;
  }
  const auto [correct, in_top] = count_correct(logits, labels);
  if (shape.classes > Evaluation::kTopClasses) {
    evaluation.ranked = evaluation.count;
    evaluation.in_top = in_top;
  }
  if (shape.kind == FeatureKind::tokens || shape.classes > Evaluation::kMostCountedClasses) {
    evaluation.correct = static_cast<double>(correct);
  } else {
    tally_classes({logits.data_ptr<float>(), static_cast<std::size_t>(logits.numel())},
                  {labels.data_ptr<std::int64_t>(), static_cast<std::size_t>(labels.numel())}, shape.classes,
                  evaluation);
    if (!keeps_scores(shape)) evaluation.unscored = {};
  }
  return evaluation;
}

Evaluation Evaluator::evaluate(std::span<const float> values) {
  Evaluation sum;
  with_values(values, [&](const Measure& measure) {
    for (std::int64_t batch = 0; batch < batches(); ++batch) sum += measure(batch);
  });
  return sum;
}

void Evaluator::with_values(std::span<const float> values, const std::function<void(const Measure&)>& use) {
  if (values.size() != model_.layout()->size())
    throw std::logic_error("evaluate: values do not fit the model");
  const Shown shown(model_, values);
  const EvaluatedOn there(model_, device_);
  use([this](std::int64_t batch) { return measure_batch(batch); });
}

Evaluation Evaluator::evaluate() {
  const EvaluatedOn there(model_, device_);
  Evaluation sum;
  for (std::int64_t batch = 0; batch < batches(); ++batch) sum += measure_batch(batch);
  return sum;
}

Evaluation in_units(Evaluation evaluation, const FederatedData& data, std::optional<ClientId> client) {
  if (evaluation.numbers.count == 0) return evaluation;
  return in_units(std::move(evaluation), data.preparation(client).target);
}

Evaluation in_units(Evaluation evaluation, const TargetScale& scale) {
  NumberSums& sums = evaluation.numbers;
  const double factor = scale.deviation;
  sums = {sums.count, scale.in_units(sums.mean), sums.squares * factor * factor,
          sums.squared_errors * factor * factor, sums.absolute_errors * factor};
  return evaluation;
}

void check_metric(const Options& options, const ExampleShape& shape) {
  check_metric_settings(options, /*is_of_loop=*/false);
  const auto refuse = [&](const std::string& reason) {
    throw ConfigError("run.metric = " + options.text("run.metric") + ": " + reason);
  };
  if (find_metric(options.text("run.metric")) == nullptr) refuse("expected one of " + joined(metric_names()));
  const Metric& metric = *find_metric(options.text("run.metric"));
  if (metric.target == Metric::Target::numbers && !shape.has_numbers())
    refuse(
        "is for data.target = number; use accuracy, loss, auc, average_precision, balanced_accuracy or f1");
  if (metric.target != Metric::Target::classes) return;
  if (shape.has_numbers())
    refuse("with data.target = number there are no classes; use r2, rmse, mae or loss");
  if (metric.value == &Measures::top5_accuracy) {
    if (shape.classes <= Evaluation::kTopClasses) refuse("needs more than five classes; use accuracy");
    return;
  }
  if (shape.kind == FeatureKind::tokens) refuse("is not computed for text; use accuracy or loss");
  const bool by_scores = metric.value == &Measures::auc || metric.value == &Measures::mean_site_auc ||
                         metric.value == &Measures::average_precision;
  if (by_scores && !keeps_scores(shape))
    refuse(
        "is not computed for a label per pixel or token; use accuracy, loss, balanced_accuracy, f1 or iou");
  const std::int64_t most = by_scores ? Evaluation::kMostScoredClasses : Evaluation::kMostCountedClasses;
  if (shape.classes > most)
    refuse("is computed for up to " + std::to_string(most) + " classes, and the data has " +
           std::to_string(shape.classes) + "; use accuracy or loss");
}

void check_metric(const Options& options, const ExampleShape& shape, const ModelTraits& traits) {
  const bool has_loop = is_added(options, "algorithm.name");
  const MetricReductions reductions(options);
  for (const std::string& own : traits.metrics) {
    if (reductions.given().contains(own) && reductions.of(own) != Reduction::mean)
      throw ConfigError("run.reduce = " + options.text("run.reduce") + ": the model's metric " + own + " is a mean over examples; leave it out");
  }
  if (followed_metric(options, has_loop).is_of_training) return;
  if (traits.is_scored()) return check_metric(options, shape);
  std::vector<std::string> names = traits.metrics;
  if (traits.has_loss) names.emplace_back("loss");
  const std::string& name = options.text("run.metric");
  const bool is_unknown_here = traits.has_metrics && traits.metrics.empty();
  if (is_unknown_here || !options.chosen("run.metric") || std::ranges::count(names, name) > 0) return;
  if (has_loop) names.emplace_back("train_NAME for one of the loop");
  throw ConfigError("run.metric = " + name + ": " + (traits.has_metrics ? "the model has metrics of its own" : traits.misfit) +
                    "; expected " + joined(names));
}

}  // namespace gossamer
