#include "compression/replaced_residual.h"

#include <algorithm>
#include <utility>

#include "compression/methods.h"
#include "core/error.h"
#include "core/settings/run_kind.h"
#include "core/vectors.h"

namespace gossamer {

void swap_residuals(const Options& options, const ParameterLayout& layout, std::span<const StatePiece> pieces,
                    std::span<float> state, std::span<float> values) {
  if (pieces.empty()) return;
  Memories memories{.residual = true, .momentum = {}};
  if (!compresses_with(options, UpdateMethod::automatic)) {
    memories = memories_of(options.text("compression.up"), options);
    if (!memories.residual && !make_up_method(options, {})->has_residual()) return;
  }
  std::vector<std::size_t> places;  // in `values`, of the floats that travel
  for (const TensorSpec& tensor : layout.tensors()) {
    for (std::size_t i = 0; i < tensor.size && tensor.travels(); ++i) places.push_back(tensor.offset + i);
  }
  for (const StatePiece& piece : pieces) {
    const std::size_t velocity = memories.momentum ? piece.size : 0;
    if (piece.state_size < velocity + piece.size) continue;  // it is sent as it is
    for (std::size_t i = 0; i < piece.size; ++i)
      std::swap(state[piece.state_begin + velocity + i], values[places[piece.begin + i]]);
  }
}

void refuse_foreign_residual(const Options& options) {
  throw ConfigError(
      "run.resume = true: the run has to keep compression.up = " + options.text("compression.up") +
      " and its settings, since pruning or an older version has packed its residuals");
}

ReplacedResidual::ReplacedResidual(const Options& options, const ParameterLayout& layout)
    : options_(options),
      plan_(layout, options.integer("server.shards")),
      compressors_(one_a_shard(up_compressors(), options, plan_)) {
  for (const auto& compressor : compressors_) state_floats_ += compressor->state_floats();
}

void ReplacedResidual::swap(std::span<float> state, std::span<float> values) const {
  for (std::size_t shard = 0; shard < plan_.shards(); ++shard) {
    const Compressor& compressor = *compressors_[shard];
    swap_residuals(options_, plan_.layout(shard), compressor.state_pieces(), state,
                   plan_.part(values, shard));
    state = state.subspan(compressor.state_floats());
  }
}

FloatBuffer ReplacedResidual::extract(FloatBuffer state) const {
  if (state.empty()) return {};
  if (state.size() != state_floats_) refuse_foreign_residual(options_);
  FloatBuffer residual(plan_.floats(), 0.0F);
  swap(state, residual);
  return std::ranges::any_of(residual, [](float value) { return value != 0; }) ? residual : FloatBuffer();
}

FloatBuffer ReplacedResidual::apply(FloatBuffer residual, std::span<float> update) const {
  if (residual.size() != update.size()) throw RunError("the stored residual belongs to another model");
  FloatBuffer state(state_floats_, 0.0F);
  // The new residual comes first, since momentum correction would count a part of the update more than once.
  // A pruned model's has another layout.
  if (setting_text_or(options_, "pruning.method", "none") == "none") swap(state, residual);
  add_scaled(update, 1, residual);
  return state;
}

}  // namespace gossamer
