#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "client/models/networks/network.h"
#include "client/models/stages/stage.h"
#include "core/layout.h"

// The places at which a model can be cut, and the choice among them. Needs no libtorch.
namespace gossamer {

// A block of a built-in model, or a module of a TorchScript sequence.
struct BlockOutline {
  std::string name;
  std::vector<TensorSpec> tensors;   // in the model's order, or with their offsets in the whole model
  std::vector<std::int64_t> output;  // per example
  std::int64_t multiplications = 0;  // per example, forward; 0 if unknown
  std::vector<std::string> parts{};  // the names of layers inside it
  std::string no_cut_behind{};       // the reason, if there is one
};

struct ModelOutline {
  std::string name;  // for messages: "model.name = cnn"
  std::vector<std::int64_t> input;
  std::vector<BlockOutline> blocks;
  std::vector<std::string> other_tensors{};  // names that a file of its weights may have, too

  BlockRange whole() const noexcept { return {0, blocks.size()}; }
  // The tensors of these blocks, as their model or stage has them, but without the values of frozen ones.
  std::vector<TensorSpec> tensors(BlockRange range) const;
  std::vector<std::string> possible_cuts() const;
};

ModelOutline outline_of(const Network& network, const std::string& name);
StageShape shape_of_stage(const ModelOutline& model, BlockRange blocks);

// A cut has the name of the block in front of it. `cuts` is the value of `key`: such names in the model's
// order, with commas between them. Returns one range per stage. Throws ConfigError, which lists the possible
// cuts.
std::vector<BlockRange> cut_at(const ModelOutline& model, const std::string& key, const std::string& cuts);
// The text for which cut_at() returns these stages.
std::string cut_names(const ModelOutline& model, std::span<const BlockRange> stages);
// Throws ConfigError, which lists the possible cuts, if the model cannot have so many stages.
void check_stage_count(const ModelOutline& model, const std::string& key, std::int64_t stages);

struct CutCosts {
  std::vector<double> block_seconds;  // forward and backward pass of one micro-batch
  std::int64_t examples = 1;          // in that micro-batch
  // Bytes per second from each stage to the next one. One entry counts for all; empty or 0: no limit.
  std::vector<double> link_rates{};
  std::vector<double> stage_speeds{};  // relative to the machine that measured; empty: 1
};

// The stages whose slowest stage or link is fastest. Among those within a twentieth of that, the ones whose
// largest stage has the fewest weights. Requires check_stage_count().
std::vector<BlockRange> choose_cuts(const ModelOutline& model, std::int64_t stages, const CutCosts& costs);

}  // namespace gossamer
