// The part of PeerProcess that topology.min_peers adds: it drives ElasticAllReduce.
#include <algorithm>
#include <utility>

#include "client/trainers/exchange/gradient_means.h"
#include "comms/codec.h"
#include "core/checksum.h"
#include "core/logging.h"
#include "peers/coordinator/peer_coordinator.h"
#include "peers/peer_state.h"
#include "peers/process/peer_process.h"
#include "peers/process/peer_process_exchange.h"

namespace gossamer {
namespace {

// The longest wait on the link or on the recorder's connection, while the other one may have data.
constexpr std::chrono::milliseconds kLongestSumWait{5};

}  // namespace

void PeerProcess::start_elastic_sums() {
  const auto read_state = [this] {
    PeerVectors all = views_of(protocol_->state_of(self()));
    all[Kept::model] = protocol_->model_of(self()).values();
    return join_peer_state(all);
  };
  const auto tell = [this](const membership::Answer& answer) {
    place_.network->tell(membership::encode(run_id_, answer));
  };
  const auto keeps_waiting = [this] {
    receive_pending();
    return !is_work_cancelled();
  };
  const std::size_t most_floats = most_peer_floats(options_, *client_.model().layout());
  ElasticAllReduce::Callbacks callbacks{self(), most_floats, read_state, tell, keeps_waiting};
  if (RepeatableMean* mean = protocol_->repeatable_mean(self())) callbacks.means = {mean};
  sums_.emplace(*topology_, *place_.links, std::move(callbacks));
}

// Advances the elastic all-reduce. Returns false if the peer is free to train. So a peer answers the leader's
// CallForReady between rounds, and nobody waits on a link for a peer that trains.
bool PeerProcess::advance_elastic_sums() {
  repeat_report();
  if (sums_->is_at_rest()) return false;
  ElasticAllReduce::Outcome outcome;
  try {
    outcome = sums_->progress(Clock::now() + kLongestSumWait);
  } catch (const RunError& error) {
    perform(protocol_->failed(self(), error.what()));
    throw;
  }
  if (const auto* counted = std::get_if<ElasticAllReduce::Counted>(&outcome)) {
    apply_counted_step(*counted);
  } else if (auto* adopted = std::get_if<ElasticAllReduce::Adopted>(&outcome)) {
    const Compressed state = as_they_are(SharedFloats::of(std::move(adopted->state)));
    restart_from_model(encode_model(run_id_, adopted->step, self(), kStateOfAnotherPeer, state));
  } else if (sums_->waits_for_leader()) {
    receive_one(Clock::now() + kLongestSumWait);
  }
  return true;
}

// Returns a copy of the trainer's state, which replaces the original only when the round counts. Until then
// newcomers and checkpoints get the original, and a round of synchronous steps can be repeated.
TrainingState* PeerProcess::begin_trial(const PeerProtocol::Train& work) {
  is_work_outdated_ = false;
  if (exchanges_gradients_ && std::exchange(exchange_link_, sums_->links_made()) != sums_->links_made())
    begin_exchange(sums_->collective());
  if (work.state == nullptr) return nullptr;
  trial_state_ = *work.state;
  return &trial_state_;
}

bool PeerProcess::is_trial_void() const {
  return sums_ && (is_work_outdated_ || (exchanges_gradients_ && !sums_->is_at_rest()));
}

void PeerProcess::submit_update(PrivateUpdate update) {
  update.bring_to_host();
  const std::uint64_t checksum = checksum_of(std::as_bytes(std::span(update.values)));
  common_update_ = std::move(update);
  sums_->vote(checksum, exchange_->take_bytes());
}

void PeerProcess::apply_counted_step(const ElasticAllReduce::Counted& counted) {
  protocol_->state_of(self()) = std::exchange(trial_state_, {});
  if (exchanges_gradients_) {
    work_.pop_front();
    return perform(protocol_->trained(self(), *std::exchange(common_update_, std::nullopt), counted.bytes));
  }
  std::ranges::copy(counted.sums.front(), summed_.begin());
  perform(protocol_->summed(self(), counted.bytes));
}

// Restarts from a received model. Adopts another peer's optimizer state, but not its residual, which would be
// sent twice.
void PeerProcess::restart_from_model(const Frame& model) {
  work_.clear();
  is_work_outdated_ = true;
  last_report_.reset();
  perform(protocol_->heard(model));
  if (model.header.sequence != kStateOfAnotherPeer) return;
  if (RepeatableMean* const mean = protocol_->repeatable_mean(self())) static_cast<void>(mean->restore({}));
  std::erase_if(protocol_->state_of(self()),
                [](const auto& kept) { return kept.first != Kept::moments && kept.first != Kept::steps; });
}

// Handles the frames that concern the membership. Returns whether the frame needs no further handling.
bool PeerProcess::handle_order(const Frame& frame) {
  if (frame.header.type == FrameType::model) {
    sums_->set_initial_state({frame.header.round, 0});
    restart_from_model(frame);
    return true;
  }
  if (frame.header.type != FrameType::membership) return false;
  if (const auto heard = sums_->handle_order(frame); !heard)
    log_warning("dropped a frame: " + heard.fault().reason);
  return true;
}

// Sends an owed report once the peer has the members' model, which the recorder may then ask for.
void PeerProcess::repeat_report() {
  if (!owed_report_ || !sums_->is_up_to_date()) return;
  const Round round = *std::exchange(owed_report_, std::nullopt);
  const bool took_part = last_report_ && last_report_->header.round == round;
  place_.network->tell(took_part ? *last_report_
                                 : encode_report(run_id_, {{.client = self(), .round = round}}));
}

void PeerProcess::register_again(const Fault& loss) {
  log_warning("the server is lost: " + loss.reason +
              "; waiting for client.server_timeout_s = " + options_.raw("client.server_timeout_s"));
  sums_->reconnected();
  owed_report_.reset();
  const auto& state = sums_->state();
  if (!place_.register_again(state ? std::optional(state->step) : std::nullopt)) end_ = "signal";
  last_heard_ = Clock::now();
}

}  // namespace gossamer
