#include "simulation/peer_loop.h"

#include <algorithm>
#include <numeric>
#include <stdexcept>

#include "comms/collectives/in_process_link.h"
#include "core/error.h"
#include "core/logging.h"

namespace gossamer {
namespace {

std::vector<ClientId> all_clients(const Options& options) {
  std::vector<ClientId> clients(static_cast<std::size_t>(options.integer("data.clients")));
  std::iota(clients.begin(), clients.end(), 0);
  return clients;
}

}  // namespace

PeerLoop::PeerLoop(const Options& options, const ParameterLayout& layout, VirtualPeers& peers)
    : options_(options),
      peers_(peers),
      devices_(options),
      lockstep_(options.text("sync.mode") == "bsp"),
      overlaps_(options.flag("topology.gossip.overlap")),
      topology_(topologies().make(options)),
      wires_(devices_, options.integer("data.clients")),
      protocol_(options, layout, all_clients(options), peers.exchanges_gradients()) {}

std::string PeerLoop::run(PeerCoordinator& coordinator, RunKeeper& keeper,
                          const std::function<bool()>& stop_requested) {
  now_ = keeper.time_offset();
  began_.assign(static_cast<std::size_t>(coordinator.population()), now_);
  ready_ = began_;
  round_.assign(began_.size(), coordinator.version() + 1);
  recorder_.emplace(
      options_, coordinator, keeper, [this](ClientId, const Frame& frame) { hear(frame); },
      [this] { return now_; });
  for (const ClientId client : all_clients(options_)) recorder_->join(client);
  perform_all();
  for (bool stopped = false; !recorder_->end();) {
    if (!stopped && stop_requested()) {
      stopped = true;
      recorder_->stop();
    }
    lockstep_ ? go_on_together() : go_on_freely();
    perform_all();
  }
  if (!recorder_->end()->success) throw RunError(recorder_->end()->reason);
  return recorder_->end()->reason;
}

void PeerLoop::hear(const Frame& frame) {
  if (frame.header.type == FrameType::grant) granted_.try_emplace(frame.header.round, now_);
  take(protocol_.heard(frame));
}

void PeerLoop::take(PeerProtocol::Actions actions) {
  std::ranges::move(actions, std::back_inserter(actions_));
}

// The recorder's answer to one action comes behind the other actions.
void PeerLoop::perform_all() {
  while (!actions_.empty() && !recorder_->end()) {
    PeerProtocol::Action action = std::move(actions_.front());
    actions_.pop_front();
    std::visit([this](auto& one) { this->perform(one); }, action);
  }
}

void PeerLoop::perform(const PeerProtocol::Train& work) {
  // A checkpoint's copies arrive before the first round.
  if (!sent_.empty() && sent_.front().share.round < work.round) deliver();
  granted_.erase(granted_.begin(), granted_.find(work.round));
  const auto i = static_cast<std::size_t>(work.client);
  round_[i] = work.round;
  began_[i] = lockstep_ ? std::max(ready_[i], granted_.at(work.round)) : now_;
  began_[i] += devices_.waiting_seconds(work.client, began_[i]);
  ready_[i] = began_[i] + devices_.training_seconds(peers_.examples(work.client), work.client, work.round);
  peers_.begin(work);
  if (lockstep_) {
    trainers_.push_back(work.client);
  } else {
    events_[{ready_[i], order_++}] = work.client;
  }
}

void PeerLoop::perform(PeerProtocol::Send& message) {
  if (lockstep_) return sent_.push_back(std::move(message));
  const PeerShare& share = message.share;
  const Seconds due = wires_.deliver({share.from, share.to, wire_bytes(share.content), now_},
                                     round_[static_cast<std::size_t>(share.from)]);
  events_[{due, order_++}] = std::move(message);
}

void PeerLoop::perform(const PeerProtocol::Warn& warning) { log_warning(warning.text); }

void PeerLoop::end_training(ClientId client) {
  auto update = peers_.outcome(client);
  if (!update) return take(protocol_.failed(client, update.fault().reason));
  notes_[client] = update.value().info.notes;
  take(protocol_.trained(client, std::move(update).value(), peers_.take_bytes(client),
                         lockstep_ || wires_.is_free(client, now_)));
}

void PeerLoop::go_on_together() {
  if (!trainers_.empty()) {
    if (peers_.exchanges_gradients()) time_steps(peers_.wait_for_all());
    pass_time();
    for (const ClientId client : std::exchange(trainers_, {})) end_training(client);
  } else if (!sent_.empty()) {
    deliver();
  } else if (!sums_.empty()) {
    sum();
  } else {
    throw std::logic_error("simulation: nothing left to happen");
  }
}

void PeerLoop::pass_time() { now_ = std::max(now_, *std::ranges::max_element(ready_)); }

// The round of all peers that are left.
Round PeerLoop::common_round() const { return *std::ranges::max_element(round_); }

void PeerLoop::deliver() {
  std::vector<PeerWires::Message> messages;
  for (const auto& [type, share] : sent_) {
    const auto from = static_cast<std::size_t>(share.from);
    messages.push_back(
        {share.from, share.to, wire_bytes(share.content), overlaps_ ? began_[from] : ready_[from]});
  }
  wires_.deliver(std::move(messages), common_round(), ready_);
  pass_time();
  for (auto& [type, share] : std::exchange(sent_, {})) take(protocol_.arrived(type, std::move(share)));
}

void PeerLoop::sum() {
  const auto sums = std::exchange(sums_, {});
  std::vector<ExchangeBytes> bytes;
  if (sums.front().mean) {
    bytes = exchange_messages(sums);
  } else {
    std::vector<std::span<float>> vectors;
    vectors.reserve(sums.size());
    for (const PeerProtocol::Sum& each : sums) vectors.push_back(each.vector);
    all_reduce_in_process(*topology_, vectors);
    const std::size_t count = vectors.front().size();
    for (std::size_t rank = 0; rank < sums.size(); ++rank)
      bytes.push_back(
          all_reduce_bytes(*topology_, static_cast<Rank>(rank), static_cast<int>(sums.size()), count));
    wires_.all_reduce(*topology_, count, common_round(), ready_);
  }
  pass_time();
  for (std::size_t i = 0; i < sums.size(); ++i) take(protocol_.summed(sums[i].client, bytes[i]));
}

std::vector<ExchangeBytes> PeerLoop::exchange_messages(const std::vector<PeerProtocol::Sum>& sums) {
  std::vector<Routes> routes;
  std::vector<MessageHandler*> handlers;
  for (const PeerProtocol::Sum& each : sums) {
    routes.push_back(each.mean->routes());
    handlers.push_back(each.mean);
  }
  std::vector<ExchangeBytes> bytes(sums.size());
  std::vector<PeerWires::Message> messages;
  const auto sent = [&](Rank from, Rank to, std::size_t size) {
    const auto i = static_cast<std::size_t>(from);
    bytes[i].sent += size;
    bytes[static_cast<std::size_t>(to)].received += size;
    messages.push_back({from, to, size, ready_[i]});
  };
  const auto ended = [&] { wires_.deliver(std::exchange(messages, {}), common_round(), ready_); };
  if (const auto exchanged = exchange_in_process(routes, handlers, sent, ended); !exchanged)
    throw std::logic_error("simulation: " + exchanged.fault().reason);
  return bytes;
}

// Peers that exchange gradients: on the virtual clock each step trains, then sums; nothing overlaps.
void PeerLoop::time_steps(VirtualPeers::StepExchange floats) {
  const std::int64_t steps = options_.integer("client.local_steps");
  std::vector<Seconds> step(ready_.size());
  for (std::size_t i = 0; i < step.size(); ++i)
    step[i] = (ready_[i] - began_[i]) / static_cast<double>(steps);
  ready_ = began_;
  for (std::int64_t done = 0; done < steps; ++done) {
    for (std::size_t i = 0; i < step.size(); ++i) ready_[i] += step[i];
    wires_.all_reduce(*topology_, floats.summed, common_round(), ready_);
    wires_.gather(*topology_, floats.gathered, common_round(), ready_);
  }
}

void PeerLoop::go_on_freely() {
  if (events_.empty()) throw std::logic_error("simulation: nothing left to happen");
  auto next = events_.extract(events_.begin());
  now_ = std::max(now_, next.key().first);
  if (auto* const message = std::get_if<PeerProtocol::Send>(&next.mapped())) {
    take(protocol_.arrived(message->type, std::move(message->share)));
  } else {
    end_training(std::get<ClientId>(next.mapped()));
  }
}

}  // namespace gossamer
