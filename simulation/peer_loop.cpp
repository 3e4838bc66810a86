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
      pace_(options),
      lockstep_(pace_.exchanges_together()),
      overlaps_(options.flag("topology.gossip.overlap")),
      topology_(topologies().make(options)),
      wires_(devices_, options.integer("data.clients")),
      protocol_(options, layout, all_clients(options), peers.exchanges_gradients()) {}

std::string PeerLoop::run(PeerCoordinator& coordinator, RunKeeper& keeper,
                          const std::function<bool()>& stop_requested) {
  now_ = keeper.time_offset();
  began_.assign(static_cast<std::size_t>(coordinator.population()), now_);
  summing_ = ready_ = began_;
  round_.assign(began_.size(), coordinator.version() + 1);
  recorder_.emplace(
      options_, coordinator, keeper, [this](ClientId, const Frame& frame) { handle_frame(frame); },
      [this] { return now_; });
  if (lockstep_ && pace_.max_rounds_ahead() == 0) {
    restore_clocks(keeper.virtual_clocks(), coordinator.version());
    recorder_->before_commit = [&] { keeper.set_virtual_clocks(clocks_at_commit(coordinator.version())); };
  } else {
    keeper.set_virtual_clocks({});
  }
  for (const ClientId client : all_clients(options_)) recorder_->join(client);
  perform_queued_actions();
  for (bool stopped = false; !recorder_->end();) {
    if (!stopped && stop_requested()) {
      stopped = true;
      recorder_->stop();
    }
    lockstep_ ? advance_lockstep() : advance_async();
    perform_queued_actions();
  }
  if (!recorder_->end()->success) throw RunError(recorder_->end()->reason);
  return recorder_->end()->reason;
}

std::vector<std::vector<Seconds>*> PeerLoop::clocks_by_peer() {
  const auto [up, down] = wires_.clocks();
  return {&ready_, &summing_, up, down};
}

// Returns the run's time, the number of peers, their clocks, and the times of the grants of later rounds.
std::vector<Seconds> PeerLoop::clocks_at_commit(Round version) {
  // A run that stops or ends makes no further grants, but its resumption needs their times.
  for (Round round = version + 1; round <= version + pace_.rounds_granted_ahead(version); ++round)
    granted_.try_emplace(round, now_);
  std::vector<Seconds> clocks{now_, static_cast<Seconds>(ready_.size())};
  for (const std::vector<Seconds>* part : clocks_by_peer()) clocks.append_range(*part);
  for (Round round = version + 1; granted_.contains(round); ++round) clocks.push_back(granted_.at(round));
  return clocks;
}

void PeerLoop::restore_clocks(std::span<const Seconds> clocks, Round version) {
  const std::size_t peers = ready_.size();
  if (clocks.size() < 2 + clocks_by_peer().size() * peers || clocks[1] != static_cast<Seconds>(peers)) return;
  clocks = clocks.subspan(2);
  for (std::vector<Seconds>* part : clocks_by_peer()) {
    part->assign_range(clocks.first(peers));
    clocks = clocks.subspan(peers);
  }
  summed_[version] = summing_;
  for (const Seconds time : clocks) granted_[++version] = time;
}

void PeerLoop::handle_frame(const Frame& frame) {
  if (frame.header.type == FrameType::grant) granted_.try_emplace(frame.header.round, now_);
  queue_actions(protocol_.heard(frame));
}

void PeerLoop::queue_actions(PeerProtocol::Actions actions) {
  std::ranges::move(actions, std::back_inserter(actions_));
}

// Performs the queued actions. The recorder's answer to one is queued behind the others.
void PeerLoop::perform_queued_actions() {
  while (!actions_.empty() && !recorder_->end()) {
    PeerProtocol::Action action = std::move(actions_.front());
    actions_.pop_front();
    std::visit([this](auto& one) { this->perform(one); }, action);
  }
}

