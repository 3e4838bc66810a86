#include "server/lockstep_coordinator.h"

#include <algorithm>
#include <utility>

#include "core/cohort/turn_list.h"
#include "core/settings/sync_kind.h"
#include "core/straggler.h"
#include "privacy/privacy_plan.h"
#include "server/phases/append.h"
#include "server/sums/secure_sums.h"

namespace gossamer {
namespace {

// Stragglers do a part of their work, which few algorithms can use; slow ones do all of it.
double dropped_stragglers(const Options& options) {
  const bool slow = options.real("devices.straggler_slowdown") > 1;
  const bool kept = options.text("devices.partial_work") == "keep";
  return slow || kept ? 0 : options.real("devices.straggler_fraction");
}

// If clients add noise of their own, each request is a release. A budget for the exact number of turns has
// none to spare, and one more would end the run for everybody.
bool has_no_spare_request(const Options& options) {
  const PrivacyPlan plan = privacy_plan(options);
  return takes_turns(options) && plan.target_epsilon && !has_noisy_sums(plan.placement);
}

}  // namespace

LockstepCoordinator::LockstepCoordinator(const Options& options, std::shared_ptr<const Parameters> initial,
                                         Children children, RoundPhases phases,
                                         std::unique_ptr<SecureSums> sums)
    : ServerCoordinator(options, std::move(initial), children),
      sampler_(cohort_samplers().make(options)),
      asks_once_(has_no_spare_request(options)),
      deadline_s_(options.real("cohort.deadline_s")),
      straggler_fraction_(dropped_stragglers(options)),
      chosen_(make_round_terms_with_pruning(options, server_)),
      sum_(sums ? std::move(sums) : make_plain_sum(options, ends_rounds_early(options))),
      phases_(sum_->around(std::move(phases)), members_) {}

void LockstepCoordinator::use(Strategy& strategy) {
  server_.use(strategy);
  if (strategy.parts().plans) planner_ = &strategy;
}

// Not re-entrant: from within, one event leads to another by hear().
Actions LockstepCoordinator::handle(Event event, Seconds now) {
  if (phases_.empty()) return ServerCoordinator::handle(std::move(event), now);
  // A late client gives up its training, which an open poll of that round would take for the poll's answer.
  const auto* dropped = std::get_if<Dropped>(&event);
  if (dropped != nullptr && !sync_->cancels_late_work() && end_late_work(dropped->client, dropped->round))
    return hear(*dropped, now);
  Actions actions = phases_.queue(std::move(event), now);
  while (auto next = phases_.next()) {
    auto taken = phases_.intercept(*next, now);
    Actions more = taken ? std::move(*taken) : ServerCoordinator::handle(std::move(*next), now);
    for (const Event& change : phases_.take_comings_and_goings()) {
      if (const auto* joined = std::get_if<Joined>(&change)) note_presence(*joined);
      if (const auto* left = std::get_if<Left>(&change)) note_absence(*left);
    }
    if (phases_.is_due()) append(more, continue_phases(now));
    append(actions, phases_.pass(std::move(more), now));
  }
  return actions;
}

void LockstepCoordinator::note_presence(const Joined& event) {
  members_.join(event.client);
  late_.erase(event.client);
  if (event.busy_with > 0) late_[event.client] = event.busy_with;
  up_to_date_.erase(event.client);  // it may have lost what it held
  for (const auto& chosen : chosen_) chosen->forget(event.client);
}

bool LockstepCoordinator::note_absence(const Left& event) {
  if (!members_.leave(event.client, event.reason)) return false;
  late_.erase(event.client);
  up_to_date_.erase(event.client);
  return true;
}

bool LockstepCoordinator::end_late_work(ClientId client, Round round) {
  const auto late = late_.find(client);
  if (late == late_.end() || late->second != round) return false;
  late_.erase(late);
  return true;
}

Actions LockstepCoordinator::hear(const Joined& event, Seconds now) {
  const ClientId client = event.client;
  note_presence(event);
  if (!running_) return members_.complete() ? hear(Begin{}, now) : Actions{};
  // A participant of the open round that comes back is given its model again.
  const auto found = participants_.find(client);
  if (found == participants_.end() || found->second.slot == Slot::answered) return {};
  if (asks_once_) return hear(Dropped{client, progress_.round}, now);
  if (found->second.slot == Slot::lost) {
    found->second.slot = Slot::waiting;
    --progress_.lost;
    --metrics_.dropped;
  }
  return addressed({SendModel{progress_.round, {client}, broadcast_.whole, {}, now, false, terms_}});
}

Actions LockstepCoordinator::hear(const Begin&, Seconds now) {
  if (std::exchange(running_, true)) return {};
  return start_round(now);
}

Actions LockstepCoordinator::hear(const Left& event, Seconds now) {
  return note_absence(event) ? hear(Dropped{event.client, progress_.round}, now) : Actions{};
}

Actions LockstepCoordinator::hear(const Dropped& event, Seconds now) {
  const auto [client, round] = event;
  end_late_work(client, round);
  const auto found = participants_.find(client);
  if (round != progress_.round || found == participants_.end() || found->second.slot != Slot::waiting)
    return {};
  lose(found->second);
  return commit_if_ready(now);
}

Actions LockstepCoordinator::hear(Arrived&& event, Seconds now) {
  CompressedUpdate& update = event.update;
  const ClientId client = update.info.client;
  if (end_late_work(client, update.info.round)) return {};  // counted as dropped when its round ended
  const auto found = participants_.find(client);
  if (update.info.round != progress_.round || found == participants_.end() ||
      found->second.slot == Slot::lost) {
    ++metrics_.rejected;  // of another round, or from somebody who was not asked
    return {};
  }
  if (found->second.slot != Slot::waiting) return {};  // a duplicate: applied at most once
  found->second = {Slot::answered, now - since_};
  ++progress_.arrived;
  late_streaks_.note_answer(client);
  if (sum_->add(std::move(update))) {
    up_to_date_.insert(client);
    for (const auto& chosen : chosen_) chosen->note_answer(client);
  }
  return commit_if_ready(now);
}

Actions LockstepCoordinator::hear(const Deadline& event, Seconds now) {
  if (waits_only_for_stalled()) return commit_if_ready(now);
  if (event.token != progress_.round || participants_.empty() || now < not_before_) return {};
  progress_.deadline_passed = true;
  return commit_if_ready(now);
}

// A client is asked when its round begins.
Actions LockstepCoordinator::hear(const Ready&, Seconds) { return {}; }

Actions LockstepCoordinator::hear(const Keyed& event, Seconds) {
  server_.use_key(event.key);
  sampler_->use_key(event.key);
  sum_->use_key(event.key);
  return {};
}

Actions LockstepCoordinator::go_on(Seconds now) { return start_round(now); }

Actions LockstepCoordinator::start_round(Seconds now) {
  for (const auto& chosen : chosen_) {
    if (auto reason = chosen->ends_run()) return finish(true, std::move(*reason));
  }
  if (auto reason = phases_.ends_run()) return finish(true, std::move(*reason));
  // Clients may leave once the last round has its updates.
  const bool over = version_ >= rounds_;
  const bool fell_short = progress_.started > 0 && !has_enough_updates();
  if (members_.present() < min_size_ && (!over || fell_short))
    return finish(false, members_.too_few(min_size_));
  if (over) return finish(true, "rounds");
  progress_ = {};
  open_round();
  participants_.clear();
  server_.begin(progress_.round);
  terms_ = {.model_round = model_round_};
  for (const auto& chosen : chosen_) chosen->propose(terms_, metrics_);
  since_ = now;

  std::vector<ClientId> cohort = sample_cohort();
  metrics_.dropped += static_cast<std::int64_t>(
      std::erase_if(cohort, [&](ClientId client) { return !members_.is_present(client); }));
  if (planner_ != nullptr) plan_.make(*planner_, progress_.round, cohort);
  if (straggler_fraction_ > 0) {
    metrics_.dropped += static_cast<std::int64_t>(std::erase_if(cohort, [&](ClientId client) {
      return is_straggler(seed_, straggler_fraction_, client, progress_.round);
    }));
  }
  for (const ClientId client : cohort) participants_[client];
  progress_.started = static_cast<std::int64_t>(cohort.size());
  progress_.needed = sampler_->fixed_size() ? std::min(progress_.started, cohort_size_) : progress_.started;
  phases_.open_round({progress_.round, server_, metrics_, std::move(cohort)});
  phases_.view().present = [this] { return members_.here(); };
  sum_->open(phases_.view(), std::min(min_size_, cohort_size_), *this);
  return run_phases(Moment::prepare, now);
}

Actions LockstepCoordinator::run_phases(Moment moment, Seconds now) {
  phases_.begin(moment);
  return continue_phases(now);
}

Actions LockstepCoordinator::continue_phases(Seconds now) {
  Actions actions;
  const std::optional<Verdict> verdict = phases_.advance(members_, now, actions);
  if (!verdict) return actions;
  RoundView& view = phases_.view();
  if (phases_.moment() == Moment::prepare) keep_only(view.cohort);
  if (verdict == Verdict::give_up) note_lost_round(view.note);
  if (verdict == Verdict::fail) {
    append(actions, finish(false, view.note));
  } else if (phases_.moment() == Moment::review) {
    commit_.metrics = metrics_;
    commit_.note += (commit_.note.empty() || view.note.empty() ? "" : "; ") + view.note;
    actions.emplace_back(std::move(commit_));
  } else if (phases_.moment() == Moment::settle || verdict == Verdict::give_up) {
    append(actions, make_model(verdict == Verdict::give_up, now));
  } else if (phases_.moment() == Moment::unmask) {
    append(actions, has_enough_updates() ? run_phases(Moment::settle, now) : make_model(false, now));
  } else {
    if (!phases_.empty()) not_before_ = deadline_s_ > 0 ? now + deadline_s_ : Phase::kNoDeadline;
    append(actions, view.cohort.empty() ? commit_if_ready(now) : send_model(view.cohort, now));
  }
  return actions;
}

// Only those whom the prepare phases have kept, and who are still here, get the model.
void LockstepCoordinator::keep_only(std::vector<ClientId>& cohort) {
  std::erase_if(cohort, [&](ClientId client) { return !members_.is_present(client); });
  for (auto next = participants_.begin(); next != participants_.end();) {
    if (std::ranges::binary_search(cohort, next->first)) {
      ++next;
    } else {
      lose(next->second);
      next = participants_.erase(next);
    }
  }
}

Actions LockstepCoordinator::send_model(const std::vector<ClientId>& cohort, Seconds now) {
  is_training_ = true;
  broadcast_ = sum_->requests(terms_, up_to_date_);
  const std::set<ClientId> holders = std::exchange(up_to_date_, {});
  SendModel differences{progress_.round, {}, {}, std::nullopt, now, false, terms_};
  SendModel models = differences;
  if (broadcast_.difference) {
    differences.model = *broadcast_.difference;
    differences.bases = {broadcast_.base};
  }
  models.model = broadcast_.whole;
  for (const ClientId client : cohort)
    (broadcast_.difference && holders.contains(client) ? differences : models).clients.push_back(client);
  Actions actions;
  for (SendModel* send : {&differences, &models}) {
    if (!send->clients.empty()) actions.emplace_back(std::move(*send));
  }
  actions = addressed(std::move(actions));
  if (deadline_s_ > 0) std::get<SendModel>(actions.front()).deadline = now + deadline_s_;
  return actions;
}

Actions LockstepCoordinator::addressed(Actions sends) const {
  for (const auto& chosen : chosen_) chosen->address(sends);
  if (planner_ != nullptr) plan_.address(sends);
  return sends;
}

Actions LockstepCoordinator::commit_if_ready(Seconds now) {
  const bool is_over = progress_.deadline_passed || progress_.arrived + progress_.lost == progress_.started;
  if (!is_over && !sync_->ready(progress_) && !waits_only_for_stalled()) return refusals();
  is_training_ = false;
  Abandon abandon{progress_.round, {}};
  for (auto& [client, participant] : participants_) {
    if (participant.slot != Slot::waiting) continue;
    lose(participant);
    late_[client] = progress_.round;
    late_streaks_.note_late(client, children().name_of(client));
    if (sync_->cancels_late_work()) abandon.clients.push_back(client);
  }
  sum_->close();
  Actions actions = refusals();
  if (!abandon.clients.empty()) actions.emplace_back(std::move(abandon));
  append(actions, run_phases(Moment::unmask, now));
  return actions;
}

Actions LockstepCoordinator::make_model(bool gives_up, Seconds now) {
  RoundView& view = phases_.view();
  RoundEnd end{server_.model(), since_, now, updates_, gives_up};
  if (!gives_up) end.goes_back_to = std::move(view.next_model);
  end.denominator = std::exchange(denominator_, std::nullopt);
  for (const auto& chosen : chosen_) chosen->close(end);
  const bool enough = server_.noises_empty_rounds() || has_enough_updates();
  if (end.goes_back_to) {
    server_.go_back_to(end.goes_back_to);
  } else if (enough && !end.discards_updates) {
    is_committing_ = true;
    server_.commit(end.denominator);
    is_committing_ = false;
  }
  for (const auto& chosen : chosen_) chosen->revise_model(metrics_);
  participants_.clear();
  broadcast_ = {};
  commit_ = close_round(now);
  commit_.last = end.last || phases_.ends_run();
  commit_.note = std::move(end.note);
  commit_.warning = late_streaks_.take_warning();
  if (server_.model() == end.sent) commit_.weight = 0;  // nothing came of them
  view.last = commit_.last || version_ == rounds_;
  return run_phases(Moment::review, now);
}

// However few have started: Poisson cohorts and those with stragglers are smaller by chance.
bool LockstepCoordinator::has_enough_updates() const { return updates_ >= std::min(min_size_, cohort_size_); }

std::vector<ClientId> LockstepCoordinator::unstalled() const {
  if (stalled_.empty() || !sampler_->replaces_absent()) return {};
  std::vector<ClientId> others = members_.here();
  std::erase_if(others, [&](ClientId client) { return stalled_.contains(client); });
  return std::ssize(others) >= min_size_ ? others : std::vector<ClientId>{};
}

bool LockstepCoordinator::waits_only_for_stalled() const {
  return is_training_ && !unstalled().empty() && std::ranges::all_of(participants_, [&](const auto& entry) {
    return entry.second.slot != Slot::waiting || stalled_.contains(entry.first);
  });
}

void LockstepCoordinator::rebase(std::shared_ptr<const Parameters> model, Round version) {
  ServerCoordinator::rebase(std::move(model), version);
  version_ = version;
}

std::vector<Event> LockstepCoordinator::roll_call() const {
  std::vector<Event> roll;
  for (const ClientId client : present()) {
    const auto late = late_.find(client);
    roll.emplace_back(Joined{client, late != late_.end() ? late->second : 0});
  }
  roll.emplace_back(Begin{});
  phases_.complete(roll);
  return roll;
}

// An open round has already moved the stream of differences, and a sampler that listens has heard a part of
// it.
bool LockstepCoordinator::can_save() const noexcept {
  if (is_committing_ && !(chosen_.empty() && server_.can_repeat_commit())) return false;
  return participants_.empty() || !(broadcast_.difference || sampler_->listens());
}

void LockstepCoordinator::save(CheckpointWriter& writer) {
  ServerCoordinator::save(writer);
  sampler_->save(writer);
  for (const auto& chosen : chosen_) chosen->save(writer);
  phases_.save(writer);
  sum_->save(writer, version_);
}

void LockstepCoordinator::restore(const CheckpointReader& reader) {
  // First, since the server's state belongs to the mask of a pruned model.
  for (const auto& chosen : chosen_) chosen->restore(reader, *model());
  ServerCoordinator::restore(reader);
  sampler_->restore(reader);
  phases_.restore(reader);
  sum_->restore(reader);
}

std::optional<std::string> LockstepCoordinator::objection_to(const CompressedUpdate& update) const {
  for (const auto& chosen : chosen_) {
    if (auto reason = chosen->refuse(update)) return reason;
  }
  // An aggregator that made no model reports zeros, which would count if weights are uniform.
  if (members_.children().are_aggregators && update.info.weight <= 0) return kWithoutWeight;
  return std::nullopt;
}

void LockstepCoordinator::note_shortened(const UpdateInfo& info, const std::string& reason) {
  ++metrics_.shortened;
  if (shortened_.insert(info.client).second)
    phases_.view().add_note("shortened the update of " + children().name_of(info.client) + ": " + reason);
}

void LockstepCoordinator::note_added(const CompressedUpdate& update) {
  count_update(update.info, 0);
  for (const auto& chosen : chosen_) chosen->observe(update);
  phases_.observe(update);
  sampler_->hear({update.info.client, update.info.round, update.info.train_loss,
                  static_cast<double>(update.info.samples), participants_.at(update.info.client).seconds});
}

void LockstepCoordinator::note_sum(const AnswerSum& sum, double weight, std::optional<double> denominator) {
  count_sum(sum.pooled.info, std::ssize(sum.clients), weight);
  phases_.observe_sum(sum);
  denominator_ = denominator;
}

void LockstepCoordinator::lose(Participant& participant) {
  participant.slot = Slot::lost;
  ++progress_.lost;
  ++metrics_.dropped;
}

std::vector<ClientId> LockstepCoordinator::sample_cohort() const {
  const std::int64_t wanted = cohort_size_ + sync_->backups();
  // Each aggregator draws for itself.
  const std::uint64_t seed = seed_ + static_cast<std::uint64_t>(members_.at(0));
  const auto sample = [&](std::int64_t population) {
    return sampler_->sample(population, std::min(sampler_->drawn_for(wanted), population), seed,
                            progress_.round);
  };
  std::vector<ClientId> cohort;
  const bool busy = !sync_->cancels_late_work() && !late_.empty();
  if (!sampler_->replaces_absent() || (members_.complete() && !busy && stalled_.empty())) {
    cohort = sample(population());
    for (ClientId& chosen : cohort) chosen = members_.at(static_cast<std::size_t>(chosen));
  } else {
    // Some are away, or still at work on an earlier round: the numbers count the others, as long as they
    // suffice.
    std::vector<ClientId> here = unstalled();
    if (here.empty()) here = members_.here();
    if (busy) {
      std::vector<ClientId> idle = here;
      std::erase_if(idle, [&](ClientId client) { return late_.contains(client); });
      if (static_cast<std::int64_t>(idle.size()) >= cohort_size_) here = std::move(idle);
    }
    cohort = sample(static_cast<std::int64_t>(here.size()));
    for (std::int64_t& chosen : cohort) chosen = here[static_cast<std::size_t>(chosen)];
  }
  sampler_->choose(cohort, wanted, seed, progress_.round);
  return cohort;
}

}  // namespace gossamer
