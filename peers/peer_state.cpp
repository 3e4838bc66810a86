#include "peers/peer_state.h"

#include <algorithm>

#include "client/descriptions.h"
#include "client/trainers/exchange/gradient_parts.h"
#include "client/trainers/rules/training_rules.h"
#include "compression/model_codec.h"
#include "compression/state_migration.h"
#include "core/error.h"
#include "core/optimizers/client_optimizer.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/line_search.h"
#include "core/settings/sync_kind.h"
#include "peers/gossip/gaia_centre.h"
#include "peers/means/compressed_mean.h"
#include "peers/means/gathered_residuals.h"
#include "peers/peer_search.h"

namespace gossamer {
namespace {

// Returns the most floats of the stored residuals of gradients, in any format.
std::size_t most_gradient_memory(const Options& options, const ParameterLayout& layout) {
  const std::size_t floats = std::max(gathered_residuals(options, layout.tensors(), {}, true).floats,
                                      1 + up_compressors().make(options, layout)->state_floats());
  return padded_memory(floats, layout.parameter_count());
}

std::size_t most_exchange_floats(const Options& options, const ParameterLayout& layout) {
  if (has_line_search(options)) return LineSearch::most_saved_bytes(options, layout.size()) / sizeof(float);
  if (peers_are_centres(options)) return layout.parameter_count();
  if (sends_differences(options)) {
    const std::size_t vectors = options.text("topology.gossip.trains_from") == "shared" ? 2 : 1;
    return vectors * layout.size() + down_compressors().make(options, layout)->state_floats();
  }
  const auto topology = topologies().make(options);
  if (topology->kind() != TopologyKind::all_reduce || !keeps_state(options)) return 0;
  if (compresses_gradients(options)) return most_gradient_memory(options, layout);
  const auto peers = static_cast<int>(options.integer("data.clients"));
  return make_compressed_mean(options, layout, *topology, 0, peers)->left_out().size();
}

// Converts a residual to a new number of peers, which decides the compressed mean's form and chunks.
FloatBuffer residual_for_new_peer_count(const Options& options, const ParameterLayout& layout,
                                        std::span<const float> residual, int before, int now) {
  const auto topology = topologies().make(options);
  const auto from = make_compressed_mean(options, layout, *topology, 0, before);
  const auto to = make_compressed_mean(options, layout, *topology, 0, now);
  if (const auto fits = from->restore(residual); !fits) throw FileError("checkpoint: " + fits.fault().reason);
  FloatBuffer moved =
      StateMigration(from->pieces(), to->pieces(), to->left_out().size()).convert(from->left_out());
  // In a ring of p peers, the residual at hop k enters the mean with weight k / p. Scale the residual down
  // for a longer ring, which would otherwise apply too much of it.
  const auto times = [&](int peers) {
    const bool hops = form_of_compressed_mean(options, layout, *topology, peers) == MeanForm::reduce_scatter;
    return hops ? static_cast<float>(peers + 1) / 2 : 1;
  };
  const float factor = std::min(1.0F, times(before) / times(now));
  for (float& value : moved) value *= factor;
  return moved;
}

}  // namespace

std::size_t optimizer_floats(const Options& options, const ParameterLayout& layout) {
  if (!keeps_momentum(options)) return 0;
  // A user's own training loop stores its optimizer itself.
  if (options.schema().find("server.tensors_only") != nullptr && options.flag("server.tensors_only"))
    return 0;
  return client_optimizers().make(options, 1)->moments().size() * layout.parameter_count() + 1;
}

std::size_t most_peer_floats(const Options& options, const ParameterLayout& layout) {
  return layout.size() + most_exchange_floats(options, layout) + optimizer_floats(options, layout);
}

bool peers_show_more(const Options& options) {
  if (keeps_momentum(options) || has_line_search(options)) return true;
  if (peers_are_centres(options)) return in_lockstep(options);
  return topologies().make(options)->kind() == TopologyKind::gossip ? sends_differences(options)
                                                                    : keeps_state(options);
}

FloatBuffer state_for_new_peer_count(const Options& options, const ParameterLayout& layout,
                                     const std::vector<std::span<const float>>& states) {
  FloatBuffer state(states.back().begin(), states.back().end());
  if (has_line_search(options)) return state;  // only the last peer's state has the line search
  const std::size_t optimizer = optimizer_floats(options, layout);
  if (state.size() < layout.size() + optimizer ||
      std::ranges::any_of(states, [&](const auto& one) { return one.size() != state.size(); }))
    throw FileError("checkpoint: the states of its peers differ in length");
  const std::size_t moments = state.size() - optimizer;
  const auto before = static_cast<int>(states.size()),
             now = static_cast<int>(options.integer("data.clients"));
  // Merge the states. Peers that exchange gradients share one optimizer, each value of which is equal at all
  // peers, 0 at all but one, or (momentum correction) a per-peer estimate; so average its non-zero copies.
  // Their residuals are parts of one sum, which is divided among the new peers.
  const bool together = rules_of_algorithm(options).traits.exchanges_gradients;
  for (std::size_t i = layout.size(); i < state.size(); ++i) {
    if (state[i] == kShortPartsMark || state[i] == kBucketsMark) continue;
    double sum = 0;
    int holders = 0;
    for (const std::span<const float> one : states) {
      sum += one[i];
      holders += one[i] != 0 ? 1 : 0;
    }
    state[i] = static_cast<float>(sum / (!together ? before : i < moments ? now : std::max(holders, 1)));
  }
  if (together || !keeps_state(options)) return state;
  const auto begin = state.begin() + static_cast<std::ptrdiff_t>(layout.size());
  const auto end = state.begin() + static_cast<std::ptrdiff_t>(moments);
  const FloatBuffer residual = residual_for_new_peer_count(options, layout, {begin, end}, before, now);
  state.insert(state.erase(begin, end), residual.begin(), residual.end());
  return state;
}

}  // namespace gossamer