void PeerLoop::perform(const PeerProtocol::Train& work) {
  // A checkpoint's public copies come first. They take no time, since only a resumed run sends them.
  if (!sent_.empty() && sent_.front().share.round < work.round) hand_over_sent_shares();
  granted_.erase(granted_.begin(), granted_.lower_bound(work.round));
  const auto i = static_cast<std::size_t>(work.client);
  round_[i] = work.round;
  began_[i] = start_time_of(work);
  began_[i] += devices_.waiting_seconds(work.client, began_[i]);
  ready_[i] = began_[i] + devices_.training_seconds(peers_.examples(work.client), work.client, work.round) *
                              peers_.relative_batch(work.client);
  if (pace_.backups() > 0) {
    held_.push_back(work);
  } else {
    peers_.begin(work);
  }
  if (peers_.may_report_samples()) uncounted_.insert(work.client);
  if (lockstep_) {
    trainers_.push_back(work.client);
  } else {
    events_[{uncounted_.contains(work.client) ? began_[i] : ready_[i], order_++}] = work.client;
  }
}

void PeerLoop::charge_reported_samples(ClientId client) {
  if (uncounted_.erase(client) == 0 || !peers_.may_report_samples()) return;
  const auto i = static_cast<std::size_t>(client);
  if (const std::int64_t samples = peers_.reported_samples(client); samples > 0)
    ready_[i] = began_[i] + devices_.seconds_of_samples(samples, client, round_[i]);
}

Seconds PeerLoop::start_time_of(const PeerProtocol::Train& work) {
  if (!lockstep_) return now_;
  const auto i = static_cast<std::size_t>(work.client);
  // Find the all-reduce that the work waits for: an earlier round's, or for a line search's trial this
  // round's.
  const Round needed = summed_.contains(work.round) ? work.round : work.round - 1 - pace_.max_rounds_ahead();
  summed_.erase(summed_.begin(), summed_.lower_bound(needed));
  const Seconds has_model = summed_.contains(needed) ? summed_.at(needed)[i] : 0;
  return std::max({ready_[i], granted_.at(work.round), has_model});
}

// Starts all peers now. Stragglers are cancelled one round trip after all but the backups have trained.
void PeerLoop::begin_round_with_backups() {
  std::vector<Seconds> waits, lasts, ends;  // relative to now_, which must not affect their rounding
  for (const PeerProtocol::Train& work : held_) {
    waits.push_back(devices_.waiting_seconds(work.client, now_));
    lasts.push_back(devices_.training_seconds(peers_.examples(work.client), work.client, work.round));
    ends.push_back(waits.back() + lasts.back());
  }
  const auto enough = ends.begin() + std::max<std::int64_t>(std::ssize(ends) - pace_.backups(), 1) - 1;
  std::ranges::nth_element(ends, enough);
  const Seconds cancelled = *enough + 2 * devices_.latency();
  for (std::size_t k = 0; k < held_.size(); ++k) {
    if (waits[k] + lasts[k] > cancelled) {
      const auto stopped_at = done_[held_[k].client] = std::make_shared<double>(1);
      held_[k].is_late = [stopped_at, left = cancelled - waits[k], whole = lasts[k]](double done) {
        if (done * whole < left) return false;
        *stopped_at = done;
        return true;
      };
    }
    peers_.begin(held_[k]);
  }
  held_.clear();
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
  charge_reported_samples(client);
  auto update = peers_.outcome(client);
  const auto i = static_cast<std::size_t>(client);
  if (const auto done = done_.extract(client); done && *done.mapped() < 1) {
    ready_[i] -= (1 - *done.mapped()) * (ready_[i] - began_[i]);
    protocol_.stopped_early(client);
  }
  summing_[i] = std::max(summing_[i], ready_[i]);
  if (!update) return queue_actions(protocol_.failed(client, update.fault()));
  queue_actions(protocol_.trained(client, std::move(update).value(), peers_.take_exchanged_bytes(client),
                                  lockstep_ || wires_.is_free(client, now_)));
}

