#include "core/settings/pruning_plan.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>

namespace gossamer {
namespace {

constexpr const char* kPruningMethodKey = "pruning.method";
constexpr const char* kPruningStartKey = "pruning.start_round";
constexpr const char* kPruningEndKey = "pruning.end_round";

PruningMethod pruning_method(const Options& options) {
  if (options.schema().find(kPruningMethodKey) == nullptr) return PruningMethod::none;
  const std::string& name = options.text(kPruningMethodKey);
  if (name == "magnitude") return PruningMethod::magnitude;
  if (name == "filters") return PruningMethod::filters;
  return name == "none" ? PruningMethod::none : PruningMethod::structured_updates;
}

}  // namespace

double PruningPlan::sparsity_after(Round round) const noexcept {
  if (round >= end_round) return sparsity;
  if (round <= start_round) return 0;
  const auto steps = static_cast<double>(cuts);
  const double made = std::floor(steps * static_cast<double>(round - start_round) /
                                 static_cast<double>(end_round - start_round));
  const double left = 1 - made / steps;
  return sparsity * (1 - left * left * left);
}

PruningPlan pruning_plan(const Options& options) {
  PruningPlan plan{.method = pruning_method(options)};
  if (plan.method != PruningMethod::none) plan.sparsity = options.real("pruning.sparsity");
  if (!plan.prunes()) return plan;
  const Round start = options.integer(kPruningStartKey), end = options.integer(kPruningEndKey);
  const Round from = std::max<Round>(start, 0);
  // The last third of the rounds is for the model to recover.
  const Round left = std::max<Round>(options.integer("run.rounds") - from, 0);
  plan.end_round = end >= 0 ? end : from + left - left / 3;
  plan.start_round = start >= 0 ? start : plan.end_round / 4;
  plan.cuts = options.integer("pruning.cuts");
  return plan;
}

MethodGroup pruning_method_group() {
  return {
      "pruning_methods",
      kPruningMethodKey,
      "none",
      "how the model or its updates are made sparse",
      {{"none", "all weights are trained and sent", "", {}},
       {"magnitude",
        "the smallest weights become zero while the run trains, and are not sent any more",
        "Han, Pool, Tran, Dally: Learning both weights and connections for efficient neural networks, 2015",
        {}},
       {"filters",
        "whole filters and hidden units become zero, which leaves a smaller dense net",
        "Li, Kadav, Durdanovic, Samet, Graf: Pruning filters for efficient ConvNets, 2017",
        {}},
       {"structured_updates",
        "the model stays dense, and each client trains and sends a random part of it",
        "Konecny, McMahan, Yu, Richtarik, Suresh, Bacon: Strategies for improving communication efficiency, "
        "2016",
        {}}},
      true};
}

void add_pruning_options(OptionSchema& schema) {
  add_methods(schema, pruning_method_group(), Mode::loop);
  schema.add(real_option("pruning.sparsity", 0.5,
                         "the share of the weights that is pruned or left out of an update; with filters the "
                         "share of each layer's filters or units")
                 .above(0)
                 .at_most(0.9999)
                 .newer()
                 .in(Mode::loop));
  schema.add(text_option("pruning.skip", "",
                         "layers or tensors that keep all their weights or filters, with commas between them")
                 .newer()
                 .shared()
                 .in(Mode::loop));
  schema.add(
      integer_option(kPruningStartKey, -1,
                     "the sparsity begins to rise after this round; -1: a quarter of pruning.end_round")
          .at_least(-1)
          .newer()
          .in(Mode::loop));
  schema.add(
      integer_option(kPruningEndKey, -1,
                     "pruning.sparsity is reached after this round; 0: before the first; -1: after two "
                     "thirds of the rounds from pruning.start_round to run.rounds")
          .at_least(-1)
          .newer()
          .in(Mode::loop));
  schema.add(integer_option("pruning.cuts", 10, "maximum number of pruning steps, evenly spaced")
                 .at_least(1)
                 .at_most(1'000'000)
                 .newer()
                 .in(Mode::loop));
  OptionSpec scope = text_option("pruning.magnitude.scope", "layer",
                                 "layer: each layer loses the same share; model: the smallest weights of all "
                                 "layers together are pruned")
                         .one_of({"layer", "model"});
  scope.choosers = {kPruningMethodKey};
  scope.method = "magnitude";
  schema.add(std::move(scope).newer());
}

}  // namespace gossamer
