#include "peers/changed_peers.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <ranges>
#include <utility>
#include <vector>

#include "client/trainers/exchange/gradient_parts.h"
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
#include "peers/means/gathered_residuals.h"
#include "peers/means/gradient_buckets.h"
#include "peers/peer_state.h"

namespace gossamer {
namespace {

// Removes the state of the exchange from a peer's state, and returns it.
FloatBuffer take_exchange_state(FloatBuffer& state, const Options& options, const ParameterLayout& layout) {
  const std::size_t optimizer = optimizer_floats(options, layout);
  if (state.size() <= layout.size() + optimizer) return {};
  const auto begin = state.begin() + static_cast<std::ptrdiff_t>(layout.size());
  const auto end = state.end() - static_cast<std::ptrdiff_t>(optimizer);
  FloatBuffer taken(begin, end);
  state.erase(begin, end);
  return taken;
}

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

// Returns the residuals of `exchange`, a peer's state of an all-reduce, as a vector of the layout.
FloatBuffer residual_in(FloatBuffer exchange, const Options& options, const ParameterLayout& layout,
                        std::span<const StatePiece> pieces, std::size_t floats) {
  FloatBuffer residual(layout.size(), 0.0F);
  if (exchange.empty()) return residual;
  const bool has_gradients = compresses_gradients(options);
  const std::size_t marks = has_gradients && exchange.front() == kBucketsMark ? 1 : 0;
  const std::size_t expected =
      has_gradients ? padded_memory(marks + floats, layout.parameter_count()) : floats;
  if (exchange.size() != expected || exchange.front() == kShortPartsMark) refuse_foreign_residual(options);
  swap_residuals(options, layout, pieces, std::span(exchange).subspan(marks), residual);
  return residual;
}

// Removes the residuals from the states of an all-reduce, and returns their weighted sum.
FloatBuffer take_residuals(const std::vector<FloatBuffer*>& states, const Options& before,
                           const ParameterLayout& layout, const std::vector<double>& weights) {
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
  for (std::size_t peer = 0; peer < states.size(); ++peer) {
    const FloatBuffer residual =
        residual_in(take_exchange_state(*states[peer], before, layout), options, layout, pieces, floats);
    for (const GradientBucket& bucket : buckets) {
      const std::vector<double>& of_chunks = of_form[bucket.form][peer];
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
FloatBuffer after_step(FloatBuffer state, const Options& options, const ParameterLayout& layout, Round round,
                       std::span<const float> gradient) {
  const auto optimizer = client_optimizers().make(options, gradient.size());
  optimizer->reset();
  optimizer->set_rate(LearningRate(options).at(round));
  optimizer->set_weight_decay(0);
  const auto stored = std::span(state).subspan(layout.size()) | std::views::chunk(gradient.size());
  for (const auto& [moment, kept] : std::views::zip(optimizer->moments(), stored))
    std::ranges::copy(kept, moment.host().begin());
  if (!stored.empty()) optimizer->set_steps(static_cast<std::int64_t>(state.back()));
  optimizer->begin_step();
  optimizer->step(std::span(state).first(gradient.size()), gradient, 0);
  for (const auto& [moment, kept] : std::views::zip(optimizer->moments(), stored))
    std::ranges::copy(moment.host(), kept.begin());
  return state;
}

// Adds to the weights and the moments what this gradient changes in a step.
void apply_gradient(FloatBuffer& state, const Options& options, const ParameterLayout& layout, Round round,
                    std::span<float> gradient) {
  const double norm = std::sqrt(std::inner_product(gradient.begin(), gradient.end(), gradient.begin(), 0.0));
  if (norm == 0) return;
  if (const double most = options.real("client.clip_gradients"); most > 0 && norm > most)
    scale(gradient, static_cast<float>(most / norm));
  const FloatBuffer with = after_step(state, options, layout, round, gradient);
  const FloatBuffer without = after_step(state, options, layout, round, FloatBuffer(gradient.size(), 0.0F));
  for (std::size_t i = 0; i < state.size(); ++i) state[i] += with[i] - without[i];
}

// Peers that exchange gradients get one state, since the batch size and the compressor decide which of them
// has which moments.
void convert_gradient_states(const std::vector<FloatBuffer*>& states, const Options& before,
                             const Options& now, const ParameterLayout& layout, Round round,
                             bool has_new_compressor) {
  FloatBuffer residual;
  if (has_new_compressor) residual = take_residuals(states, before, layout, std::vector(states.size(), 1.0));
  std::vector<std::span<const float>> all;
  all.reserve(states.size());
  for (const FloatBuffer* state : states) all.emplace_back(*state);
  FloatBuffer common = state_for_new_peer_count(before, layout, all);
  if (has_new_compressor) {
    const std::span<float> trained = std::span(residual).first(layout.parameter_count());
    if (corrects_client_momentum(before)) {
      add_scaled(std::span(common).first(trained.size()), 1, trained);  // these are steps
    } else {
      apply_gradient(common, before, layout, round, trained);
    }
    const std::size_t floats =
        up_compressors().make(gradient_compressor_options(now), layout)->state_floats();
    if (keeps_state(now) && floats > 0) {
      const bool is_marked = now.text("compression.all_reduce") == "auto";
      const auto first = common.insert(common.begin() + static_cast<std::ptrdiff_t>(layout.size()),
                                       padded_memory(floats + (is_marked ? 1 : 0), trained.size()), 0.0F);
      if (is_marked) *first = kBucketsMark;
    }
  }
  for (FloatBuffer* state : states) *state = common;
}

}  // namespace

std::map<std::string, FloatBuffer> convert_peer_states(
    const CheckpointReader& checkpoint, Options before, const Options& now, const ParameterLayout& layout,
    bool has_new_compressor, const std::function<std::int64_t(ClientId)>& examples) {
  const bool gossips = is_gossip_run(before);
  std::map<std::string, FloatBuffer> sections;
  if (has_line_search(before) || peers_are_centres(before) || (!has_new_compressor && !is_sync_sgd(before)))
    return sections;
  const std::int64_t peers = now.integer("data.clients");
  std::vector<FloatBuffer*> states;
  for (ClientId peer = 0; checkpoint.has(peer_section(peer)) || (gossips && peer < peers); ++peer) {
    if (!checkpoint.has(peer_section(peer))) continue;
    states.push_back(&(sections[peer_section(peer)] = checkpoint.read_floats(peer_section(peer))));
    if (states.back()->size() < layout.size()) throw FileError("checkpoint: it is of a smaller model");
  }
  if (states.empty()) return sections;
  const auto model_in = [&](FloatBuffer* state) { return std::span(*state).first(layout.size()); };
  if (gossips) {
    const bool has_residual =
        sends_differences(before) && before.text("topology.gossip.trains_from") == "shared";
    for (FloatBuffer* state : states) {
      const FloatBuffer exchange = take_exchange_state(*state, before, layout);
      if (has_residual && exchange.size() >= layout.size())
        add_scaled(model_in(state), 1, std::span(exchange).last(layout.size()));
    }
    return sections;
  }
  before.set("data.clients", std::to_string(states.size()));
  if (is_sync_sgd(before)) {
    convert_gradient_states(states, before, now, layout, checkpoint.pod<Round>("version"),
                            has_new_compressor);
  } else {
    // The sizes of another number of peers are not known any more.
    std::vector<double> weights(states.size(), 1);
    for (ClientId peer = 0; peer < peers && std::ssize(states) == peers; ++peer) {
      if (before.text("server.weighting") != "uniform")
        weights[static_cast<std::size_t>(peer)] = static_cast<double>(examples(peer));
    }
    const FloatBuffer sum = take_residuals(states, before, layout, weights);
    const auto share = static_cast<float>(1 / std::reduce(weights.begin(), weights.end()));
    for (FloatBuffer* state : states) add_scaled(model_in(state), share, sum);
  }
  sections["model"].assign_range(model_in(states.front()));
  return sections;
}

}  // namespace gossamer
