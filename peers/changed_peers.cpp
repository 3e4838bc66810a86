#include "peers/changed_peers.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <ranges>
#include <utility>
#include <vector>

#include "client/trainers/rules/training_rules.h"
#include "compression/model_codec.h"
#include "compression/replaced_residual.h"
#include "core/error.h"
#include "core/optimizers/client_optimizer.h"
#include "core/optimizers/learning_rate.h"
#include "core/settings/gradient_exchange.h"
#include "core/settings/line_search.h"
#include "core/vectors.h"
#include "peers/gossip/gaia_centre.h"
#include "peers/means/gradient_buckets.h"

namespace gossamer {
namespace {

// Returns, for each peer and chunk, the weight of the message from which its residual is left. In a
// reduce-scatter that is a partial sum.
std::vector<std::vector<double>> weights_of_messages(const Topology& topology, MeanForm form,
                                                     const std::vector<double>& weights) {
  const auto peers = static_cast<int>(weights.size());
  std::vector<Routes> routes;
  for (Rank rank = 0; rank < peers && form == MeanForm::reduce_scatter; ++rank)
    routes.push_back(routes_of_compressed_mean(topology, rank, peers, form));
  std::vector<std::vector<double>> sums;
  sums.reserve(weights.size());
  for (const double weight : weights) sums.emplace_back(routes.empty() ? 1 : routes.front().chunks, weight);
  for (std::size_t stage = 0; !routes.empty() && stage < routes.front().stages.size(); ++stage) {
    for (const auto& [own, sum] : std::views::zip(routes, sums)) {
      for (const auto& [from, chunk, combine] : own.stages[stage].receives) {
        const auto at = static_cast<std::size_t>(chunk);
        if (combine != Combine::copy) sum[at] += sums[static_cast<std::size_t>(from)][at];
      }
    }
  }
  return sums;
}

// Removes the residuals from a peer's state of an all-reduce, and returns them as a vector of the layout.
FloatBuffer take_residual(TrainingState& state, const Options& options, const ParameterLayout& layout,
                          std::span<const StatePiece> pieces, std::size_t floats) {
  FloatBuffer residual(layout.size(), 0.0F);
  const auto stored = state.extract(Kept::residual);
  if ((stored && stored.mapped().size() != floats) || state.contains(Kept::gathered_residual) ||
      state.contains(Kept::part_residuals) || state.contains(Kept::short_part_residuals))
    refuse_foreign_residual(options);
  if (stored) swap_residuals(options, layout, pieces, stored.mapped(), residual);
  return residual;
}

// Removes the residuals from the states of an all-reduce, and returns their weighted sum.
FloatBuffer take_residuals(StoredPeers& states, const Options& before, const ParameterLayout& layout,
                           const std::vector<double>& weights) {
  FloatBuffer sum(layout.size(), 0.0F);
  if (!keeps_state(before)) return sum;
  const auto topology = topologies().make(before);
  const auto peers = static_cast<int>(states.size());
  const Options options = gradient_compressor_options(before);
  std::vector<GradientBucket> buckets;
  std::vector<StatePiece> pieces;
  std::size_t floats = 0;
  if (compresses_gradients(options)) {
    const auto kib = static_cast<std::size_t>(options.integer("algorithm.sync_sgd.bucket_kb"));
    buckets = gradient_buckets(options, layout, *topology, peers, kib * 1024 / sizeof(float),
                               [](const TensorSpec&) { return false; });
    const auto whole = up_compressors().make(options, layout);
    pieces = whole->state_pieces();
    floats = whole->state_floats();
  } else {
    buckets.push_back({0, layout, form_of_compressed_mean(options, layout, *topology, peers)});
    const auto mean = make_compressed_mean(options, layout, *topology, 0, peers);
    pieces = mean->pieces();
    floats = mean->left_out().size();
  }
  std::map<MeanForm, std::vector<std::vector<double>>> of_form;
  for (const GradientBucket& bucket : buckets) {
    if (!of_form.contains(bucket.form))
      of_form[bucket.form] = weights_of_messages(*topology, bucket.form, weights);
  }
  for (auto&& [peer, state] : std::views::enumerate(states | std::views::values)) {
    const FloatBuffer residual = take_residual(state, options, layout, pieces, floats);
    for (const GradientBucket& bucket : buckets) {
      const std::vector<double>& of_chunks = of_form[bucket.form][static_cast<std::size_t>(peer)];
      const ShardPlan chunks(bucket.layout, std::ssize(of_chunks));
      for (std::size_t chunk = 0; chunk < chunks.shards(); ++chunk) {
        const std::size_t size = chunks.trained(chunk).size;
        const std::size_t at = bucket.offset + chunks.range(chunk).begin;
        add_scaled(std::span(sum).subspan(at, size), static_cast<float>(of_chunks[chunk]),
                   std::span(residual).subspan(at, size));
      }
    }
  }
  return sum;
}

// Returns a state of sync_sgd, without residuals, after one more step with this gradient.
TrainingState after_step(TrainingState state, const Options& options, Round round,
                         std::span<const float> gradient) {
  const auto optimizer = client_optimizers().make(options, gradient.size());
  optimizer->reset();
  optimizer->set_rate(LearningRate(options).at(round));
  optimizer->set_weight_decay(0);
  const auto stored = std::span(state[Kept::moments]) | std::views::chunk(gradient.size());
  for (const auto& [moment, kept] : std::views::zip(optimizer->moments(), stored))
    std::ranges::copy(kept, moment.host().begin());
  for (const float steps : state[Kept::steps]) optimizer->set_steps(static_cast<std::int64_t>(steps));
  optimizer->begin_step();
  optimizer->step(std::span(state[Kept::model]).first(gradient.size()), gradient, 0);
  for (const auto& [moment, kept] : std::views::zip(optimizer->moments(), stored))
    std::ranges::copy(moment.host(), kept.begin());
  return state;
}

// Adds to the weights and the moments what this gradient changes in a step.
void apply_gradient(TrainingState& state, const Options& options, Round round, std::span<float> gradient) {
  const double norm = std::sqrt(std::inner_product(gradient.begin(), gradient.end(), gradient.begin(), 0.0));
  if (norm == 0) return;
  if (const double most = options.real("client.clip_gradients"); most > 0 && norm > most)
    scale(gradient, static_cast<float>(most / norm));
  const TrainingState with = after_step(state, options, round, gradient);
  const TrainingState without = after_step(state, options, round, FloatBuffer(gradient.size(), 0.0F));
  for (auto& [name, values] : state) {
    for (auto&& [value, more, less] : std::views::zip(values, with.at(name), without.at(name)))
      value += more - less;
  }
}

// Peers that exchange gradients get one state, since the batch size and the compressor decide which of them
// has which moments.
void convert_gradient_states(StoredPeers& states, const Options& before, const ParameterLayout& layout,
                             Round round, bool has_new_compressor) {
  FloatBuffer residual;
  if (has_new_compressor) residual = take_residuals(states, before, layout, std::vector(states.size(), 1.0));
  TrainingState common = state_for_new_peer_count(before, layout, states);
  if (has_new_compressor) {
    const std::span<float> trained = std::span(residual).first(layout.parameter_count());
    if (corrects_client_momentum(before)) {
      add_scaled(std::span(common[Kept::model]).first(trained.size()), 1, trained);  // these are steps
    } else {
      apply_gradient(common, before, round, trained);
    }
  }
  for (auto& [peer, state] : states) state = common;
}

}  // namespace

void convert_peer_states(StoredPeers& states, Round round, Options before, const Options& now,
                         const ParameterLayout& layout, bool has_new_compressor,
                         const std::function<std::int64_t(ClientId)>& examples) {
  if (states.empty() || has_line_search(before) || peers_are_centres(before) ||
      (!has_new_compressor && !is_sync_sgd(before)))
    return;
  if (is_gossip_run(before)) {
    for (auto& [peer, state] : states) {
      state.erase(Kept::public_copy);
      if (const auto residual = state.extract(Kept::residual);
          residual && residual.mapped().size() == layout.size())
        add_scaled(std::span(state[Kept::model]), 1, residual.mapped());
    }
    return;
  }
  before.set("data.clients", std::to_string(states.size()));
  if (is_sync_sgd(before)) return convert_gradient_states(states, before, layout, round, has_new_compressor);
  // The sizes of another number of peers are not known any more.
  std::vector<double> weights(states.size(), 1);
  if (std::ssize(states) == now.integer("data.clients") && before.text("server.weighting") != "uniform") {
    for (auto&& [peer, weight] : std::views::enumerate(weights)) weight = static_cast<double>(examples(peer));
  }
  const FloatBuffer sum = take_residuals(states, before, layout, weights);
  const auto share = static_cast<float>(1 / std::reduce(weights.begin(), weights.end()));
  for (auto& [peer, state] : states) add_scaled(std::span(state[Kept::model]), share, sum);
}

}  // namespace gossamer
