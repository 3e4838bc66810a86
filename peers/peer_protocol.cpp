#include "peers/peer_protocol.h"

#include <algorithm>
#include <limits>

#include "comms/codec.h"
#include "compression/model_codec.h"
#include "core/error.h"
#include "core/settings/first_lesson.h"
#include "core/settings/line_search.h"
#include "core/settings/run_kind.h"
#include "peers/elastic/membership.h"
#include "peers/means/payload_mean.h"
#include "peers/peer_search.h"
#include "peers/peer_state.h"
#include "server/terms/model_round.h"

namespace gossamer {

PeerProtocol::PeerProtocol(const Options& options, const ParameterLayout& layout,
                           std::span<const ClientId> clients, bool exchanges_gradients)
    : run_id_(options.digest()),
      seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
      floats_(layout.size()),
      trained_floats_(layout.parameter_count()),
      frozen_floats_(layout.frozen().size()),
      population_(options.integer("data.clients")),
      rounds_(options.integer("run.rounds")),
      pace_(options),
      lockstep_(pace_.exchanges_together()),
      uniform_weights_(options.text("server.weighting") == "uniform"),
      exchanges_gradients_(exchanges_gradients),
      keeps_state_(optimizer_floats(options, layout) > 0 ||
                   (exchanges_gradients && has_update_compressor(options) && keeps_state(options))),
      is_elastic_(membership::min_peers(options) > 0),
      is_private_(is_private_run(options)),
      follows_recorder_(!pace_.has_common_rounds() && has_rate_schedule(options)),
      topology_(topologies().make(options)),
      plan_(topology_->gossip_plan(static_cast<int>(population_))),
      overlaps_(plan_ && lockstep_ && plan_->settings().overlap),
      is_codistillation_(plan_ && plan_->settings().method == GossipMethod::codistillation),
      first_distillation_round_(is_codistillation_ ? first_lesson(options)
                                                   : std::numeric_limits<Round>::max()) {
  for (const TensorSpec& tensor : layout.tensors()) {
    if ((!lockstep_ || pace_.max_rounds_ahead() > 0) && tensor.role == TensorRole::buffer)
      statistics_ = std::max(statistics_, floats_ - tensor.offset);
  }
  if (has_line_search(options)) search_ = std::make_shared<PeerSearch>(options, trained_floats_);
  if (plan_) down_ = down_compressors().make(options, layout);
  has_references_ = plan_ && !lockstep_ && sends_differences(options);
  if (plan_ && lockstep_ && sends_differences(options)) copies_.emplace(options, layout);
  const bool compresses_sums =
      topology_->kind() == TopologyKind::all_reduce && !exchanges_gradients && has_update_compressor(options);
  // Choosing the form and making the compressors take the longer the more peers there are, so do both once.
  std::optional<MeanForm> form;
  const PayloadMean* first = nullptr;
  for (const ClientId client : clients) {
    Peer& peer = peers_[client];
    if (peers_are_centres(options)) peer.centre.emplace(options, layout, client);
    if ((copies_ || has_references_) && plan_->settings().trains_from_shared)
      peer.residual.assign(floats_, 0.0F);
    if (!compresses_sums) continue;
    const auto self = static_cast<Rank>(client);
    const auto all = static_cast<int>(population_);
    if (is_elastic_) {
      peer.repeatable_mean = std::make_unique<RepeatableMean>(options, layout, *topology_, self, all);
    } else if (first != nullptr) {
      peer.mean = std::make_unique<PayloadMean>(*first, layout, *topology_, self);
    } else {
      if (!form) form = form_of_compressed_mean(options, layout, *topology_, all);
      peer.mean = make_compressed_mean(options, layout, *topology_, self, all, *form);
      first = dynamic_cast<const PayloadMean*>(peer.mean.get());
    }
  }
}

PeerProtocol::Actions PeerProtocol::heard(const Frame& frame) {
  const FrameHeader& header = frame.header;
  if (header.type == FrameType::lost) return lost(header.client);
  const auto found = peers_.find(header.client);
  if (found == peers_.end()) return {};
  Peer& peer = found->second;
  switch (header.type) {
    case FrameType::model:
      if (!peer.has_model || is_elastic_) begin_peer(header.client, frame);
      break;
    case FrameType::grant:
      peer.granted =
          pace_.obeys_grants() ? std::max(peer.granted, header.round) : std::numeric_limits<Round>::max();
      while (follows_recorder_ && peer.recorded + 1 < rounds_ &&
             pace_.last_round_granted_after(peer.recorded) < header.round)
        ++peer.recorded;
      if (header.weight > 0) peer.scales[lockstep_ ? header.round : 0] = static_cast<float>(header.weight);
      if (header.sequence == 1) peer.shown[header.round] |= !is_model_only(header);
      start_round_if_granted(header.client);
      break;
    case FrameType::show:
      if (lockstep_ && peer.completed < header.round) {
        peer.shown[header.round] |= !is_model_only(header);
      } else {
        report_state(header.client, !is_model_only(header));
        is_done_ = !lockstep_ && header.round >= rounds_;
      }
      break;
    case FrameType::cancel:
      peer.cancelled = std::max(peer.cancelled, header.round);
      break;
    case FrameType::rejected:
      leave(header.client, "out of the run: " + decode_text(frame).value_or("no reason given"));
      break;
    default:
      break;
  }
  return take_actions();
}

PeerProtocol::Actions PeerProtocol::lost(ClientId client) {
  if (!lost_.insert(client).second) return {};
  std::vector<ClientId> waiting;
  for (auto& [id, peer] : peers_) {
    peer.teachers.erase(client);
    if (peer.waits_for_models || peer.waits_for == client || peer.centre) waiting.push_back(id);
  }
  for (const ClientId id : waiting) {
    if (!peers_.contains(id)) continue;
    if (lockstep_) {
      mix_arrived_models(id);
    } else if (peers_.at(id).centre) {
      start_round_if_granted(id);
    } else {
      complete_round(id);
    }
  }
  return take_actions();
}

PeerProtocol::Actions PeerProtocol::trained(ClientId client, PrivateUpdate update, ExchangeBytes exchanged,
                                            bool line_is_free) {
  const auto found = peers_.find(client);
  if (found == peers_.end()) return {};
  Peer& peer = found->second;
  update.bring_to_host();
  if (peer.stale) {
    peer.stale->end_round(update.info, std::move(update.values));
    peer.later_states.push_back(peer.later_states.back());
    advance_stale_rounds(client);
    return take_actions();
  }
  if (search_) {
    if (!search_->is_open()) peer.info = update.info;
    sum_for_search(client, search_->all_reduce_input(update.info, update.values));
    return take_actions();
  }
  peer.info = update.info;
  // A private peer hides its number of mixes, which reveals how long it has trained.
  peer.training.staleness = overlaps_ ? 1 : is_private_ ? 0 : peer.mixes;
  if (pace_.backups() > 0) {
    actions_.emplace_back(Tell{encode_signal(FrameType::ready, run_id_, client, peer.completed + 1)});
    // Leave out a peer that took no step, as it would shrink the mean. A private peer must not reveal this.
    if (!is_private_ && peer.info.samples == 0) peer.info.weight = 0;
  }
  scale_update(peer, update.values);
  run_or_remove_peer(client, [&] {
    if (exchanges_gradients_ || (is_codistillation_ && lockstep_)) {
      peer.model.add(update.values);
      complete_round(client, exchanged);
    } else if (!plan_) {
      begin_sum(client, update.values);
    } else if (peer.centre) {
      publish_update(client, std::move(update.values));
    } else if (!lockstep_) {
      peer.model.set_last(peer.statistics);
      peer.model.add(update.values);
      gossip_with_partner(client, line_is_free);
    } else {
      peer.waits_for_models = true;
      if (overlaps_) {
        peer.update = std::move(update.values);
      } else {
        peer.model.add(update.values);
        share_model(client);
      }
      mix_arrived_models(client);
    }
  });
  return take_actions();
}

void PeerProtocol::stopped_early(ClientId client) {
  if (peers_.contains(client) && !is_private_) peers_.at(client).training.stopped_early = 1;
}

PeerProtocol::Actions PeerProtocol::failed(ClientId client, const std::string& reason) {
  leave(client, reason);
  return take_actions();
}

PeerProtocol::Actions PeerProtocol::failed(ClientId client, const Fault& fault) {
  if (!search_ || !search_->is_open() || fault.code != FailureCode::diverged)
    return failed(client, fault.reason);
  sum_for_search(client, search_->input_for_overflow());
  return take_actions();
}

void PeerProtocol::sum_for_search(ClientId client, FloatBuffer term) {
  Peer& peer = peers_.at(client);
  peer.sums = std::move(term);
  actions_.emplace_back(Sum{client, peer.sums, nullptr, 0, {peer.info.round, 0}});
}

void PeerProtocol::continue_search(ClientId client, ExchangeBytes exchanged) {
  Peer& peer = peers_.at(client);
  peer.bytes += exchanged;
  search_->apply_sums(client, peer.sums, peer.model.values());
  if (search_->is_open()) {
    actions_.emplace_back(Train{client, peer.completed + 1, search_->point(), nullptr});
    return;
  }
  peer.model.set_last(search_->point().values);
  // The search has ended the run, which the recorder could not foresee, so send the state without a request.
  if (has_ended_search() && client <= PeerSearch::peer_that_reports_state(population_))
    peer.shown[peer.completed + 1] = true;
  complete_round(client);
}

bool PeerProtocol::has_ended_search() const { return search_ && search_->report().end != SearchEnd::none; }

// Starts the all-reduce of the weighted update and the weight; for a compressed mean, of the update and 1.
void PeerProtocol::begin_sum(ClientId client, std::span<const float> update) {
  Peer& peer = peers_.at(client);
  const double weight = uniform_weights_ && peer.info.weight > 0 ? 1 : peer.info.weight;
  peer.sums.resize(floats_ + 1);
  PeerModel::fill(update, peer.mean || peer.repeatable_mean ? 1 : weight, peer.sums);
  const Sum sum{client,
                peer.sums,
                peer.mean.get(),
                static_cast<float>(weight),
                {peer.info.round, peer.info.train_loss}};
  if (peer.mean) peer.mean->begin(sum.vector.first(floats_), sum.weight, sum.context);
  actions_.emplace_back(sum);
}

PeerProtocol::Actions PeerProtocol::summed(ClientId client, ExchangeBytes exchanged) {
  if (search_) {
    if (removed_peers_.empty()) run_or_remove_peer(client, [&] { continue_search(client, exchanged); });
    return take_actions();
  }
  Peer& peer = peers_.at(client);
  if (peer.mean) {
    if (const auto finished = peer.mean->finish(); !finished) return failed(client, finished.fault().reason);
  }
  peer.model.add_mean(peer.sums);
  if (peer.stale) {
    peer.stale->set_summed_model(peer.model.share());
    peer.state = std::move(peer.later_states.front());
    peer.later_states.pop_front();
  }
  complete_round(client, exchanged);
  return take_actions();
}

PeerProtocol::Actions PeerProtocol::arrived(FrameType type, PeerShare share) {
  handle_share(type, std::move(share));
  return take_actions();
}

bool PeerProtocol::is_idle() const {
  if (has_ended_search()) return true;
  return std::ranges::all_of(
      peers_, [](const auto& entry) { return entry.second.completed >= entry.second.granted; });
}

bool PeerProtocol::has_completed_run() const {
  if (!lockstep_) return is_done_;
  if (has_ended_search()) return true;
  return std::ranges::all_of(peers_, [&](const auto& entry) { return entry.second.completed >= rounds_; });
}

void PeerProtocol::run_or_remove_peer(ClientId client, const std::function<void()>& step) {
  try {
    step();
  } catch (const RunError& error) {
    leave(client, error.what());
  }
}

void PeerProtocol::leave(ClientId client, const std::string& reason) {
  const auto found = peers_.find(client);
  if (found == peers_.end()) return;
  actions_.emplace_back(
      Leave{client, "round " + std::to_string(found->second.completed + 1) + ": " + reason});
  removed_peers_.push_back(peers_.extract(found));
  ready_.erase(client);
  begin_rounds();  // other peers of this process may have waited for this one
}

void PeerProtocol::begin_peer(ClientId client, const Frame& model) {
  Peer& peer = peers_.at(client);
  peer.completed = pace_.completed_rounds_at(model.header.round);
  peer.granted = std::max(peer.granted, peer.completed);  // a newcomer's grant may come before its model
  FloatBuffer values;
  if (const auto restored = restore(client, model, values); !restored)
    return leave(client, restored.fault().reason);
  peer.model = PeerModel(std::move(values), 1.0 / static_cast<double>(population_));
  peer.has_model = true;
  peer.is_at_work = false;
  peer.recorded = std::max(peer.recorded, std::min(model.header.round, rounds_));
  if (pace_.max_rounds_ahead() > 0) {
    peer.stale.emplace(pace_.max_rounds_ahead(), statistics_, peer.completed, peer.model.share());
    peer.later_states = {peer.state};
  }
  if (copies_) init_public_copies(client, peer.completed);
  for (auto& [type, share] : std::exchange(early_messages_, {})) handle_share(type, std::move(share));
  if (peers_.contains(client)) start_round_if_granted(client);
}

Result<std::monostate> PeerProtocol::restore(ClientId client, const Frame& model, FloatBuffer& values) {
  Peer& peer = peers_.at(client);
  values.resize(std::max(floats_, model.payload.size() / sizeof(float)));
  auto restored = read_floats(model, values, search_ ? floats_ : values.size());
  auto split = restored ? split_peer_state(values, floats_) : restored.fault();
  if (!split) return split.fault();
  PeerVectors& kept = split.value();
  peer.state.clear();
  for (const auto& [name, vector] : kept) {
    const bool is_of_trainer =
        name == Kept::moments || name == Kept::steps || (exchanges_gradients_ && name != Kept::model);
    if (keeps_state_ && is_of_trainer) peer.state[name].assign_range(vector);
  }
  const bool was_gathered = kept.contains(Kept::gathered_residual);
  const std::span<const float> residual = kept[was_gathered ? Kept::gathered_residual : Kept::residual];
  if (!peer.residual.empty() && !residual.empty()) {
    if (residual.size() != floats_) return malformed("a model without the residual of its peer");
    std::ranges::copy(residual, peer.residual.begin());
  }
  if (search_ && model.header.round > 0) restored = search_->restore(kept[Kept::line_search]);
  if (restored && peer.mean) restored = peer.mean->restore(residual);
  if (peer.mean && was_gathered) peer.mean->treat_residual_as_gathered();
  if (restored && peer.repeatable_mean) restored = peer.repeatable_mean->restore(residual);
  if (restored && peer.centre) restored = peer.centre->begin(peer.completed, residual);
  if (restored && copies_)
    restored = copies_->begin(client, kept[Kept::model], kept[Kept::public_copy], model.header.round);
  if (restored && has_references_) {
    const std::span<const float> reference =
        kept[kept.contains(Kept::reference) ? Kept::reference : Kept::model];
    if (reference.size() != floats_) return malformed("a model without a reference of its length");
    peer.references.emplace(reference, statistics_);
  }
  values.resize(floats_);
  values.shrink_to_fit();
  return restored;
}

void PeerProtocol::report_state(ClientId client, bool is_whole) {
  const Peer& peer = peers_.at(client);
  SharedFloats shown = peer.model.share();
  if (is_whole) {
    PeerVectors all = views_of(peer.state);
    FloatBuffer made;
    if (peer.mean) all[Kept::residual] = peer.mean->left_out();
    if (peer.repeatable_mean) all[Kept::residual] = peer.repeatable_mean->residual();
    if (peer.centre && lockstep_) all[Kept::residual] = peer.centre->residual();
    if (!peer.residual.empty()) all[Kept::residual] = peer.residual;
    if (copies_) {
      for (const std::span<const float> part : copies_->kept(client)) made.append_range(part);
      all[Kept::public_copy] = made;
    } else if (search_ && client == PeerSearch::peer_that_reports_state(population_)) {
      search_->append_state(made);
      all[Kept::line_search] = made;
    }
    all[Kept::model] = shown.values;
    if (all.size() > 1) shown = SharedFloats::of(join_peer_state(all));
  }
  Frame state = encode_state(run_id_, client, peer.completed, shown);
  if (!is_whole) mark_model_only(state.header);
  actions_.emplace_back(Tell{std::move(state)});
}

void PeerProtocol::start_round_if_granted(ClientId client) {
  const Peer& peer = peers_.at(client);
  if (peer.stale) return advance_stale_rounds(client);
  if (!peer.has_model || peer.is_at_work || is_done_ || peer.completed >= peer.granted || has_ended_search())
    return;
  if (peer.centre && !peer.centre->may_begin_round(lost_)) return;
  ready_.insert(client);
  begin_rounds();
}

// Starts the next all-reduce or round of a peer that trains ahead. One of each may run at once.
void PeerProtocol::advance_stale_rounds(ClientId client) {
  run_or_remove_peer(client, [&] {
    Peer& peer = peers_.at(client);
    StaleRounds& stale = *peer.stale;
    if (!peer.is_at_work && stale.trained_rounds() > peer.completed) {
      const StaleRounds::UnsummedUpdate update = stale.next_unsummed_update();
      peer.is_at_work = true;
      peer.info = update.info;
      peer.training.staleness = static_cast<std::uint32_t>(stale.staleness_of(peer.completed + 1));
      begin_sum(client, update.values);
    }
    if (stale.trained_rounds() < peer.granted && stale.may_train())
      actions_.emplace_back(Train{client, stale.trained_rounds() + 1, stale.begin_round(),
                                  keeps_state_ ? &peer.later_states.back() : nullptr});
  });
}

// Begins the ready peers' rounds. In lockstep all local peers begin together, as they share public copies.
void PeerProtocol::begin_rounds() {
  if (lockstep_ && ready_.size() < peers_.size()) return;
  for (const ClientId client : std::exchange(ready_, {})) {
    run_or_remove_peer(client, [&] {
      Peer& peer = peers_.at(client);
      const Round round = peer.completed + 1;
      peer.is_at_work = true;
      if (plan_ && lockstep_) peer.row = plan_->row(static_cast<Rank>(client), round);
      const bool learns = round >= first_distillation_round_;
      if (overlaps_ || (learns && lockstep_)) share_model(client);
      if (learns && lockstep_) {
        peer.waits_for_models = true;
        mix_arrived_models(client);
      } else {
        begin_training(client, learns ? peer.teachers : std::map<ClientId, Compressed>{});
      }
    });
  }
}

void PeerProtocol::begin_training(ClientId client, const std::map<ClientId, Compressed>& teachers) {
  Peer& peer = peers_.at(client);
  note_statistics(peer);
  peer.mixes = 0;
  Train work{client, peer.completed + 1, peer.model.share(), keeps_state_ ? &peer.state : nullptr};
  if (follows_recorder_) work.model_round = peer.recorded + 1;
  for (const auto& [from, model] : teachers) work.teachers.push_back(model);
  actions_.emplace_back(std::move(work));
}

void PeerProtocol::complete_round(ClientId client, ExchangeBytes exchanged) {
  Peer& peer = peers_.at(client);
  ++peer.completed;
  peer.is_at_work = peer.waits_for_models = false;
  peer.waits_for.reset();
  peer.asked = {};
  exchanged += std::exchange(peer.bytes, {});
  PeerReport report{peer.info, exchanged.sent, exchanged.received};
  report.training = std::exchange(peer.training, {});
  if (search_) report.search = search_->report();
  actions_.emplace_back(Tell{encode_report(run_id_, report)});
  if (const auto asked = peer.shown.extract(peer.completed)) report_state(client, asked.mapped());
  start_round_if_granted(client);
}

}  // namespace gossamer
