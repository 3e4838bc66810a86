#include "pipeline/split/plan.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "core/error.h"
#include "core/settings/run_kind.h"
#include "models/networks/network_builder.h"
#include "pipeline/virtual_stages.h"

namespace gossamer {
namespace {

std::vector<BlockRange> parts_of_split(const Options& options, const ModelOutline& model) {
  const std::string& cuts = options.text("split.cut");
  const bool keeps_labels = options.text("split.labels") == "device";
  std::vector<BlockRange> parts = cut_at(model, "split.cut", cuts);
  if (parts.size() == (keeps_labels ? 3 : 2)) return parts;
  if (parts.size() != 2)
    throw ConfigError("split.cut = " + cuts + ": expected one cut, or two with split.labels = device");
  const std::string last = model.possible_cuts().back();
  if (cut_names(model, parts) == last)
    throw ConfigError("split.labels = device: the last layers stay with the labels, and split.cut = " + cuts +
                      " is the last cut of " + model.name + "; give an earlier one, or split.labels = edge");
  return cut_at(model, "split.cut", cuts + ',' + last);
}

// Returns an early exit of one dense layer. Large images are pooled first, so that the exit stays small.
Network early_exit_network(const std::vector<std::int64_t>& cut, std::int64_t classes) {
  constexpr std::int64_t kMostInputs = 4096;
  constexpr std::uint64_t kFirstStream = 1'000'000;  // a random stream that no model's layer uses
  NetworkBuilder builder(cut, false, kFirstStream);
  builder.block("split.exit");
  std::int64_t pool = 1;
  while (cut.size() == 3 && pool < std::min(cut[1], cut[2]) &&
         cut[0] * (cut[1] / pool) * (cut[2] / pool) > kMostInputs)
    ++pool;
  if (pool > 1) builder.max_pool(pool, pool);
  return builder.flatten().dense("split.exit", classes).finish();
}

// Returns the device's share of training time. As in pipelines, a backward pass costs two forward passes.
double device_time_share(const SplitPlan& plan, ModelOutline model) {
  const std::size_t blocks = model.blocks.size();
  if (plan.exit) {
    BlockOutline exit = outline_of(*plan.exit, "the exit").blocks.front();
    // Without the model's multiplications, estimate the exit's cost by its weights too.
    if (plan.edge_multiplications == 0) exit.multiplications = 0;
    model.blocks.push_back(std::move(exit));
  }
  const std::vector<double> shares = forward_cost_shares(model);
  const auto sum = [&](std::size_t first, std::size_t end) {
    return std::accumulate(shares.data() + first, shares.data() + end, 0.0);
  };
  return (sum(0, plan.lower.end) / (plan.is_frozen ? 3 : 1) + sum(plan.upper.end, shares.size())) /
         sum(0, blocks);
}

}  // namespace

SplitPlan::SplitPlan(const Options& options, const ModelOutline& model, ExampleShape examples)
    : shape(std::move(examples)),
      is_frozen(options.flag("split.frozen")),
      exit_weight(static_cast<float>(options.real("split.exit_weight"))),
      logits(model.blocks.back().output) {
  if (is_private_run(options) && shape.kind == FeatureKind::tokens && shape.labels > 1)
    throw ConfigError("split.cut = " + options.text("split.cut") +
                      ": the labels of a text are the text, and the edge would get them without noise; leave "
                      "it out of a private run");
  const std::vector<BlockRange> parts = parts_of_split(options, model);
  lower = parts[0];
  upper = parts[1];
  if (parts.size() == 3) head = parts[2];
  const std::vector<std::int64_t>& cut = model.blocks[lower.end - 1].output;
  cut_floats = static_cast<std::size_t>(element_count(cut));
  upper_floats = static_cast<std::size_t>(element_count(model.blocks[upper.end - 1].output));
  for (std::size_t i = 0; i < model.blocks.size(); ++i)
    (i >= upper.first && i < upper.end ? edge_multiplications : device_multiplications) +=
        model.blocks[i].multiplications;

  if (exit_weight > 0) {
    if (shape.has_numbers() || shape.labels != 1 || logits != std::vector{shape.classes})
      throw ConfigError(
          "split.exit_weight = " + options.raw("split.exit_weight") +
          ": an exit needs examples with one class each, and one output per class; leave it out");
    exit = early_exit_network(cut, shape.classes);
    device_multiplications += exit->multiplications(exit->blocks.front().operations.back());
  }
  device_share = device_time_share(*this, model);
  std::vector<TensorSpec> tensors = model.tensors(lower);
  for (const auto& more :
       {head ? model.tensors(*head) : std::vector<TensorSpec>(), early_exit_tensors(*this)})
    tensors.insert(tensors.end(), more.begin(), more.end());
  if (tensors.empty())
    throw ConfigError("split.cut = " + options.text("split.cut") +
                      ": a device would have no weights; give a later cut");
  for (TensorSpec& tensor : tensors) tensor.role = TensorRole::parameter;
  device_layout = std::make_shared<const ParameterLayout>(std::move(tensors));
}

std::uint64_t SplitPlan::most_payload_bytes(std::int64_t examples) const {
  constexpr std::uint64_t kSlack = 1U << 16U;
  const auto count = static_cast<std::uint64_t>(examples);
  // A sparse code adds less than a byte per float.
  return count * std::max(cut_floats, upper_floats) * (sizeof(float) + 1) +
         count * static_cast<std::uint64_t>(shape.labels) * sizeof(std::int32_t) + kSlack;
}

bool is_cut_undecided(const Options& options, const ModelOutline& model) {
  return options.text("split.cut") == "auto" && !std::ranges::contains(model.possible_cuts(), "auto");
}

std::vector<TensorSpec> early_exit_tensors(const SplitPlan& plan) {
  if (!plan.exit) return {};
  std::vector<TensorSpec> tensors = outline_of(*plan.exit, "the exit").tensors(plan.exit->whole());
  for (TensorSpec& tensor : tensors) tensor.role = TensorRole::companion;
  return tensors;
}

}  // namespace gossamer
