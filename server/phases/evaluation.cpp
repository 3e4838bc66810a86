#include "server/phases/evaluation.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <set>
#include <string>

#include "comms/messages/work_settings.h"
#include "compression/model_codec.h"
#include "core/error.h"
#include "core/metrics/followed_metric.h"
#include "core/metrics/metric_reductions.h"
#include "core/metrics/site_curves.h"
#include "core/rng.h"
#include "core/settings/run_kind.h"
#include "core/text/printable.h"
#include "server/phases/registry.h"
#include "server/server.h"

namespace gossamer {
namespace {

// Makes the sites' names unique: sites choose their own, and all of them may have a data.csv.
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

bool is_known_and_changed(const Options& options, const char* key) {
  return options.schema().find(key) != nullptr && options.changed(key);
}

void check_evaluated_fraction(const Options& options) {
  if (!is_known_and_changed(options, "server.evaluate_fraction")) return;
  const std::string setting = "server.evaluate_fraction = " + options.raw("server.evaluate_fraction") + ": ";
  if (!evaluates_at_clients(options))
    throw ConfigError(setting + "only used with server.evaluate = clients, but server.evaluate = " +
                      options.text("server.evaluate"));
  if (has_aggregator_tree(options))
    throw ConfigError(
        setting + "the aggregators of a tree ask all their clients; use topology.name = parameter_server");
  if (has_secure_aggregation(options))
    throw ConfigError(setting +
                      "with privacy.secure_aggregation = " + options.text("privacy.secure_aggregation") +
                      " the sums of changing subsets would reveal each client's counts; leave it out");
}

void check_initial_evaluation(const Options& options) {
  if (!is_known_and_changed(options, "run.eval_initial")) return;
  const auto require = [&](bool holds, const std::string& key, const std::string& value) {
    if (holds) return;
    throw ConfigError("run.eval_initial = true: with " + key + " = " + options.raw(key) +
                      " no single server can evaluate before the first round; use " + key + " = " + value);
  };
  require(evaluates_at_server(options), "server.evaluate", "server");
  require(has_root_server(options), "topology.name", "parameter_server");
  require(options.integer("server.shards") == 1, "server.shards", "1");
  require(options.raw("data.standardize") != "shared", "data.standardize", "true");
}

// Writes the answers of the `clients` that were asked into `metrics`. Adds a Refuse per invalid answer.
void record_evaluations(const Answers& answers, std::int64_t clients, RoundMetrics& metrics, Actions& actions,
                        const MetricReductions& reductions) {
  Evaluation all;
  SiteCurves curves;
  metrics.absent_clients = clients;
  for (const auto& [client, answer] : answers) {
    if (!answer.info.notes.get<AccuracyReport>()) continue;  // the client skipped the evaluation
    metrics.bytes_control += answer.content.payload.size();
    const auto report =
        SiteReport::decode(answer.info.notes.get_or_default<AccuracyReport>(), answer.content.payload.bytes);
    if (!report) {
      actions.emplace_back(Refuse{client, metrics.round, report.fault().reason});
      continue;
    }
    --metrics.absent_clients;
    const std::string& name = report.value().name;
    const Evaluation& evaluation = report.value().evaluation;
    if (evaluation.count == 0) continue;
    all += evaluation;
    curves.add(report.value());
    const NamedMetrics named = named_metrics_of(answer.info.notes);
    reductions.add(all.metrics, named);
    keep_site_metrics(metrics.site_test_named, client, named, all.metrics);
    if (evaluation.has_accuracy) metrics.client_accuracy[client] = evaluation.accuracy();
    metrics.sites.push_back(
        {name.empty() ? std::to_string(client) : printable(name), client, measures_of(report.value())});
  }
  if (!all.metrics.empty())
    for (const SiteMeasures& site : metrics.sites) metrics.site_test_named.try_emplace(site.client);
  make_names_unique(metrics.sites);
  if (all.count == 0) return;
  set_measures(metrics, all);
  curves.set_in(metrics.measures);
  // Each client's R^2 is relative to its own variance, so their mean is not that of all rows.
  if (const std::optional<double> r2 = metrics.measures.r2)
    metrics.test_accuracy = std::isfinite(*r2) ? *r2 : 0;
}

class EvaluationPhase final : public RoundPhase {
 public:
  EvaluationPhase(const Options& options, const ParameterLayout& layout, std::int64_t classes)
      : classes_(static_cast<std::size_t>(classes)),
        down_(down_compressors().make(options, layout)),
        seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
        clients_(evaluating_clients(options)),
        asks_all_(clients_ == options.integer("data.clients")),
        reductions_(options),
        followed_(followed_metric(options, /*is_of_loop=*/false)),
        every_(options.integer("run.eval_every")),
        patience_s_(options.real("cohort.deadline_s")) {}

