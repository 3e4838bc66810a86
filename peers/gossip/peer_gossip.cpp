// The rules of peers that gossip, in lockstep or each at its own pace.
#include <algorithm>

#include "core/vectors.h"
#include "peers/peer_protocol.h"

namespace gossamer {

// Initialises the neighbours' public copies. A new run has one model, which is every peer's copy. After a
// checkpoint each peer knows only its own copy, and sends it to its neighbours. The recorder counts that as
// control traffic, so that a round's bytes do not depend on interruptions.
void PeerProtocol::init_public_copies(ClientId client, Round round) {
  const Compressed copy = copies_->whole(client);
  for (const MixingWeight& entry : plan_->row(static_cast<Rank>(client), std::max<Round>(round, 1))) {
    if (round == 0) {
      static_cast<void>(copies_->hold(entry.peer, copy, 0));
    } else if (entry.peer != client && !lost_.contains(entry.peer)) {
      actions_.emplace_back(Send{FrameType::share, {client, entry.peer, round, 0, copy}});
    }
  }
}

// Batch-norm statistics never go beyond the peer's own, where a variance could be negative.
void PeerProtocol::scale_update(Peer& peer, std::span<float> update) const {
  const auto later = peer.scales.upper_bound(peer.completed + 1);
  if (later == peer.scales.begin()) return;
  const float factor = peer.scales.erase(peer.scales.begin(), std::prev(later))->second;
  if (factor != 1) scale(factor < 1 ? update : update.first(trained_floats_), factor);
}

// Sends the same message, the peer's model or its difference, to all neighbours of the round.
void PeerProtocol::share_model(ClientId client) {
  Peer& peer = peers_.at(client);
  const Round round = peer.completed + 1;
  peer.own = private_model(peer).share();
  const Compressed content =
      copies_ ? copies_->next(client, peer.own, round) : encode_values(peer.own, client, client, round);
  for (const MixingWeight& entry : peer.row) {
    if (entry.peer != client)
      send(copies_ ? FrameType::difference : FrameType::share, {client, entry.peer, round, 0, content});
  }
}

// Applies a Gaia centre's update, and sends its significant changes to all other centres.
void PeerProtocol::publish_update(ClientId client, FloatBuffer update) {
  Peer& peer = peers_.at(client);
  const Compressed content = peer.centre->apply_and_publish_update(std::move(update), peer.model);
  for (ClientId other = 0; other < population_; ++other) {
    if (other != client) send(FrameType::difference, {client, other, peer.completed + 1, 0, content});
  }
  if (!lockstep_) return complete_round(client);
  peer.waits_for_models = true;
  mix_arrived_models(client);
}

// Uses the neighbours' models once all that are not lost have arrived: the peer learns from them in this
// round (codistillation), or mixes them after its step.
void PeerProtocol::mix_arrived_models(ClientId client) {
  Peer& peer = peers_.at(client);
  if (!peer.waits_for_models) return;
  const auto& arrived = peer.arrived[peer.completed + 1];
  if (arrived.size() + lost_.size() + 1 < peer.row.size()) return;
  const bool is_complete = std::ranges::all_of(peer.row, [&](const MixingWeight& entry) {
    return entry.peer == client || arrived.contains(entry.peer) || lost_.contains(entry.peer);
  });
  if (!is_complete) return;

  peer.waits_for_models = false;
  for (const auto& [from, content] : arrived) peer.bytes.received += wire_bytes(content);
  const auto models = peer.arrived.extract(peer.completed + 1);
  if (!is_codistillation_) return mix(client, models.mapped());
  peer.own = {};
  begin_training(client, models.mapped());
}

void PeerProtocol::mix(ClientId client, const std::map<ClientId, Compressed>& arrived) {
  Peer& peer = peers_.at(client);
  if (peer.centre) {
    for (const auto& [from, content] : arrived) {
      const PeerShare share{from, client, peer.completed + 1, 0, content};
      if (const auto taken = peer.centre->apply_share(share, peer.model); !taken)
        drop_share(share, taken.fault().reason);
    }
    return complete_round(client);
  }
  const auto self = static_cast<Rank>(client);
  const std::size_t malformed = copies_ ? approach_copies(peer, self, arrived)
                                        : peer.model.mix(peer.row, self, peer.own.values, arrived, *down_);
  // Restore the frozen values, which the weighted sum changes by rounding.
  peer.model.set(trained_floats_, peer.own.values.subspan(trained_floats_, frozen_floats_));
  if (malformed > 0)
    actions_.emplace_back(Warn{"client " + std::to_string(client) + ": left out " +
                               std::to_string(malformed) + " malformed models of its neighbours"});
  if (overlaps_) peer.model.add(std::exchange(peer.update, {}));
  peer.own = {};
  complete_round(client);
}

// Adds the differences to the public copies and mixes those. Returns how many were malformed.
std::size_t PeerProtocol::approach_copies(Peer& peer, Rank self,
                                          const std::map<ClientId, Compressed>& arrived) {
  const Round round = peer.completed + 1;
  std::size_t malformed = 0;
  for (const auto& [from, content] : arrived) {
    const bool was_known = !copies_->after(round - 1, from).empty();
    if (!copies_->add(from, content, round) && was_known) ++malformed;
  }
  peer.model.approach(peer.row, self, peer.own.values, *copies_, round, plan_->settings().consensus_step);
  if (peer.residual.empty()) return malformed;
  PeerModel mean;
  mean.approach(peer.row, self, copies_->after(round, self), *copies_, round, 1);
  train_from(peer, FloatBuffer(mean.values().begin(), mean.values().end()));
  return malformed;
}

PeerModel PeerProtocol::private_model(const Peer& peer) {
  PeerModel model = peer.model;
  if (!peer.residual.empty()) model.add(peer.residual);
  return model;
}

// Continues from the shared model, and moves the difference to the residual: private models drift apart, and
// a deep network's update fits only the model it came from. Statistics are sent whole, and have no residual.
void PeerProtocol::train_from(Peer& peer, FloatBuffer shared) const {
  for (std::size_t i = 0; i < trained_floats_; ++i) peer.residual[i] = peer.model.values()[i] - shared[i];
  peer.model = PeerModel(std::move(shared), peer.model.weight());
}

Result<std::monostate> PeerProtocol::exchange_differences(ClientId client, ClientId other,
                                                          const Compressed& own, const Compressed& theirs) {
  Peer& peer = peers_.at(client);
  if (peer.residual.empty()) return peer.references->exchange(other, own, theirs, *down_, peer.model);
  PeerModel model = private_model(peer);
  if (auto read = peer.references->exchange(other, own, theirs, *down_, model); !read) return read;
  FloatBuffer shared(model.values().begin(), model.values().end());
  peer.references->write_mean_of_last_two(shared, lost_);
  peer.model = std::move(model);
  train_from(peer, std::move(shared));
  return std::monostate{};
}

void PeerProtocol::note_statistics(Peer& peer) const {
  const std::span<const float> now = peer.model.values().last(statistics_);
  peer.statistics.assign(now.begin(), now.end());
}

// Sends the model to one partner after a round of asynchronous gossip.
void PeerProtocol::gossip_with_partner(ClientId client, bool line_is_free) {
  Peer& peer = peers_.at(client);
  const Round round = peer.completed + 1;
  const GossipMethod method = plan_->settings().method;
  const bool asks = method == GossipMethod::pairwise;
  if (is_codistillation_ && round + 1 < first_distillation_round_) return complete_round(client);
  const auto other = plan_->partner(static_cast<Rank>(client), round,
                                    [this](Rank candidate) { return !lost_.contains(candidate); });
  // One-way messages need a free link: if training is faster than the link, models would pile up.
  if (!other || !(asks || line_is_free)) return complete_round(client);
  const double weight = method == GossipMethod::go_sgd ? peer.model.halve_weight() : 0;
  const Compressed content = encode_values(
      peer.references ? peer.references->difference(*other, private_model(peer)) : peer.model.share(), client,
      *other, round);
  send(FrameType::share, {client, *other, round, weight, content});
  if (peer.references) peer.asked = content;
  if (!asks) return complete_round(client);
  note_statistics(peer);
  peer.waits_for = *other;
}

void PeerProtocol::handle_share(FrameType type, PeerShare share) {
  const auto found = peers_.find(share.to);
  if (!plan_ || found == peers_.end()) return;
  Peer& peer = found->second;
  if (!peer.has_model) {
    // Keep the message for later: neighbours' frames may arrive before the recorder's model.
    const Round ahead = std::max(kRoundsAhead, peer.centre ? peer.centre->max_rounds_of_lead() : 0);
    if (std::ssize(early_messages_) < (ahead + 1) * population_ * std::ssize(peers_))
      early_messages_.emplace_back(type, std::move(share));
  } else if (copies_ && type == FrameType::share) {
    handle_copy(share);
  } else if (!lockstep_) {
    handle_async_message(type, share);
  } else if (share.round > peer.completed && share.round <= peer.completed + kRoundsAhead) {
    peer.arrived[share.round].try_emplace(share.from, std::move(share.content));
    mix_arrived_models(share.to);
  }
}

void PeerProtocol::handle_copy(const PeerShare& share) {
  const Peer& peer = peers_.at(share.to);
  const auto row = plan_->row(static_cast<Rank>(share.to), share.round);
  const bool is_neighbour = std::ranges::contains(row, share.from, &MixingWeight::peer);
  if (!is_neighbour || share.round != peer.completed)
    return drop_share(share, "a copy that nobody waits for");
  if (const auto held = copies_->hold(share.from, share.content, share.round); !held)
    drop_share(share, held.fault().reason);
}

void PeerProtocol::handle_async_message(FrameType type, const PeerShare& share) {
  Peer& peer = peers_.at(share.to);
  peer.bytes.received += wire_bytes(share.content);
  if (!is_codistillation_) ++peer.mixes;
  if (peer.centre) {
    if (const auto taken = peer.centre->apply_share(share, peer.model); !taken)
      drop_share(share, taken.fault().reason);
    return start_round_if_granted(share.to);
  }
  if (type == FrameType::difference) return handle_answer(share);
  if (is_codistillation_) {
    peer.teachers.insert_or_assign(share.from, share.content);
    return;
  }
  if (plan_->settings().method == GossipMethod::go_sgd) {
    const auto absorbed = peer.model.absorb(share.content, share.weight, *down_);
    if (!absorbed) drop_share(share, absorbed.fault().reason);
    return;
  }
  run_or_remove_peer(share.to, [&] { answer_share(share); });
}

void PeerProtocol::answer_share(const PeerShare& share) {
  Peer& peer = peers_.at(share.to);
  Result<SharedFloats> values = peer.references ? peer.references->difference(share.from, private_model(peer))
                                                : peer.model.half_difference(share.content, *down_);
  if (!values) return drop_share(share, values.fault().reason);
  const Compressed own = encode_values(std::move(values).value(), share.to, share.from, share.round);
  const auto taken = peer.references ? exchange_differences(share.to, share.from, own, share.content)
                                     : peer.model.take(own, *down_);
  if (!taken) return drop_share(share, taken.fault().reason);
  send(FrameType::difference, {share.to, share.from, share.round, 0, own});
}

void PeerProtocol::handle_answer(const PeerShare& share) {
  Peer& peer = peers_.at(share.to);
  if (peer.waits_for != share.from || share.round != peer.completed + 1)
    return drop_share(share, "an answer that was not asked for");
  peer.model.set_last(peer.statistics);
  const auto given = peer.references ? exchange_differences(share.to, share.from, peer.asked, share.content)
                                     : peer.model.give(share.content, *down_);
  if (!given) drop_share(share, given.fault().reason);
  complete_round(share.to);
}

// Compresses a gossip message. `to` is `from` if all neighbours get the same one.
Compressed PeerProtocol::encode_values(SharedFloats values, ClientId from, ClientId to, Round round) const {
  Rng rng = message_rng(seed_, from, to, round);
  FloatBuffer state(down_->state_floats(), 0.0F);
  return down_->compress(std::move(values), state, {round}, rng);
}

void PeerProtocol::send(FrameType type, PeerShare share) {
  if (lost_.contains(share.to)) return;
  peers_.at(share.from).bytes.sent += wire_bytes(share.content);
  actions_.emplace_back(Send{type, std::move(share)});
}

void PeerProtocol::drop_share(const PeerShare& share, const std::string& reason) {
  actions_.emplace_back(Warn{"dropped what client " + std::to_string(share.from) + " sent to client " +
                             std::to_string(share.to) + ": " + reason});
}

}  // namespace gossamer
