#include "peers/coordinator/peer_coordinator.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "compression/compressor.h"
#include "compression/model_codec.h"
#include "core/error.h"
#include "core/metrics/reported_loss.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/line_search.h"
#include "core/settings/sync_kind.h"
#include "peers/elastic/membership.h"
#include "peers/gossip/gaia_centre.h"
#include "peers/peer_search.h"
#include "peers/peer_state.h"
#include "privacy/privacy_plan.h"
#include "server/admission.h"
#include "server/run_keeper.h"
#include "server/terms/model_round.h"

namespace gossamer {
namespace {

TopologyKind kind_of(const Options& options) { return topologies().make(options)->kind(); }

std::string state_name(ClientId client) { return "peer " + std::to_string(client); }

}  // namespace

bool peers_show_more(const Options& options) {
  if (keeps_momentum(options) || has_line_search(options)) return true;
  if (peers_are_centres(options)) return in_lockstep(options);
  return kind_of(options) == TopologyKind::gossip ? sends_differences(options) : keeps_state(options);
}

std::size_t most_peer_floats(const Options& options, std::size_t floats) {
  const TensorSpec all{"weight", {static_cast<std::int64_t>(floats)}, 0, floats, TensorRole::parameter};
  return most_peer_floats(options, ParameterLayout({all}));
}

PeerCoordinator::PeerCoordinator(const Options& options, std::shared_ptr<const Parameters> initial)
    : options_(options),
      pace_(options),
      lockstep_(pace_.has_common_rounds()),
      needs_everybody_(kind_of(options) != TopologyKind::gossip),
      shows_more_(peers_show_more(options)),
      learns_(!needs_everybody_ && options.text("topology.gossip.method") == "codistillation"),
      conceals_(privacy_plan(options).is_private()),
      topology_(options.text("topology.name")),
      rounds_(options.integer("run.rounds")),
      eval_every_(options.integer("run.eval_every")),
      min_size_(options.integer("cohort.min_size")),
      target_accuracy_(options.real("run.target_accuracy")),
      reductions_(options),
      schedule_(options),
      members_({}, options.integer("data.clients")),
      last_grant_(pace_.last_grant()),
      model_(std::move(initial)),
      min_peers_(membership::min_peers(options)),
      most_floats_(most_peer_floats(options, *model_->layout)),
      goal_(has_line_search(options) ? std::make_shared<SearchGoal>(options) : nullptr),
      savers_(static_cast<std::size_t>(goal_ ? PeerSearch::keeper_among(population()) + 1 : population())) {}

void PeerCoordinator::limit_grants(std::uint64_t grants) {
  const Round clock = pace_.clock_at(version_);
  if (std::cmp_greater_equal(grants, last_grant_ - clock)) return;
  last_grant_ = clock + static_cast<Round>(grants);
  if (lockstep_ || grants == 0) unpaid_ = version_ + static_cast<Round>(grants) + 1;
}

PeerActions PeerCoordinator::joined(ClientId client, Seconds) {
  if (finished_ || running_) return {};
  members_.join(client);
  return members_.complete() ? start() : PeerActions{};
}

PeerActions PeerCoordinator::begin(const std::vector<ClientId>& peers, Round version) {
  if (finished_ || running_) return {};
  for (const ClientId client : peers) members_.join(client);
  version_ = version;
  return start();
}

PeerActions PeerCoordinator::start() {
  running_ = true;
  if (search_end_ != SearchEnd::none) return finish(true, name_of(search_end_));
  if (version_ >= rounds_) return finish(true, "rounds");
  if (unpaid_ == version_ + 1) return finish(true, RunKeeper::kOutOfBudget);
  granted_ = pace_.clock_at(version_);
  if (asks_when_reported()) plan_extra(version_ + 1);
  return grant_up_to(pace_.grant_after(version_));
}

PeerActions PeerCoordinator::rejoined(ClientId client, Round first) {
  if (finished_ || !running_ || min_peers_ == 0 || !members_.join(client)) return {};
  first_rounds_[client] = first;
  return {Grant{granted_, {client}, {}}};
}

bool PeerCoordinator::take_over(Round round) {
  if (finished_ || round <= version_ || !taking_part(round).empty()) return false;
  for (const ClientId client : members_.here()) first_rounds_[client] = round;
  return true;
}

PeerActions PeerCoordinator::left(ClientId client, const std::string& reason, Seconds now) {
  if (finished_ || !members_.leave(client, reason) || !running_) return {};
  ++dropped_;
  if (min_peers_ > 0) {  // the driver waits if too few are left
    asked_.erase(client);
    return close_if_ready(now);
  }
  if (needs_everybody_) {
    return finish(false, "client " + std::to_string(client) + " is lost (" + reason +
                             "); topology.name = " + topology_ + " cannot go on without it");
  }
  if (members_.present() < min_size_) return finish(false, members_.too_few(min_size_));
  return close_if_ready(now);
}

PeerActions PeerCoordinator::reported(const PeerReport& report, Seconds now) {
  if (finished_ || !running_) return {};
  if (auto reason = refusal_of_claims(report.info)) return {Expel{report.info.client, std::move(*reason)}};
  if (goal_ && !report.search) return {Expel{report.info.client, "its report lacks the line search"}};
  const Round round = report.info.round;
  const int is_fault = min_peers_ == 0 ? 1 : 0;  // a peer that connects anew may report late, or twice
  if (lockstep_ && (round <= version_ || round > granted_)) {
    rejected_ += is_fault;
    return {};
  }
  if (!lockstep_) {
    reports_.push_back(report);
    reached_[report.info.client] = round;
  } else if (!open_[round].reports.try_emplace(report.info.client, report).second) {
    rejected_ += is_fault;
  } else if (goal_ && report.info.client == 0 && report.search->end != SearchEnd::none) {
    last_search_ = round;
  }
  return close_if_ready(now);
}

void PeerCoordinator::ready(ClientId client, Round round) {
  if (pace_.backups() > 0 && round > version_ && round <= granted_) open_[round].ready.insert(client);
}

std::vector<ClientId> PeerCoordinator::take_late() {
  const auto found = open_.find(version_ + 1);
  if (finished_ || found == open_.end()) return {};
  Open& open = found->second;
  if (open.ready.empty() || open.is_cancelled) return {};
  std::vector<ClientId> late = members_.here();
  std::erase_if(late, [&](ClientId client) { return open.ready.contains(client); });
  open.is_cancelled = std::ssize(late) <= pace_.backups();
  return open.is_cancelled ? late : std::vector<ClientId>{};
}

PeerActions PeerCoordinator::shown(const Frame& state, Seconds now) {
  if (finished_ || !running_) return {};
  const ClientId client = state.header.client;
  const std::size_t floats = model_->layout->size();
  const std::size_t shown = state.payload.size() / sizeof(float);
  const bool longer = shown > floats && shown <= most_floats_;
  auto values = std::make_shared<FloatBuffer>(longer ? shown : floats);
  if (const auto read = read_floats(state, *values, goal_ ? floats : shown); !read)
    return {Expel{client, read.fault().reason}};
  if (lockstep_) {
    // A peer that gossips at its own pace shows the model that it has, which may be of a later round.
    if (!pace_.exchanges_together() && !asked_.contains(client)) return {};
    const Round round = pace_.exchanges_together() ? state.header.round : version_ + 1;
    if (round <= version_ || round > granted_) return {};
    open_[round].states[client] = std::move(values);
  } else if (silent_.erase(client) == 0 && closing_) {
    closing_->states[client] = std::move(values);
  }
  return close_if_ready(now);
}

PeerActions PeerCoordinator::committed(std::optional<double> accuracy, Seconds now) {
  committing_ = false;
  if (finished_) return {};
  if (target_accuracy_ > 0 && accuracy && *accuracy >= target_accuracy_)
    return finish(true, "target_accuracy");
  if (search_end_ != SearchEnd::none) return finish(true, name_of(search_end_));
  if (version_ >= rounds_) return finish(true, "rounds");
  if (unpaid_ == version_ + 1) return finish(true, RunKeeper::kOutOfBudget);
  if (stopping_ && (!forced_ || version_ >= *forced_)) return finish(true, "signal");
  return go_on(now);
}

PeerActions PeerCoordinator::stop(Seconds) {
  if (finished_ || stopping_) return {};
  if (!running_) return finish(true, "signal");
  if (!lockstep_) {
    stopping_ = true;
    return {};
  }
  if (asks_when_reported()) {
    stopping_ = true;
    forced_ = granted_;
    return {};
  }
  // An evaluation may have asked for one peer's model, and the checkpoint needs everybody's state.
  const auto asked = std::ssize(due(granted_) ? showing(granted_) : std::vector<ClientId>{});
  stopping_ = true;
  forced_ = granted_;
  std::vector<ClientId> others = showing(granted_);
  others.erase(others.begin(), others.begin() + asked);
  if (others.empty()) return {};
  return {Show{granted_, std::move(others)}};
}

PeerActions PeerCoordinator::go_on(Seconds now) {
  PeerActions actions;
  if (asks_when_reported()) plan_extra(version_ + 1);
  // Peers that need no grants learn the run's round from them.
  if ((pace_.obeys_grants() || has_rate_schedule(options_)) && !stopping_)
    actions = grant_up_to(pace_.grant_after(version_));
  for (PeerAction& action : close_if_ready(now)) actions.push_back(std::move(action));
  return actions;
}

void PeerCoordinator::plan_extra(Round round) {
  extra_rounds_.erase(extra_rounds_.begin(), extra_rounds_.upper_bound(version_));
  const bool is_wanted = extra_ == Extra::each_round || (extra_ == Extra::once && extra_rounds_.empty());
  if (is_wanted && silent_.empty()) extra_rounds_.insert(round);
}

PeerActions PeerCoordinator::grant_up_to(Round round) {
  PeerActions actions;
  while (granted_ < std::min(round, last_grant_)) {
    ++granted_;
    if (!asks_when_reported()) plan_extra(granted_);
    const bool shows = !asks_when_reported() && due(granted_);
    actions.emplace_back(
        Grant{granted_, members_.here(), shows ? showing(granted_) : std::vector<ClientId>{}});
  }
  return actions;
}

PeerActions PeerCoordinator::close_if_ready(Seconds now) {
  if (committing_ || finished_ || members_.present() == 0) return {};
  if (lockstep_) {
    const auto found = open_.find(version_ + 1);
    if (found == open_.end()) return {};
    Open& open = found->second;
    const auto here = taking_part(version_ + 1);
    const bool all_reported =
        std::ranges::all_of(here, [&](ClientId client) { return open.reports.contains(client); });
    if (here.empty() || !all_reported) return {};
    if (!open.reported_at) open.reported_at = now;
    if (due(version_ + 1) && !std::ranges::all_of(showing(version_ + 1), [&](ClientId client) {
          return open.states.contains(client);
        })) {
      return asks_when_reported() ? ask_for_states(open) : PeerActions{};
    }
    asked_.clear();
    closing_ = std::move(found->second);
    open_.erase(found);
    return close(now);
  }
  if (!closing_) {
    // After the loss of slow peers, the others may lack the grants for a whole round.
    const bool all_wait = has_used_all_grants();
    if (std::ssize(reports_) < members_.present() && !all_wait) return {};
    closing_ = Open{};
    for (ClientId place = 0; place < members_.present() && !reports_.empty(); ++place) {
      closing_->reports.try_emplace(place, reports_.front());
      reports_.pop_front();
    }
    if (all_wait && granted_ == last_grant_ && std::ssize(reports_) < members_.present())
      unpaid_ = version_ + 2;
    if (due(version_ + 1)) return {Show{version_ + 1, showing(version_ + 1)}};
    return close(now);
  }
  std::vector<ClientId> missing = showing(version_ + 1);
  std::erase_if(missing, [&](ClientId client) { return closing_->states.contains(client); });
  if (missing.empty()) return close(now);
  // An extra checkpoint does not hold up the round that follows.
  if (must_show(version_ + 1) || std::ssize(reports_) < members_.present()) return {};
  extra_rounds_.clear();
  silent_.insert(missing.begin(), missing.end());
  return close(now);
}

bool PeerCoordinator::has_used_all_grants() const {
  return pace_.obeys_grants() && std::ranges::all_of(members_.here(), [&](ClientId client) {
           const auto found = reached_.find(client);
           return found != reached_.end() && found->second >= granted_;
         });
}

// With min_peers_ any survivor can show the model, since the next sum does not count before this round is
// closed.
PeerActions PeerCoordinator::ask_for_states(const Open& open) {
  std::vector<ClientId> missing;
  for (const ClientId client : showing(version_ + 1)) {
    if (!open.states.contains(client) && asked_.insert(client).second) missing.push_back(client);
  }
  if (missing.empty()) return {};
  return {Show{version_ + 1, std::move(missing)}};
}

PeerActions PeerCoordinator::close(Seconds now) {
  const Open open = std::move(*closing_);
  closing_.reset();
  const bool shows = due(version_ + 1);
  gathering_s_ = now - open.reported_at.value_or(now);
  ++version_;
  committing_ = true;
  RoundMetrics metrics;
  metrics.round = version_;
  metrics.time_s = now;
  metrics.dropped = std::exchange(dropped_, 0);
  metrics.rejected = std::exchange(rejected_, 0);
  double loss_sum = 0;
  for (const auto& [place, report] : open.reports) {
    if (min_peers_ > 0 && report.info.samples == 0 && report.bytes_sent == 0) continue;
    ++metrics.clients;
    metrics.samples += report.info.samples;
    loss_sum += loss_of(report.info) * static_cast<double>(report.info.samples);
    if (!conceals_) reductions_.count(report.info, /*is_of_aggregator=*/false, metrics);
    metrics.bytes_up += report.bytes_sent;
    metrics.bytes_down += report.bytes_received;
    metrics.staleness_mean += report.training.staleness;
    metrics.staleness_max = std::max<std::int64_t>(metrics.staleness_max, report.training.staleness);
    if (report.training.stopped_early > 0) metrics.stopped_early.push_back(report.info.client);
  }
  if (metrics.clients > 0) metrics.staleness_mean /= static_cast<double>(metrics.clients);
  metrics.train_loss = std::numeric_limits<double>::quiet_NaN();
  if (metrics.samples > 0) metrics.train_loss = loss_sum / static_cast<double>(metrics.samples);
  if (shows) {
    states_.clear();
    for (const ClientId client : showing(version_)) states_[client] = open.states.at(client);
    states_round_ = version_;
    has_all_states_ = states_.size() == std::min(taking_part(version_).size(), savers_);
    const std::optional<double> distance = take_model();
    if (must_show(version_)) metrics.consensus_distance = distance;
  }
  Commit commit{metrics};
  commit.last = unpaid_ == version_ + 1 || last_search_ == version_;
  if (goal_) {
    const SearchReport& search = *open.reports.begin()->second.search;
    commit.metrics.exchanges = search.exchanges;
    commit.metrics.gradient_max = search.gradient_max;
    commit.note = goal_->note(search.end, search.gradient_max, population(), version_);
    search_end_ = search.end;
  }
  return {std::move(commit)};
}

// The model becomes the mean of the states, or the first peer's; returns the root of the mean square distance
// from the mean.
std::optional<double> PeerCoordinator::take_model() {
  auto mean = std::make_shared<Parameters>();
  mean->layout = model_->layout;
  const auto take_first = [&] {
    const FloatBuffer& first = *states_.begin()->second;
    mean->values.assign(first.begin(), first.begin() + static_cast<std::ptrdiff_t>(model_->values.size()));
  };
  if (needs_everybody_) {
    take_first();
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
  if (learns_) take_first();
  model_ = std::move(mean);
  return std::sqrt(squares / peers);
}

PeerActions PeerCoordinator::finish(bool success, std::string reason) {
  finished_ = true;
  return {Finish{success, std::move(reason)}};
}

bool PeerCoordinator::due(Round round) const { return round % eval_every_ == 0 || saves(round); }

bool PeerCoordinator::saves(Round round) const { return must_save(round) || extra_rounds_.contains(round); }

bool PeerCoordinator::must_save(Round round) const {
  return round == rounds_ || unpaid_ == round + 1 || schedule_.due(round) || stopping_at(round) ||
         last_search_ == round;
}

bool PeerCoordinator::stopping_at(Round round) const { return stopping_ && (!forced_ || round == *forced_); }

// Whose model is wanted: everybody's, or one's where all have the same and nothing else is saved.
std::vector<ClientId> PeerCoordinator::showing(Round round) const {
  std::vector<ClientId> here = taking_part(round);
  if (needs_everybody_ && !(shows_more_ && saves(round)) && !here.empty()) here.resize(1);
  here.resize(std::min(here.size(), savers_));
  return here;
}

std::vector<ClientId> PeerCoordinator::taking_part(Round round) const {
  std::vector<ClientId> here = members_.here();
  for (const auto& [client, first] : first_rounds_) {
    if (first > round) std::erase(here, client);
  }
  return here;
}

SharedFloats PeerCoordinator::start_of(ClientId client) const {
  const auto found = states_.find(goal_ ? PeerSearch::keeper_among(population()) : client);
  if (found == states_.end()) return {model_, model_->values};
  if (pace_.exchanges_together() || !sends_differences(options_)) return {found->second, *found->second};
  FloatBuffer both = *found->second;
  both.insert(both.begin() + std::ssize(model_->values), model_->values.begin(), model_->values.end());
  return SharedFloats::of(std::move(both));
}

ClientId PeerCoordinator::stand_in_for(ClientId client) const {
  return min_peers_ == 0 || states_.empty() || states_.contains(client) ? client : states_.begin()->first;
}

void PeerCoordinator::save(CheckpointWriter& writer) {
  writer.add_pod("version", version_);
  writer.add_floats("model", model_->values);
  if (goal_) writer.add_pod("search end", search_end_);
  if (needs_everybody_ && !shows_more_) return;
  for (const auto& [client, values] : states_) writer.add_floats(state_name(client), *values);
}

void PeerCoordinator::restore(const CheckpointReader& reader) {
  const auto floats = [&](const std::string& name) {
    const auto values = reader.floats(name);
    const std::size_t most = name != "model" ? most_floats_ : model_->values.size();
    if (values.size() < model_->values.size() || values.size() > most) {
      throw FileError("checkpoint: " + name + " has " + std::to_string(values.size()) +
                      " floats, this model has " + std::to_string(model_->values.size()));
    }
    return FloatBuffer(values.begin(), values.end());
  };
  version_ = states_round_ = reader.pod<Round>("version");
  auto model = std::make_shared<Parameters>(*model_);
  model->values = floats("model");
  model_ = std::move(model);
  states_.clear();
  // The digest has let another number of peers pass only for an all-reduce, whose checkpoint has all states.
  std::size_t stored = 0;
  while (needs_everybody_ && min_peers_ == 0 && reader.has(state_name(static_cast<ClientId>(stored))))
    ++stored;
  if (stored > 0 && stored != savers_) {
    std::vector<std::span<const float>> earlier(stored);
    for (std::size_t i = 0; i < stored; ++i) earlier[i] = reader.floats(state_name(static_cast<ClientId>(i)));
    const auto common = std::make_shared<FloatBuffer>(regrouped_state(options_, *model_->layout, earlier));
    for (ClientId client = 0; std::cmp_less(client, savers_); ++client) states_[client] = common;
  }
  for (ClientId client = 0; client < members_.population(); ++client) {
    if (!states_.contains(client) && reader.has(state_name(client)))
      states_[client] = std::make_shared<FloatBuffer>(floats(state_name(client)));
  }
  has_all_states_ = states_.size() == savers_;
  if (goal_) search_end_ = reader.pod<SearchEnd>("search end");
}

}  // namespace gossamer