  Moment moment() const override { return Moment::review; }
  Poll ask(RoundView& view) override {
    if (view.round % every_ != 0 && !view.last) return {};
    Question question = question_with_model(view.server, *down_, seed_);
    if (!asks_all_) question.clients = sample_clients(view.present(), view.round);
    return {.task = WorkTerms::kEvaluate,
            .questions = planned_questions(std::move(question), view),
            .patience_s = patience_s_,
            .width = classes_};
  }
  Verdict close(const Answers& answers, RoundView& view) override {
    record_evaluations(answers, clients_ - left_out_, view.metrics, view.actions, reductions_);
    return Verdict::next;
  }
  Verdict close_sum(const AnswerSum& sum, RoundView& view) override {
    RoundMetrics& metrics = view.metrics;
    record_evaluations({{sum.clients.front(), sum.pooled}}, clients_, metrics, view.actions, reductions_);
    metrics.bytes_control -= sum.pooled.content.payload.size();  // the pooled answer was never sent
    metrics.absent_clients = clients_ - std::ssize(sum.clients);
    // A secure sum hides who had no value of run.metric. If its weight falls short, count one client as
    // absent.
    if (const auto* const own = followed_.named_in(metrics)) {
      const Notes& notes = sum.pooled.info.notes;
      auto whole = static_cast<double>(sum.clients.size());
      if (reductions_.of(own->first) == Reduction::mean) whole = notes.get_or_default<AccuracyReport>().count;
      if (named_metrics_of(notes).at(own->first).weight < whole) ++metrics.absent_clients;
    }
    metrics.client_accuracy.clear();
    metrics.sites.clear();
    metrics.site_test_named.clear();
    return Verdict::next;
  }
  Verdict handle_failed_sum(bool, RoundView& view) override {
    view.metrics.absent_clients = clients_;
    return Verdict::next;
  }

 private:
  std::vector<Question> planned_questions(Question common, RoundView& view) {
    Strategy* const strategy = view.server.strategy();
    if (strategy == nullptr || !strategy->parts().plans_evaluations) return {std::move(common)};
    const std::vector<ClientId> offered = common.clients.value_or(view.present());
    const Strategy::Plan plan = strategy->plan_evaluation(view.round, offered);
    left_out_ = std::ssize(offered) - std::ssize(plan);
    std::vector<Question> questions;
    std::map<const void*, SharedBytes> payloads;  // one payload per distinct set of settings
    for (const auto& [client, settings] : plan) {
      const auto [payload, is_new] = payloads.try_emplace(settings.owner.get());
      if (is_new) payload->second = with_settings(common.content.payload, settings);
      questions.push_back({common.content, std::vector{client}});
      questions.back().content.payload = payload->second;
    }
    return questions;
  }

  std::vector<ClientId> sample_clients(std::vector<ClientId> present, Round round) const {
    constexpr std::uint64_t kStream = ~std::uint64_t{0};  // distinct from the streams of training cohorts
    Rng rng(seed_, Purpose::cohort, kStream, static_cast<std::uint64_t>(round));
    const std::size_t size = std::min(present.size(), static_cast<std::size_t>(clients_));
    for (std::size_t i = 0; i < size; ++i) std::swap(present[i], present[i + rng.below(present.size() - i)]);
    present.resize(size);
    std::ranges::sort(present);
    return present;
  }

  const std::size_t classes_;
  const std::unique_ptr<Compressor> down_;
  const std::uint64_t seed_;
  const std::int64_t clients_;  // how many clients are to evaluate
  const bool asks_all_;
  const MetricReductions reductions_;
  const FollowedMetric followed_;
  const Round every_;
  const Seconds patience_s_;
  std::int64_t left_out_ = 0;  // clients that the strategy skips in this round
};

}  // namespace

std::int64_t evaluating_clients(const Options& options) {
  const std::int64_t all = options.integer("data.clients");
  if (!is_known_and_changed(options, "server.evaluate_fraction")) return all;
  return std::max<std::int64_t>(
      1, std::llround(options.real("server.evaluate_fraction") * static_cast<double>(all)));
}

std::unique_ptr<RoundPhase> make_evaluation_phase(const Options& options, const ParameterLayout& layout,
                                                  std::int64_t classes) {
  return std::make_unique<EvaluationPhase>(options, layout, classes);
}

Question question_with_model(const Server& server, const Compressor& down, std::uint64_t seed) {
  const auto& model = server.model();
  Rng rng(seed, Purpose::compression);
  return {server.packing() ? server.encode(model) : down.compress({model, model->values}, {}, {}, rng)};
}

void check_evaluation(const Options& options) {
  check_initial_evaluation(options);
  check_evaluated_fraction(options);
  if (!evaluates_at_clients(options)) return;
  const auto refuse = [](const std::string& why) {
    throw Coded(ConfigError("server.evaluate = clients: " + why), {FailureCode::setting, "server.evaluate"});
  };
  if (has_noise_placement(options))
    refuse("a private run does not release the clients' metrics; use server.evaluate = server or never");
  check_round_phase(options, "server.evaluate", "server.evaluate = server or never");
  if (sends_differences(options))
    refuse("compression.down = " + options.text("compression.down") +
           " sends differences between models; use fp16, bf16, int8 or none");
}

}  // namespace gossamer
