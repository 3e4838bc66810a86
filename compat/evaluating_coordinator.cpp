#include "compat/evaluating_coordinator.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "compression/model_codec.h"
#include "core/rng.h"
#include "core/settings/run_kind.h"

namespace gossamer {

EvaluatingCoordinator::EvaluatingCoordinator(const Options& options, std::unique_ptr<Coordinator> trains)
    : WrappingCoordinator(std::move(trains)),
      down_(down_compressors().make(options, trains_->layout())),
      seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
      rounds_(options.integer("run.rounds")),
      every_(options.integer("run.eval_every")),
      deadline_s_(options.real("cohort.deadline_s")) {}

Actions EvaluatingCoordinator::handle(Event event, Seconds now) {
  if (phase_.is_open()) {
    Actions again = phase_.ask_again(event, now);
    if (!phase_.hear(event, now)) deferred_events_.push_back(std::move(event));
    return phase_.is_over() ? end_evaluation() : again;
  }
  const auto* arrived = std::get_if<Arrived>(&event);
  if (arrived != nullptr && arrived->update.info.notes.get<AnswerNote>()) return {};  // drop a late answer
  const bool goes_on = std::holds_alternative<Committed>(event);
  Actions actions = hold_commit(trains_->handle(std::move(event), now), now);
  if (goes_on) {
    for (Event& held : std::exchange(deferred_events_, {}))
      std::ranges::move(handle(std::move(held), now), std::back_inserter(actions));
  }
  return actions;
}

std::vector<Event> EvaluatingCoordinator::roll_call() const {
  std::vector<Event> roll = trains_->roll_call();
  std::ranges::copy(deferred_events_, std::back_inserter(roll));
  return roll;
}

Actions EvaluatingCoordinator::hold_commit(Actions actions, Seconds now) {
  const auto found = std::ranges::find_if(
      actions, [](const Action& action) { return std::holds_alternative<Commit>(action); });
  if (found == actions.end()) return actions;
  const Commit& commit = std::get<Commit>(*found);
  const Round round = commit.metrics.round;
  if (round % every_ != 0 && round != rounds_ && !commit.last) return actions;
  Actions asks = begin_evaluation(commit, now);
  actions.erase(found);
  std::ranges::move(asks, std::back_inserter(actions));
  return actions;
}

Actions EvaluatingCoordinator::begin_evaluation(Commit commit, Seconds now) {
  held_ = std::move(commit);
  const std::vector<ClientId> here = present();
  phase_.open(held_->metrics.round, WorkTerms::kEvaluate, {here.begin(), here.end()},
              deadline_s_ > 0 ? now + deadline_s_ : Phase::kNoDeadline);
  if (here.empty()) return end_evaluation();
  Rng rng(seed_, Purpose::compression);
  return {phase_.ask(here, down_->compress({model(), model()->values}, {}, {}, rng), now)};
}

Actions EvaluatingCoordinator::end_evaluation() {
  Commit commit = std::move(*held_);
  held_.reset();
  auto [answers, actions] = phase_.close();
  record_evaluations(answers, population(), commit.metrics, actions);
  actions.emplace_back(std::move(commit));
  return std::move(actions);
}

std::unique_ptr<Coordinator> with_evaluation(const Options& options, std::unique_ptr<Coordinator> trains) {
  if (!evaluates_at_clients(options)) return trains;
  return std::make_unique<EvaluatingCoordinator>(options, std::move(trains));
}

}  // namespace gossamer
