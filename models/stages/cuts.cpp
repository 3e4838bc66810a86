#include "models/stages/cuts.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <stdexcept>

#include "core/error.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr double kImpossible = std::numeric_limits<double>::infinity();

bool can_cut_after(const ModelOutline& model, std::size_t block) {
  return block + 1 < model.blocks.size() && model.blocks[block].no_cut_behind.empty();
}

std::string list_of_cuts(const ModelOutline& model) {
  const std::vector<std::string> cuts = model.possible_cuts();
  return model.name + (cuts.empty() ? " cannot be cut" : " can be cut behind " + joined(cuts));
}

std::string why_no_cut(const ModelOutline& model, const std::string& name) {
  for (const BlockOutline& block : model.blocks) {
    if (block.name == name)
      return &block == &model.blocks.back() ? name + " is the last layer" : block.no_cut_behind;
  }
  for (const BlockOutline& block : model.blocks) {
    if (std::ranges::contains(block.parts, name)) return name + " is inside the block " + block.name;
  }
  return "no layer is named '" + name + "'";
}

std::string without_blanks(const std::string& word) {
  const std::size_t first = word.find_first_not_of(' ');
  return first == std::string::npos ? "" : word.substr(first, word.find_last_not_of(' ') - first + 1);
}

using StageCost = std::function<double(std::size_t stage, BlockRange blocks)>;

// Returns the division into stages whose highest cost is lowest, and that cost.
std::pair<std::vector<BlockRange>, double> balance_stages(const ModelOutline& model, std::size_t stages,
                                                          const StageCost& cost) {
  struct Best {
    double cost = kImpossible;
    std::size_t first = 0;  // the first block of the last stage
  };
  const std::size_t blocks = model.blocks.size();
  std::vector<std::vector<Best>> best(stages + 1, std::vector<Best>(blocks + 1));  // [stage count][end block]
  best[0][0].cost = 0;
  for (std::size_t stage = 0; stage < stages; ++stage) {
    for (std::size_t end = 1; end <= blocks; ++end) {
      if (stage + 1 < stages ? !can_cut_after(model, end - 1) : end != blocks) continue;
      for (std::size_t first = 0; first < end; ++first) {
        if (best[stage][first].cost == kImpossible) continue;
        const double highest = std::max(best[stage][first].cost, cost(stage, {first, end}));
        if (highest < best[stage + 1][end].cost) best[stage + 1][end] = {highest, first};
      }
    }
  }
  if (best[stages][blocks].cost == kImpossible) throw std::invalid_argument("the model has no such stages");
  std::vector<BlockRange> ranges(stages);
  for (std::size_t stage = stages, end = blocks; stage > 0; --stage) {
    ranges[stage - 1] = {best[stage][end].first, end};
    end = ranges[stage - 1].first;
  }
  return {ranges, best[stages][blocks].cost};
}

}  // namespace

std::vector<TensorSpec> ModelOutline::tensors(BlockRange range) const {
  std::vector<TensorSpec> all;
  for (std::size_t i = range.first; i < range.end; ++i)
    all.insert(all.end(), blocks.at(i).tensors.begin(), blocks.at(i).tensors.end());
  std::ranges::stable_sort(all, {},
                           [](const TensorSpec& tensor) { return std::pair(tensor.role, tensor.offset); });
  std::size_t offset = 0;
  for (TensorSpec& tensor : all) {
    tensor.offset = offset;
    offset += tensor.size;
  }
  return all;
}

std::vector<std::string> ModelOutline::possible_cuts() const {
  std::vector<std::string> names;
  for (std::size_t i = 0; i < blocks.size(); ++i) {
    if (can_cut_after(*this, i)) names.push_back(blocks[i].name);
  }
  return names;
}

ModelOutline outline_of(const Network& network, const std::string& name) {
  ModelOutline model{name, network.input, {}};
  for (const Block& block : network.blocks) {
    BlockOutline outline{block.name, {}, block.output_shape()};
    for (const NetworkTensor& tensor : block.tensors) {
      if (tensor.role == NetworkTensor::Role::counter) continue;
      outline.tensors.push_back(
          {tensor.name, tensor.shape, 0, static_cast<std::size_t>(tensor.size()),
           tensor.role == NetworkTensor::Role::buffer ? TensorRole::buffer : TensorRole::parameter});
    }
    for (const Operation& operation : block.operations) {
      outline.multiplications += network.multiplications(operation);
      outline.parts.push_back(operation.name);
    }
    model.blocks.push_back(std::move(outline));
  }
  return model;
}

