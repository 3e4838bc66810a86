#include "cli/init/module_trial.h"

#include <torch/torch.h>

#include <algorithm>
#include <vector>

#include "cli/run/initial_model.h"
#include "cli/run/notices.h"
#include "cli/run/teacher_setup.h"
#include "client/evaluator.h"
#include "client/trainers/federated_model.h"
#include "core/error.h"
#include "core/settings/added_methods.h"
#include "core/settings/split_learning.h"
#include "datasets/data_options.h"
#include "engine/defaults/data.h"
#include "engine/rules/notices.h"
#include "engine/settings/configuration.h"
#include "models/model_options.h"
#include "models/torch_reason.h"
#include "pipeline/plan.h"

namespace gossamer::init {
namespace {

// Returns whether the model is cut into parts, and so may not fit into one process.
bool is_model_cut_into_parts(const Options& options) {
  return is_pipelined(options) || is_split_learning(options);
}

// Returns whether a tensor has the scales of a trained norm layer. Those of a new one are all equal.
bool is_trained_norm_scale(const TensorSpec& tensor, const at::Tensor& values) {
  return values.dim() == 1 && values.numel() > 1 && tensor.name.ends_with("weight") &&
         values.max().item<float>() > values.min().item<float>();
}

// Returns whether weights have the heavy tails of long training. New ones have a kurtosis of at most 3.
bool has_heavy_tails(const at::Tensor& values) {
  constexpr std::int64_t kFewest = 4096, kEnough = 1 << 20;
  constexpr double kHeavy = 3.5;
  if (values.numel() < kFewest) return false;
  const at::Tensor sample = values.flatten().slice(0, 0, kEnough).to(at::kDouble);
  const at::Tensor squares = (sample - sample.mean()).square();
  return (squares.square().mean() / squares.mean().square()).item<double>() > kHeavy;
}

void compute_trial_gradient(Model& model, const FederatedData& data, bool has_examples) {
  constexpr std::int64_t kExamples = 4;
  const ExampleShape& shape = data.shape();
  at::Tensor features = model.trial_features(kExamples);
  at::Tensor labels = at::zeros({kExamples * shape.labels}, at::kLong);
  if (has_examples) {
    const auto examples = data.client(0);
    std::vector<std::int64_t> indices(kExamples), extents = shape.features;
    for (std::size_t i = 0; i < indices.size(); ++i)
      indices[i] = static_cast<std::int64_t>(i) * examples->size() / kExamples;
    extents.insert(extents.begin(), kExamples);
    features = at::empty(extents, shape.kind == FeatureKind::tokens ? at::kLong : at::kFloat);
    if (shape.kind == FeatureKind::tokens) {
      examples->gather(indices, features.data_ptr<std::int64_t>(), labels.data_ptr<std::int64_t>());
    } else {
      examples->gather(indices, features.data_ptr<float>(), labels.data_ptr<std::int64_t>());
    }
  }
  if (features.defined() && model.traits().has_loss) model.loss(model.forward(features), labels).backward();
}

}  // namespace

ModuleTraits traits_of_module(Options options, const ExampleShape& shape) {
  if (!has_users_module(options) || is_model_cut_into_parts(options)) return {};
  options.set("model.fast_layers", "false");
  const auto model = make_model(options, shape);
  if (!options.text("model.initial").empty()) load_initial_model(options, *model);
  std::int64_t all = 0, heavy = 0;
  ModuleTraits traits;
  traits.predicts = model->traits().predicts();
  traits.is_scored = model->traits().is_scored();
  const auto& tensors = model->layout()->tensors();
  for (std::size_t i = 0; i < model->parameters().size(); ++i) {
    const at::Tensor values = model->parameters()[i].detach();
    traits.is_trained = traits.is_trained || is_trained_norm_scale(tensors[i], values);
    all += values.numel();
    heavy += has_heavy_tails(values) ? values.numel() : 0;
  }
  traits.is_trained = traits.is_trained || 2 * heavy > all;
  constexpr std::size_t kTiny = 10'000;
  traits.is_tiny = model->layout()->size() < kTiny;
  constexpr std::int64_t kLayersOfHead = 3;
  const auto with_axes = [&](std::size_t axes) {
    return std::ranges::count_if(tensors,
                                 [&](const TensorSpec& tensor) { return tensor.shape.size() == axes; });
  };
  const auto kernels = with_axes(4) + with_axes(5);
  traits.is_convolutional = kernels > 0 && with_axes(2) <= kernels + kLayersOfHead;
  return traits;
}

void try_model_gradient(Options& options, const FederatedData& data, bool has_examples) {
  if (is_model_cut_into_parts(options)) return check_metric(options, data.shape());
  set_up_teacher(options, data, false);
  const auto model = make_federated_model(options, data.shape());
  choose_default_metric(options, model->traits().is_scored(), model->traits().has_loss);
  check_metric(options, data.shape(), model->traits());
  check_prunable(options, *model->layout());
  if (!options.text("model.initial").empty()) load_initial_model(options, *model);
  check_example_gradients(options, *model);
  if (!has_users_module(options)) return;
  try {
    compute_trial_gradient(*model, data, has_examples && data.examples(0) > 0);
  } catch (const Error&) {
    throw;
  } catch (const std::exception& error) {
    throw ConfigError(model_message_prefix(options) + "fails on a batch of the data: " + torch_reason(error));
  }
}

}  // namespace gossamer::init
