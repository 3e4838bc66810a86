#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "models/stages/cuts.h"
#include "pipeline/plan.h"

// Split learning (Gupta, Raskar 2018) for many devices (SplitFed; Thapa et al. 2022): docs/split_learning.md.
namespace gossamer {

// Divides a model's blocks between device and edge server. Every process derives the same plan.
struct SplitPlan {
  // The most examples per frame. A larger batch crosses the cut in parts.
  static constexpr std::int64_t kMostExamples = 1000;

  // Throws ConfigError if split.cut, split.labels or split.exit_weight do not fit the model.
  SplitPlan(const Options& options, const ModelOutline& model, ExampleShape examples);

  ExampleShape shape;
  BlockRange lower, upper;
  std::optional<BlockRange> head;  // the last blocks, if they stay on the device with the labels
  std::optional<Network> exit;     // the early exit, from the cut to the classes
  bool is_frozen;                  // the lower blocks are not trained
  float exit_weight;
  std::size_t cut_floats = 0, upper_floats = 0;  // per example: the outputs of `lower` and `upper`
  std::vector<std::int64_t> logits;              // the shape of one example's logits
  // The tensors of lower blocks, head and exit. All count as parameters, so that all are sent.
  std::shared_ptr<const ParameterLayout> device_layout;
  // The multiplications in one example's forward pass; 0 if unknown.
  std::int64_t device_multiplications = 0, edge_multiplications = 0;
  double device_share = 0;  // the device's share of the time to train the whole model

  // Returns the longest payload of a frame with this number of examples.
  std::uint64_t most_payload_bytes(std::int64_t examples) const;
};

// Returns whether split.cut is auto and still to be chosen. It is not if a layer has that name.
bool is_cut_undecided(const Options& options, const ModelOutline& model);

// Returns the early exit's tensors as companions of the whole model; empty without an exit.
std::vector<TensorSpec> early_exit_tensors(const SplitPlan& plan);

}  // namespace gossamer