void PeerLoop::advance_lockstep() {
  if (!sums_.empty()) {
    run_all_reduce();
  } else if (!trainers_.empty()) {
    if (!held_.empty()) begin_round_with_backups();
    if (peers_.exchanges_gradients()) advance_clocks_by_steps(peers_.wait_for_all());
    for (const ClientId client : std::exchange(trainers_, {})) end_training(client);
    advance_clocks(ready_);
  } else if (!sent_.empty()) {
    deliver_sent_shares();
  } else {
    throw std::logic_error("simulation: nothing left to happen");
  }
}

void PeerLoop::advance_clocks(const std::vector<Seconds>& clocks) {
  now_ = std::max(now_, std::ranges::max(clocks));
}

// Returns the round that all remaining peers are in.
Round PeerLoop::common_round() const { return *std::ranges::max_element(round_); }

void PeerLoop::deliver_sent_shares() {
  std::vector<PeerWires::Message> messages;
  for (const auto& [type, share] : sent_) {
    const auto from = static_cast<std::size_t>(share.from);
    messages.push_back(
        {share.from, share.to, wire_bytes(share.content), overlaps_ ? began_[from] : ready_[from]});
  }
  wires_.deliver(std::move(messages), common_round(), ready_);
  advance_clocks(ready_);
  hand_over_sent_shares();
}

void PeerLoop::hand_over_sent_shares() {
  for (auto& [type, share] : std::exchange(sent_, {}))
    queue_actions(protocol_.arrived(type, std::move(share)));
}

void PeerLoop::run_all_reduce() {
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
    wires_.all_reduce(*topology_, count, common_round(), summing_);
  }
  summed_[sums.front().context.round] = summing_;
  advance_clocks(summing_);
  for (std::size_t i = 0; i < sums.size(); ++i) queue_actions(protocol_.summed(sums[i].client, bytes[i]));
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
    messages.push_back({from, to, size, summing_[i]});
  };
  const auto ended = [&] { wires_.deliver(std::exchange(messages, {}), common_round(), summing_); };
  if (const auto exchanged = exchange_in_process(routes, handlers, sent, ended); !exchanged)
    throw std::logic_error("simulation: " + exchanged.fault().reason);
  return bytes;
}

// Advances the clocks of peers that exchange gradients: each step trains, then all-reduces, without overlap.
void PeerLoop::advance_clocks_by_steps(VirtualPeers::StepExchange floats) {
  const std::int64_t steps = floats.steps;
  std::vector<Seconds> step(ready_.size());
  for (std::size_t i = 0; i < step.size(); ++i)
    step[i] = (ready_[i] - began_[i]) / static_cast<double>(steps);
  ready_ = began_;
  for (std::int64_t done = 0; done < steps; ++done) {
    for (std::size_t i = 0; i < step.size(); ++i) ready_[i] += step[i];
    wires_.all_reduce(*topology_, floats.summed, common_round(), ready_);
    wires_.gather(*topology_, floats.gathered, common_round(), ready_);
    for (const RoutedMessages& mean : floats.means) wires_.pass(mean, common_round(), ready_);
  }
}

void PeerLoop::advance_async() {
  if (events_.empty()) throw std::logic_error("simulation: nothing left to happen");
  auto next = events_.extract(events_.begin());
  now_ = std::max(now_, next.key().first);
  if (auto* const message = std::get_if<PeerProtocol::Send>(&next.mapped())) {
    queue_actions(protocol_.arrived(message->type, std::move(message->share)));
  } else if (const ClientId client = std::get<ClientId>(next.mapped()); uncounted_.contains(client)) {
    charge_reported_samples(client);
    next.key().first = ready_[static_cast<std::size_t>(client)];
    events_.insert(std::move(next));
  } else {
    end_training(client);
  }
}

}  // namespace gossamer
