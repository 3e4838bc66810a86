#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/layout.h"
#include "models/networks/network.h"
#include "models/stages/stage.h"

// Finds the points at which a model can be cut into stages, and chooses among them. Needs no libtorch.
namespace gossamer {

// A block of a built-in model, or a module of a TorchScript sequence.
struct BlockOutline {
  std::string name;
  std::vector<TensorSpec> tensors;   // in the model's order, or with their offsets in the whole model
  std::vector<std::int64_t> output;  // output shape per example
  std::int64_t multiplications = 0;  // per example, forward; 0 if unknown
  std::vector<std::string> parts{};  // the names of layers inside it
  std::string no_cut_behind{};       // why no cut may follow this block; empty if one may
};

struct ModelOutline {
  std::string name;  // for messages: "model.name = cnn"
  std::vector<std::int64_t> input;
  std::vector<BlockOutline> blocks;
  std::vector<std::string> other_tensors{};  // further names that the model's weights file may have

  BlockRange whole() const noexcept { return {0, blocks.size()}; }
  // Returns the tensors of these blocks, as their model or stage has them, without frozen tensors' values.
  std::vector<TensorSpec> tensors(BlockRange range) const;
  std::vector<std::string> possible_cuts() const;
};

ModelOutline outline_of(const Network& network, const std::string& name);
StageShape shape_of_stage(const ModelOutline& model, BlockRange blocks);

// Returns one block range per stage. `cuts`, the value of the setting `key`, lists the block in front of each
// cut, comma-separated and in the model's order. Throws ConfigError, which lists the possible cuts.
std::vector<BlockRange> cut_at(const ModelOutline& model, const std::string& key, const std::string& cuts);
// Returns the list of cuts for which cut_at() returns these stages.
std::string cut_names(const ModelOutline& model, std::span<const BlockRange> stages);
// Throws ConfigError, which lists the possible cuts, if the model cannot be cut into `stages` stages.
void check_stage_count(const ModelOutline& model, const std::string& key, std::int64_t stages);

struct CutCosts {
  std::vector<double> block_seconds;  // per block: forward and backward time of one micro-batch
  std::int64_t examples = 1;          // size of the micro-batch
  // Bytes per second from each stage to the next one. One entry counts for all; empty or 0: no limit.
  std::vector<double> link_rates{};
  std::vector<double> stage_speeds{};  // relative to the machine that measured; empty: 1
};

// Returns the stages that minimize the time of the slowest stage or link. Among choices within 5% of the
// best, it minimizes the weights of the largest stage. Requires check_stage_count().
std::vector<BlockRange> choose_cuts(const ModelOutline& model, std::int64_t stages, const CutCosts& costs);

}  // namespace gossamer
