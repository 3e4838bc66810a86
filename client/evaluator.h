#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "core/evaluator.h"
#include "datasets/dataset.h"
#include "models/models.h"

namespace gossamer {

struct TargetScale;

// The sums behind all measures of a model on labelled examples, in batches of fixed bounds: batch i is the
// examples [i * kBatch, (i + 1) * kBatch), so parts that are evaluated on different threads and added up in
// the order of their batches give the same sums as one pass. Uses the replica it was given, which it leaves
// in training mode; one thread at a time.
class Evaluator {
 public:
  // 100 images of 28x28 as floats are 314 kB, which a core's second-level cache holds.
  static constexpr std::int64_t kBatch = 100;

  // `model` outlives the evaluator. Each call takes it to `device`.
  Evaluator(Model& model, std::shared_ptr<const ExampleSet> examples, at::Device device = at::kCPU);

  std::int64_t batches() const { return (examples_->size() + kBatch - 1) / kBatch; }
  // The replica takes these values over, for the calls of evaluate_batch() that follow.
  void load(std::span<const float> values);
  // Called with every batch from here on: [n, classes] floats and [n] class indices, without ignored ones.
  using Watcher = std::function<void(const at::Tensor& logits, const at::Tensor& labels)>;
  void watch(Watcher watcher);  // throws ConfigError if the model gives no predictions
  Evaluation evaluate_batch(std::int64_t batch);

  // All batches, with these values, which are not copied, or with those that the replica has.
  Evaluation evaluate(std::span<const float> values);
  Evaluation evaluate();
  // `use` may evaluate any batches with these values, which go to the device once.
  using Measure = std::function<Evaluation(std::int64_t batch)>;
  void with_values(std::span<const float> values, const std::function<void(const Measure&)>& use);

 private:
  at::Tensor gather(std::int64_t first, std::int64_t end);
  void measure_variance();
  Evaluation measure_batch(std::int64_t batch);
  Evaluation take_own_measures(const at::Tensor& features, const at::Tensor& labels);
  Evaluation evaluate_part(const at::Tensor& features, const at::Tensor& all_labels);

  Model& model_;
  std::shared_ptr<const ExampleSet> examples_;
  at::Device device_;
  at::Tensor features_, labels_;
  Watcher watcher_;
  std::set<std::string> not_finite_;  // own metrics that a warning has named
  std::optional<double> variance_;  // for numbers, whose scale may be settled late
  std::vector<double> offsets_;     // per number of an example: its mean less that of all
};

// An evaluation on data.test_of(client), or without a client on data.test(), with its errors in the units of
// the user's files (data.standardize_target). The loss stays in those of the model.
Evaluation in_units(Evaluation evaluation, const FederatedData& data, std::optional<ClientId> client);
Evaluation in_units(Evaluation evaluation, const TargetScale& scale);

// Throws ConfigError if run.metric does not apply to such examples.
void check_metric(const Options& options, const ExampleShape& shape);
// The same for any model.
void check_metric(const Options& options, const ExampleShape& shape, const ModelTraits& traits);

}  // namespace gossamer
