#include "server/evaluating_coordinator.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <set>
#include <utility>

#include "compression/model_codec.h"
#include "core/error.h"
#include "core/printable.h"
#include "core/rng.h"
#include "core/site_report.h"

namespace gossamer {
namespace {

// Sites choose their names, and all of them may have a data.csv.
void make_names_unique(std::vector<SiteMeasures>& sites) {
  std::multiset<std::string> given;
  for (const SiteMeasures& site : sites) given.insert(site.name);
  std::set<std::string> taken;
  for (SiteMeasures& site : sites) {
    const auto first = given.lower_bound(site.name);
    const bool is_shared = std::next(first) != given.end() && *std::next(first) == site.name;
    const std::string suffix = " (" + std::to_string(site.client) + ")";
    if (is_shared) site.name += suffix;
    while (!taken.insert(site.name).second) site.name += suffix;
  }
}

}  // namespace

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
    if (!phase_.hear(event, now)) later_.push_back(std::move(event));
    return phase_.is_over() ? end_evaluation() : again;
  }
  const auto* arrived = std::get_if<Arrived>(&event);
  if (arrived != nullptr && arrived->update.info.notes.get<AnswerNote>()) return {};  // too late
  const bool goes_on = std::holds_alternative<Committed>(event);
  Actions actions = watch(trains_->handle(std::move(event), now), now);
  if (goes_on) {
    for (Event& held : std::exchange(later_, {}))
      std::ranges::move(handle(std::move(held), now), std::back_inserter(actions));
  }
  return actions;
}

std::vector<Event> EvaluatingCoordinator::roll_call() const {
  std::vector<Event> roll = trains_->roll_call();
  std::ranges::copy(later_, std::back_inserter(roll));
  return roll;
}

Actions EvaluatingCoordinator::watch(Actions actions, Seconds now) {
  const auto found = std::ranges::find_if(
      actions, [](const Action& action) { return std::holds_alternative<Commit>(action); });
  if (found == actions.end()) return actions;
  const Commit& commit = std::get<Commit>(*found);
  const Round round = commit.metrics.round;
  if (round % every_ != 0 && round != rounds_ && !commit.last) return actions;
  Actions asks = evaluate(commit, now);
  actions.erase(found);
  std::ranges::move(asks, std::back_inserter(actions));
  return actions;
}

Actions EvaluatingCoordinator::evaluate(Commit commit, Seconds now) {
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
  Evaluation all;
  RoundMetrics& metrics = commit.metrics;
  metrics.absent_clients = population();
  for (const auto& [client, answer] : answers) {
    metrics.bytes_control += answer.content.payload.size();
    const auto report =
        SiteReport::decode(answer.info.notes.get_or_default<AccuracyReport>(), answer.content.payload.bytes);
    if (!report) {
      actions.emplace_back(Refuse{client, metrics.round, report.fault().reason});
      continue;
    }
    --metrics.absent_clients;
    const auto& [name, evaluation] = report.value();
    if (evaluation.count == 0) continue;
    all += evaluation;
    metrics.client_accuracy[client] = evaluation.accuracy();
    metrics.sites.push_back(
        {name.empty() ? std::to_string(client) : printable(name), client, measures_of(evaluation)});
  }
  make_names_unique(metrics.sites);
  if (all.count > 0) set_measures(metrics, all);
  // Each client's R^2 is relative to its own variance, so their mean is not that of all rows.
  if (const std::optional<double> r2 = metrics.measures.r2)
    metrics.test_accuracy = std::isfinite(*r2) ? *r2 : 0;
  actions.emplace_back(std::move(commit));
  return std::move(actions);
}

void check_evaluation(const Options& options) {
  if (options.integer("run.patience") > 0 && options.text("server.evaluate") == "never")
    throw ConfigError("run.patience = " + options.raw("run.patience") +
                      ": waits for a better run.metric, which server.evaluate = never does not look at; use "
                      "server.evaluate = server");
  if (options.text("server.evaluate") != "clients") return;
  const auto refuse = [](const std::string& why) { throw ConfigError("server.evaluate = clients: " + why); };
  if (options.text("privacy.placement") != "none")
    refuse(
        "a private run tells nobody how well a model does at a client; use server.evaluate = server or "
        "never");
  if (options.text("sync.mode") != "bsp")
    refuse("with sync.mode = " + options.text("sync.mode") +
           " clients are at work on other models; use sync.mode = bsp");
  if (options.text("topology.name") != "parameter_server" || options.integer("server.shards") > 1)
    refuse("one server asks its own clients; use topology.name = parameter_server with server.shards = 1");
  if (sends_differences(options))
    refuse("compression.down = " + options.text("compression.down") +
           " sends differences between models; use fp16, bf16, int8 or none");
}

std::unique_ptr<Coordinator> with_evaluation(const Options& options, std::unique_ptr<Coordinator> trains) {
  if (options.text("server.evaluate") != "clients") return trains;
  return std::make_unique<EvaluatingCoordinator>(options, std::move(trains));
}

}  // namespace gossamer