StageShape shape_of_stage(const ModelOutline& model, BlockRange blocks) {
  return {blocks.first == 0 ? model.input : model.blocks.at(blocks.first - 1).output,
          model.blocks.at(blocks.end - 1).output, blocks.first == 0, blocks.end == model.blocks.size()};
}

std::vector<BlockRange> cut_at(const ModelOutline& model, const std::string& key, const std::string& cuts) {
  const auto refusal = [&](const std::string& reason) {
    return ConfigError(key + " = " + cuts + ": " + reason + "; " + list_of_cuts(model));
  };
  std::vector<BlockRange> stages;
  std::size_t first = 0;
  for (const std::string& word : cuts.empty() ? std::vector<std::string>{} : split(cuts)) {
    const std::string name = without_blanks(word);
    const auto block = static_cast<std::size_t>(std::ranges::find(model.blocks, name, &BlockOutline::name) -
                                                model.blocks.begin());
    if (!can_cut_after(model, block)) throw refusal(why_no_cut(model, name));
    if (block < first) throw refusal(name + " is repeated or out of order");
    stages.push_back({first, block + 1});
    first = block + 1;
  }
  stages.push_back({first, model.blocks.size()});
  return stages;
}

std::string cut_names(const ModelOutline& model, std::span<const BlockRange> stages) {
  std::vector<std::string> names;
  for (std::size_t i = 0; i + 1 < stages.size(); ++i)
    names.push_back(model.blocks.at(stages[i].end - 1).name);
  return joined(names, ",");
}

void check_stage_count(const ModelOutline& model, const std::string& key, std::int64_t stages) {
  const std::int64_t most = std::ssize(model.possible_cuts()) + 1;
  if (stages >= 1 && stages <= most) return;
  std::string line = key + " = " + std::to_string(stages) + ": expected at most " + std::to_string(most) +
                     ", since " + list_of_cuts(model);
  const auto hindered = std::ranges::find_if(
      model.blocks, [](const BlockOutline& block) { return !block.no_cut_behind.empty(); });
  throw ConfigError(hindered == model.blocks.end() ? line : line + "; " + hindered->no_cut_behind);
}

std::vector<BlockRange> choose_cuts(const ModelOutline& model, std::int64_t stages, const CutCosts& costs) {
  if (stages < 1 || costs.block_seconds.size() != model.blocks.size())
    throw std::invalid_argument("cuts need a stage, and one time per block");
  const auto of_stage = [](const std::vector<double>& values, std::size_t stage) {
    return values[std::min(stage, values.size() - 1)];
  };
  // A stage's time: its link transfers while it computes, and in both directions at once.
  const StageCost seconds = [&](std::size_t stage, BlockRange range) {
    double work = 0;
    for (std::size_t i = range.first; i < range.end; ++i) work += costs.block_seconds[i];
    if (!costs.stage_speeds.empty()) work /= of_stage(costs.stage_speeds, stage);
    if (range.end == model.blocks.size() || costs.link_rates.empty()) return work;
    const double rate = of_stage(costs.link_rates, stage);
    const auto floats =
        static_cast<double>(costs.examples * element_count(model.blocks[range.end - 1].output));
    return rate > 0 ? std::max(work, floats * sizeof(float) / rate) : work;
  };
  std::vector<double> weights_before{0};
  for (const BlockOutline& block : model.blocks) {
    weights_before.push_back(weights_before.back());
    for (const TensorSpec& tensor : block.tensors) weights_before.back() += static_cast<double>(tensor.size);
  }
  constexpr double kNoise = 1.05;
  const auto count = static_cast<std::size_t>(stages);
  const double allowed = kNoise * balance_stages(model, count, seconds).second;
  return balance_stages(model, count,
                        [&](std::size_t stage, BlockRange range) {
                          return seconds(stage, range) <= allowed
                                     ? weights_before[range.end] - weights_before[range.first]
                                     : kImpossible;
                        })
      .first;
}

}  // namespace gossamer
