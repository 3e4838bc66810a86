#include "peers/coordinator/peer_coordinator.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "compression/model_codec.h"
#include "core/metrics/reported_loss.h"
#include "core/settings/line_search.h"
#include "peers/elastic/membership.h"
#include "peers/peer_search.h"
#include "peers/peer_state.h"
#include "privacy/privacy_plan.h"
#include "server/admission.h"
#include "server/keeper/run_keeper.h"
#include "server/terms/model_round.h"

namespace gossamer {

PeerCoordinator::PeerCoordinator(const Options& options, std::shared_ptr<const Parameters> initial)
    : options_(options),
      pace_(options),
      is_private_(privacy_plan(options).is_private()),
      min_size_(options.integer("cohort.min_size")),
      min_peers_(membership::min_peers(options)),
      target_accuracy_(options.real("run.target_accuracy")),
      reductions_(options),
      goal_(has_line_search(options) ? std::make_shared<SearchGoal>(options) : nullptr),
      progress_{Members({}, options.integer("data.clients")), options.integer("run.rounds"),
                pace_.last_grant()},
      checkpoints_(options, std::move(initial), asks_late() ? 1 : pace_.max_rounds_ahead() + kRoundsAhead),
      rounds_(AsynchronousRounds(pace_, examples_of_full_update(options))) {
  if (scales_gossip_updates(options)) scales_.emplace(options);
  if (pace_.has_common_rounds()) rounds_ = SynchronousRounds(pace_, asks_late());
}

void PeerCoordinator::limit_grants(std::uint64_t grants) {
  const Round clock = pace_.completed_rounds_at(version());
  if (std::cmp_greater_equal(grants, progress_.last_grant - clock)) return;
  progress_.last_grant = clock + static_cast<Round>(grants);
  if (synchronous() != nullptr || grants == 0)
    progress_.unpaid = progress_.next_round() + static_cast<Round>(grants);
}

PeerActions PeerCoordinator::joined(ClientId client, Seconds) {
  if (finished_ || running_) return {};
  progress_.members.join(client);
  return progress_.members.complete() ? start() : PeerActions{};
}

PeerActions PeerCoordinator::begin(const std::vector<ClientId>& peers, Round version) {
  if (finished_ || running_) return {};
  for (const ClientId client : peers) progress_.members.join(client);
  progress_.version = version;
  return start();
}

PeerActions PeerCoordinator::start() {
  running_ = true;
  if (auto reason = reason_to_end()) return finish(true, std::move(*reason));
  progress_.granted = pace_.completed_rounds_at(version());
  checkpoints_.budget().plan_after(version());
  if (asks_late()) checkpoints_.plan_extra_checkpoint(progress_.next_round(), progress_);
  return grant_rounds();
}

PeerActions PeerCoordinator::rejoined(ClientId client, Round first) {
  if (finished_ || !running_ || min_peers_ == 0 || !progress_.members.join(client)) return {};
  progress_.first_rounds[client] = first;
  return {Grant{progress_.granted, {client}, {}}};
}

bool PeerCoordinator::take_over(Round round) {
  if (finished_ || round <= version() || !progress_.participants(round).empty()) return false;
  for (const ClientId client : progress_.members.here()) progress_.first_rounds[client] = round;
  return true;
}

PeerActions PeerCoordinator::left(ClientId client, const std::string& reason, Seconds now) {
  if (finished_ || !progress_.members.leave(client, reason) || !running_) return {};
  ++dropped_;
  if (min_peers_ > 0) {  // the driver waits if too few are left
    if (synchronous() != nullptr) synchronous()->forget_state_request(client);
    return advance(now);
  }
  if (checkpoints_.peers_share_model()) {
    return finish(false, "client " + std::to_string(client) + " is lost (" + reason + "); topology.name = " +
                             options_.text("topology.name") + " cannot go on without it");
  }
  if (progress_.members.present() < min_size_) return finish(false, progress_.members.too_few(min_size_));
  return advance(now);
}

PeerActions PeerCoordinator::reported(const PeerReport& report, Seconds now) {
  if (finished_ || !running_) return {};
  if (auto reason = refusal_of_claims(report.info)) return {Expel{report.info.client, std::move(*reason)}};
  if (goal_ && !report.search) return {Expel{report.info.client, "its report lacks the line search"}};
  // With topology.min_peers a reconnected peer may report late or twice, which does not count as a fault.
  const int is_fault = min_peers_ == 0 ? 1 : 0;
  if (synchronous() != nullptr && !progress_.is_open(report.info.round)) {
    rejected_ += is_fault;
    return {};
  }
  if (!std::visit([&](auto& rounds) { return rounds.add_report(report); }, rounds_)) {
    rejected_ += is_fault;
  } else if (!pace_.exchanges_together()) {
    reported_samples_ += report.info.samples;
    reported_up_ += report.bytes_sent;
    reported_down_ += report.bytes_received;
  } else if (goal_ && report.info.client == 0 && report.search->end != SearchEnd::none) {
    progress_.last_search = report.info.round;
  }
  return advance(now);
}

void PeerCoordinator::ready(ClientId client, Round round) {
  if (synchronous() != nullptr && pace_.backups() > 0 && progress_.is_open(round))
    synchronous()->add_ready(client, round);
}

std::vector<ClientId> PeerCoordinator::take_late() {
  return finished_ || synchronous() == nullptr ? std::vector<ClientId>{}
                                               : synchronous()->take_late(progress_);
}

PeerActions PeerCoordinator::shown(const Frame& state, Seconds now) {
  if (finished_ || !running_) return {};
  const auto values = checkpoints_.decode(state);
  if (!values) return {Expel{state.header.client, values.fault().reason}};
  const auto add = [&](auto& rounds) {
    return rounds.add_state(state.header, values.value(), progress_, checkpoints_);
  };
  return std::visit(add, rounds_) ? advance(now) : PeerActions{};
}

PeerActions PeerCoordinator::committed(std::optional<double> accuracy, Seconds now) {
  committing_ = false;
  if (finished_) return {};
  if (target_accuracy_ > 0 && accuracy && *accuracy >= target_accuracy_)
    return finish(true, "target_accuracy");
  if (auto reason = reason_to_end()) return finish(true, std::move(*reason));
  if (progress_.is_stopping && version() >= progress_.stop_round.value_or(0)) return finish(true, "signal");
  if (asks_late()) checkpoints_.plan_extra_checkpoint(progress_.next_round(), progress_);
  // Peers get grants even if they need none, to learn the run's round for their schedule, or their scales.
  const bool grants =
      (pace_.obeys_grants() || has_rate_schedule(options_) || scales_) && !progress_.is_stopping;
  PeerActions actions = grants ? grant_rounds() : PeerActions{};
  for (PeerAction& action : advance(now)) actions.push_back(std::move(action));
  return actions;
}

PeerActions PeerCoordinator::stop(Seconds) {
  if (finished_ || progress_.is_stopping) return {};
  if (!running_) return finish(true, "signal");
  const Round round = progress_.granted;
  const auto asked = checkpoints_.model_suffices(round, progress_)
                         ? 0
                         : std::ssize(checkpoints_.state_senders_if_due(round, progress_));
  progress_.is_stopping = true;
  if (synchronous() != nullptr) progress_.stop_round = round;
  if (synchronous() == nullptr || asks_late()) return {};
  // The final checkpoint needs every peer's state, so ask the peers that the last grant has not asked.
  std::vector<ClientId> others = checkpoints_.state_senders(round, progress_);
  others.erase(others.begin(), others.begin() + asked);
  if (others.empty()) return {};
  return {Show{round, std::move(others)}};
}

std::optional<std::string> PeerCoordinator::reason_to_end() const {
  if (search_end_ != SearchEnd::none) return name_of(search_end_);
  if (version() >= progress_.last_round) return "rounds";
  if (progress_.unpaid == progress_.next_round()) return RunKeeper::kOutOfBudget;
  return std::nullopt;
}

PeerActions PeerCoordinator::grant_rounds() {
  PeerActions actions;
  while (progress_.granted < std::min(pace_.last_round_granted_after(version()), progress_.last_grant)) {
    Grant grant{++progress_.granted, progress_.members.here(), {}};
    if (!asks_late()) {
      checkpoints_.plan_extra_checkpoint(grant.round, progress_);
      grant.show = checkpoints_.state_senders_if_due(grant.round, progress_);
      grant.model_suffices = checkpoints_.model_suffices(grant.round, progress_);
    }
    actions.emplace_back(std::move(grant));
  }
  return actions;
}

PeerActions PeerCoordinator::advance(Seconds now) {
  if (committing_ || finished_ || progress_.members.present() == 0) return {};
  RoundStep step =
      std::visit([&](auto& rounds) { return rounds.advance(progress_, checkpoints_, now); }, rounds_);
  if (step.complete) return {close_round(*step.complete, now)};
  if (step.to_ask.empty()) return {};
  const Round round = progress_.next_round();
  return {Show{round, std::move(step.to_ask), checkpoints_.model_suffices(round, progress_)}};
}

Commit PeerCoordinator::close_round(const CollectedRound& round, Seconds now) {
  gathering_s_ = now - round.reported_at.value_or(now);
  ++progress_.version;
  committing_ = true;
  RoundMetrics metrics;
  metrics.round = progress_.version;
  metrics.time_s = now;
  metrics.dropped = std::exchange(dropped_, 0);
  metrics.rejected = std::exchange(rejected_, 0);
  double loss_sum = 0;
  for (const auto& [place, report] : round.reports) {
    if (min_peers_ > 0 && report.info.samples == 0 && report.bytes_sent == 0) continue;
    ++metrics.clients;
    if (scales_) scales_->note(report.info.client, report.info.weight);
    checkpoints_.note_size(report.info.client, report.info.weight);
    metrics.samples += report.info.samples;
    loss_sum += loss_of(report.info) * static_cast<double>(report.info.samples);
    if (!is_private_) reductions_.count(report.info, /*is_of_aggregator=*/false, metrics);
    metrics.bytes_up += report.bytes_sent;
    metrics.bytes_down += report.bytes_received;
    metrics.staleness_mean += report.training.staleness;
    metrics.staleness_max = std::max<std::int64_t>(metrics.staleness_max, report.training.staleness);
    if (report.training.stopped_early > 0) metrics.stopped_early.push_back(report.info.client);
  }
  if (metrics.clients > 0) metrics.staleness_mean /= static_cast<double>(metrics.clients);
  metrics.train_loss = std::numeric_limits<double>::quiet_NaN();
  if (metrics.samples > 0) metrics.train_loss = loss_sum / static_cast<double>(metrics.samples);
  if (checkpoints_.needs_states(version(), progress_)) {
    const std::optional<double> distance = checkpoints_.keep_states(round.states, progress_);
    if (checkpoints_.requires_states(version(), progress_)) metrics.consensus_distance = distance;
  }
  checkpoints_.budget().plan_after(version(), metrics.bytes_up);
  if (!pace_.exchanges_together()) {
    metrics.samples = std::exchange(reported_samples_, 0);
    metrics.bytes_up = std::exchange(reported_up_, 0);
    metrics.bytes_down = std::exchange(reported_down_, 0);
  }
  Commit commit{metrics};
  commit.last = progress_.unpaid == progress_.next_round() || progress_.last_search == version();
  if (goal_) {
    const SearchReport& search = *round.reports.begin()->second.search;
    commit.metrics.exchanges = search.exchanges;
    commit.metrics.gradient_max = search.gradient_max;
    commit.note = goal_->end_message(search.end, search.gradient_max, population(), version());
    search_end_ = search.end;
  }
  return commit;
}

PeerActions PeerCoordinator::finish(bool success, std::string reason) {
  finished_ = true;
  return {Finish{success, std::move(reason)}};
}

SharedFloats PeerCoordinator::start_of(ClientId client) const {
  const PeerStates& states = checkpoints_.states();
  const FloatBuffer& mean = model()->values;
  const auto found = states.find(goal_ ? PeerSearch::peer_that_reports_state(population()) : client);
  if (found == states.end()) return {model(), mean};
  if (pace_.exchanges_together() || !sends_differences(options_)) return {found->second, *found->second};
  PeerVectors all = split_peer_state(*found->second, mean.size()).value();
  all[Kept::reference] = mean;
  return SharedFloats::of(join_peer_state(all));
}

ClientId PeerCoordinator::stand_in_for(ClientId client) const {
  const PeerStates& states = checkpoints_.states();
  return min_peers_ == 0 || states.empty() || states.contains(client) ? client : states.begin()->first;
}

void PeerCoordinator::save(CheckpointWriter& writer) {
  writer.add_pod("version", progress_.version);
  checkpoints_.save(writer);
  if (scales_) scales_->save(writer);
  if (goal_) writer.add_pod("search end", search_end_);
}

void PeerCoordinator::restore(const CheckpointReader& reader) {
  progress_.version = reader.pod<Round>("version");
  checkpoints_.restore(reader, options_, progress_.version);
  if (scales_) scales_->restore(reader);
  if (goal_) search_end_ = reader.pod<SearchEnd>("search end");
}

}  // namespace gossamer
