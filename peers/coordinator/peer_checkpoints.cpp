#include "peers/coordinator/peer_checkpoints.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "comms/codec.h"
#include "comms/topologies/topology.h"
#include "core/error.h"
#include "core/settings/line_search.h"
#include "core/settings/run_kind.h"
#include "peers/elastic/membership.h"
#include "peers/peer_search.h"
#include "peers/peer_state.h"

namespace gossamer {
namespace {

constexpr const char* kSizesSection = "peer sizes";

std::size_t count_peers_with_saved_state(const Options& options) {
  const std::int64_t peers = options.integer("data.clients");
  return static_cast<std::size_t>(has_line_search(options) ? PeerSearch::peer_that_reports_state(peers) + 1
                                                           : peers);
}

}  // namespace

PeerCheckpoints::PeerCheckpoints(const Options& options, std::shared_ptr<const Parameters> initial,
                                 Round lead)
    : share_model_(topologies().make(options)->kind() != TopologyKind::gossip),
      has_own_state_(peers_show_more(options)),
      codistils_(!share_model_ && options.text("topology.gossip.method") == "codistillation"),
      has_search_(has_line_search(options)),
      most_floats_(most_peer_floats(options, *initial->layout)),
      savers_(count_peers_with_saved_state(options)),
      schedule_(options),
      follows_schedule_(options.chosen("server.checkpoint_every") || options.integer("data.clients") == 1),
      model_(std::move(initial)),
      budget_(options,
              static_cast<double>((share_model_ ? 1 : savers_) * model_->layout->size() * sizeof(float)),
              lead) {
  if (codistils_) sizes_.emplace();
}

void PeerCheckpoints::plan_extra_checkpoint(Round round, const PeerProgress& progress) {
  extra_rounds_.erase(extra_rounds_.begin(), extra_rounds_.upper_bound(progress.version));
  const bool is_wanted = extra_ == Extra::each_round || (extra_ == Extra::once && extra_rounds_.empty());
  if (is_wanted && overdue_.empty()) extra_rounds_.insert(round);
}

void PeerCheckpoints::cancel_extra_checkpoints(const std::vector<ClientId>& overdue) {
  extra_rounds_.clear();
  overdue_.insert(overdue.begin(), overdue.end());
}

std::vector<ClientId> PeerCheckpoints::state_senders(Round round, const PeerProgress& progress) const {
  std::vector<ClientId> peers = progress.participants(round);
  peers.resize(
      std::min(peers.size(), share_model_ && !(has_own_state_ && saves(round, progress)) ? 1 : savers_));
  return peers;
}

std::vector<ClientId> PeerCheckpoints::missing_states(Round round, const CollectedRound& collected,
                                                      const PeerProgress& progress) const {
  std::vector<ClientId> missing = state_senders_if_due(round, progress);
  const bool suffices = model_suffices(round, progress);
  std::erase_if(missing, [&](ClientId peer) {
    return suffices ? collected.states.contains(peer) : collected.whole.contains(peer);
  });
  return missing;
}

std::uint64_t PeerCheckpoints::bytes_without_extra(const Frame& frame, Round round,
                                                   const PeerProgress& progress) const {
  if (!extra_rounds_.contains(round) || must_save_checkpoint(round, progress)) return frame.wire_bytes();
  if (!budget_.evaluates(round) ||
      (share_model_ && frame.header.client != progress.participants(round).front()))
    return 0;
  return std::min<std::uint64_t>(frame.wire_bytes(),
                                 kFrameHeaderBytes + model_->layout->size() * sizeof(float));
}

Result<std::shared_ptr<FloatBuffer>> PeerCheckpoints::decode(const Frame& state) const {
  const std::size_t floats = model_->layout->size();
  const std::size_t sent = state.payload.size() / sizeof(float);
  auto values = std::make_shared<FloatBuffer>(sent > floats && sent <= most_floats_ ? sent : floats);
  if (const auto read = read_floats(state, *values, has_search_ ? floats : sent); !read) return read.fault();
  if (const auto vectors = split_peer_state(*values, floats); !vectors) return vectors.fault();
  return values;
}

std::optional<double> PeerCheckpoints::keep_states(const PeerStates& states, const PeerProgress& progress) {
  states_round_ = progress.version;
  states_.clear();
  for (const ClientId client : state_senders(states_round_, progress)) states_[client] = states.at(client);
  has_all_states_ = saves(states_round_, progress);
  return derive_model_from_states();
}

// The model becomes the mean of the states, or the model of the first of the largest peers.
std::optional<double> PeerCheckpoints::derive_model_from_states() {
  auto mean = std::make_shared<Parameters>();
  mean->layout = model_->layout;
  const auto take_one = [&] {
    const auto size_of = [&](const auto& state) { return sizes_ ? sizes_->of(state.first) : 0; };
    const FloatBuffer& first = *std::ranges::max_element(states_, {}, size_of)->second;
    mean->values.assign(first.begin(), first.begin() + static_cast<std::ptrdiff_t>(model_->values.size()));
  };
  if (share_model_) {
    take_one();
    model_ = std::move(mean);
    return std::nullopt;
  }
  std::vector<double> sums(model_->values.size(), 0.0);
  for (const auto& [client, values] : states_) {
    for (std::size_t i = 0; i < sums.size(); ++i) sums[i] += (*values)[i];
  }
  const auto peers = static_cast<double>(states_.size());
  mean->values.resize(sums.size());
  double squares = 0;
  for (std::size_t i = 0; i < sums.size(); ++i) {
    const double middle = sums[i] / peers;
    mean->values[i] = static_cast<float>(middle);
    for (const auto& [client, values] : states_) {
      const double away = (*values)[i] - middle;
      squares += away * away;
    }
  }
  if (codistils_) take_one();
  model_ = std::move(mean);
  return std::sqrt(squares / peers);
}

void PeerCheckpoints::save(CheckpointWriter& writer) const {
  writer.add_floats("model", model_->values);
  budget_.save(writer);
  if (sizes_) sizes_->save(writer, kSizesSection);
  if (share_model_ && !has_own_state_) return;
  for (const auto& [client, values] : states_)
    save_peer_state(writer, client, split_peer_state(*values, model_->values.size()).value());
}

void PeerCheckpoints::restore(const CheckpointReader& reader, const Options& options, Round version) {
  if (version > 0 && !reader.has(kSizesSection)) sizes_.reset();  // that run has evaluated its first peer
  if (sizes_) sizes_->restore(reader, kSizesSection);
  budget_.restore(reader, version);
  states_round_ = version;
  auto model = std::make_shared<Parameters>(*model_);
  model->values = reader.read_floats("model");
  if (model->values.size() != model_->values.size())
    throw FileError("checkpoint: model has " + std::to_string(model->values.size()) +
                    " floats, this model has " + std::to_string(model_->values.size()));
  model_ = std::move(model);
  states_.clear();
  StoredPeers stored = read_peer_states(reader, options, *model_->layout);
  const auto joined_state = [](const TrainingState& state) {
    return std::make_shared<FloatBuffer>(join_peer_state(views_of(state)));
  };
  // The settings' digest allows another number of peers only for an all-reduce, whose checkpoint has every
  // peer's state.
  if (share_model_ && membership::min_peers(options) == 0 && !stored.empty() && stored.size() != savers_) {
    const auto common =
        joined_state(state_for_new_peer_count(options, *model_->layout, std::exchange(stored, {})));
    for (ClientId client = 0; std::cmp_less(client, savers_); ++client) states_[client] = common;
  }
  for (auto& [client, state] : stored) {
    if (client < options.integer("data.clients")) states_[client] = joined_state(std::exchange(state, {}));
  }
  has_all_states_ = states_.size() == savers_;
}

}  // namespace gossamer
