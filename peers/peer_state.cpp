#include "peers/peer_state.h"

#include <algorithm>
#include <cmath>
#include <ranges>
#include <utility>

#include "client/descriptions.h"
#include "client/trainers/rules/training_rules.h"
#include "compression/model_codec.h"
#include "compression/state_migration.h"
#include "core/error.h"
#include "core/optimizers/client_optimizer.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/line_search.h"
#include "core/settings/sync_kind.h"
#include "core/text/parsing.h"
#include "peers/flat_states.h"
#include "peers/gossip/gaia_centre.h"
#include "peers/means/compressed_mean.h"
#include "peers/means/gathered_residuals.h"
#include "peers/peer_search.h"

namespace gossamer {
namespace {

constexpr std::size_t kVectorHead = 3, kLengthBase = std::size_t{1} << 24U;

// Returns the most floats of the stored residuals of gradients, in any format.
std::size_t most_gradient_memory(const Options& options, const ParameterLayout& layout) {
  return std::max(gathered_residuals(options, layout.tensors(), {}, true).floats,
                  up_compressors().make(options, layout)->state_floats()) +
         layout.parameter_count();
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

FloatBuffer join_peer_state(const PeerVectors& vectors) {
  FloatBuffer all;
  std::size_t floats = 0;
  for (const auto& [name, values] : vectors) floats += kVectorHead + values.size();
  all.reserve(floats);
  for (const auto& [name, values] : vectors) {
    for (const std::size_t digit :
         {std::size_t{std::to_underlying(name)}, values.size() / kLengthBase, values.size() % kLengthBase}) {
      if (name != Kept::model && !values.empty()) all.push_back(static_cast<float>(digit));
    }
    all.append_range(values);
  }
  return all;
}

Result<PeerVectors> split_peer_state(std::span<const float> state, std::size_t model_floats) {
  if (state.size() < model_floats) return malformed("a state that is shorter than the model");
  PeerVectors vectors{{Kept::model, state.first(model_floats)}};
  const auto is_digit = [](float value) {
    return value >= 0 && value < kLengthBase && value == std::floor(value);
  };
  for (state = state.subspan(model_floats); !state.empty();) {
    if (state.size() < kVectorHead || !std::ranges::all_of(state.first(kVectorHead), is_digit)) break;
    const auto name = static_cast<std::size_t>(state[0]);
    const std::size_t floats =
        static_cast<std::size_t>(state[1]) * kLengthBase + static_cast<std::size_t>(state[2]);
    if (name >= kKeptNames.size() || floats > state.size() - kVectorHead ||
        !vectors.try_emplace(static_cast<Kept>(name), state.subspan(kVectorHead, floats)).second)
      break;
    state = state.subspan(kVectorHead + floats);
  }
  if (!state.empty()) return malformed("a model with an invalid state behind it");
  return vectors;
}

void save_peer_state(CheckpointWriter& writer, ClientId peer, const PeerVectors& vectors) {
  for (const auto& [name, values] : vectors)
    writer.add_floats(
        "peer " + std::to_string(peer) + ' ' + std::string(kKeptNames[std::to_underlying(name)]), values);
}

StoredPeers read_peer_states(const CheckpointReader& reader, const Options& options,
                             const ParameterLayout& layout) {
  constexpr std::string_view kStart = "peer ";
  StoredPeers peers;
  std::map<ClientId, FloatBuffer> flat;
  for (const std::string_view section : reader.names()) {
    if (!section.starts_with(kStart)) continue;
    const std::size_t gap = section.find(' ', kStart.size());
    const auto peer = parse_number<ClientId>(section.substr(kStart.size(), gap - kStart.size()));
    if (peer && gap == std::string_view::npos) flat[*peer] = reader.read_floats(section);
    if (const auto* const name = std::ranges::find(kKeptNames, section.substr(gap + 1));
        peer && name != kKeptNames.end())
      peers[*peer][static_cast<Kept>(name - kKeptNames.begin())] = reader.read_floats(section);
  }
  for (auto& [peer, values] : flat)
    peers[peer] = name_flat_state(std::exchange(values, {}), options, layout, std::ssize(flat));
  for (auto& [peer, state] : peers) {
    if (state[Kept::model].size() != layout.size())
      throw FileError("checkpoint: peer " + std::to_string(peer) + " has " +
                      std::to_string(state[Kept::model].size()) + " floats, this model has " +
                      std::to_string(layout.size()));
  }
  return peers;
}

std::size_t optimizer_floats(const Options& options, const ParameterLayout& layout) {
  if (!keeps_momentum(options)) return 0;
  // A user's own training loop stores its optimizer itself.
  if (options.schema().find("server.tensors_only") != nullptr && options.flag("server.tensors_only"))
    return 0;
  return client_optimizers().make(options, 1)->moments().size() * layout.parameter_count() + 1;
}

std::size_t most_peer_floats(const Options& options, const ParameterLayout& layout) {
  const std::size_t more = most_exchange_floats(options, layout) + optimizer_floats(options, layout);
  return layout.size() + more + (more > 0 ? kKeptNames.size() * kVectorHead : 0);
}

bool peers_show_more(const Options& options) {
  if (keeps_momentum(options) || has_line_search(options)) return true;
  if (peers_are_centres(options)) return in_lockstep(options);
  return topologies().make(options)->kind() == TopologyKind::gossip ? sends_differences(options)
                                                                    : keeps_state(options);
}

TrainingState state_for_new_peer_count(const Options& options, const ParameterLayout& layout,
                                       const StoredPeers& states) {
  TrainingState merged = states.rbegin()->second;
  if (has_line_search(options)) return merged;  // only the last peer's state has the line search
  const auto before = static_cast<int>(states.size()),
             now = static_cast<int>(options.integer("data.clients"));
  // Peers that exchange gradients share one optimizer, each value of which is equal at all peers, 0 at all
  // but one, or (momentum correction) a per-peer estimate; so average its non-zero copies. Their residuals
  // are parts of one sum, which is divided among the new peers.
  const bool together = rules_of_algorithm(options).traits.exchanges_gradients;
  for (auto& [name, values] : merged | std::views::drop(1)) {
    std::vector<std::span<const float>> copies;
    for (const auto& [peer, state] : states) {
      if (state.contains(name) && copies.emplace_back(state.at(name)).size() != values.size())
        throw FileError("checkpoint: the states of its peers differ in length");
    }
    const bool is_of_optimizer = name == Kept::moments || name == Kept::steps;
    for (std::size_t i = 0; i < values.size(); ++i) {
      double sum = 0;
      int holders = 0;
      for (const std::span<const float> one : copies) {
        sum += one[i];
        holders += one[i] != 0 ? 1 : 0;
      }
      values[i] = static_cast<float>(sum / (!together         ? before
                                            : is_of_optimizer ? std::max(holders, 1)
                                                              : now));
    }
  }
  if (together || !keeps_state(options)) return merged;
  merged[Kept::residual].append_range(std::exchange(merged[Kept::gathered_residual], {}));
  merged[Kept::residual] = residual_for_new_peer_count(options, layout, merged[Kept::residual], before, now);
  return merged;
}

}  // namespace gossamer
