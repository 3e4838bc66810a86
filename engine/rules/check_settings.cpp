#include <algorithm>

#include "core/optimizers/client_optimizer.h"
#include "core/settings/added_methods.h"
#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/features.h"
#include "pipeline/plan.h"

namespace gossamer {

void check_noiseless_statistics(const Options& options, RunsIn place) {
  if (!is_private_run(options)) return;
  const bool one_site = options.flag("data.own") && place != RunsIn::simulation && place != RunsIn::mpi &&
                        !has_pooled_data(options);
  if (one_site && !has_example_noise(options)) return;
  const std::string why =
      "without noise, of examples that privacy.placement = " + options.text("privacy.placement") +
      " protects from one another; ";
  if (options.flag("data.standardize"))
    refuse("data.standardize = true: uses means and deviations " + why + "scale the features before the run");
  if (options.schema().find("data.standardize_target") != nullptr && options.flag("data.standardize_target"))
    refuse("data.standardize_target = true: uses the mean and deviation " + why +
           "scale the numbers before the run");
  if (options.text("data.missing") == "mean" && options.text("data.fill").empty())
    refuse("data.missing = mean: uses means " + why + "give other values in data.fill");
}

void check_numbers_of_clients(const Options& options, const TreePlan* tree) {
  const std::int64_t clients = options.integer("data.clients");
  const std::string all = setting_with_value(options, "data.clients");
  refuse_if(options.integer("cohort.size") > clients, options, "cohort.size", "expected at most " + all);
  refuse_if(!is_pipelined(options) && options.integer("client.id") >= clients, options, "client.id",
            "expected less than " + all);
  std::int64_t most = tree == nullptr ? clients : 0;
  for (std::int64_t j = 0; tree != nullptr && j < tree->aggregators(); ++j) {
    if (tree->aggregator(j).over_clients) most = std::max<std::int64_t>(most, tree->aggregator(j).children);
  }
  // With a larger cohort.min_size the run would end before its first round.
  refuse_if(options.integer("cohort.min_size") > most, options, "cohort.min_size",
            "expected at most " + std::to_string(most) +
                (tree == nullptr ? " (data.clients)" : ", the clients of one aggregator"));
}

void check_optimizers(const Options& options) {
  // Make the optimizer only to validate its settings. A server does so too, or it would wait for clients that
  // have failed on them.
  static_cast<void>(client_optimizers().make(options, 1));
  const std::string prefix = "server." + options.text("server.optimizer");
  const std::string beta1 = prefix + ".beta1", correction = prefix + ".bias_correction";
  if (options.schema().find(beta1) == nullptr) return;
  if (options.schema().find(correction) != nullptr && options.flag(correction)) {
    const std::string beta = options.real(beta1) == 1 ? beta1 : prefix + ".beta2";
    if (options.real(beta) == 1)
      refuse(beta + " = 1: " + correction + " = true divides by 1 - beta^round; expected less than 1");
  }
  refuse_if(static_cast<float>(options.real(beta1)) == 1, options, beta1,
            "no update would move the model; expected less than 1");
}

void check_given_settings(const Options& options, RunsIn place) {
  // Accept both cohort.size and cohort.fraction if both mean all clients, as a stored config.ini may have
  // them.
  const std::int64_t others = options.integer("data.clients") - options.integer("cohort.size");
  const bool both_are_all = options.real("cohort.fraction") == 1 &&
                            (others == 0 || others == options.integer("sync.backup_workers"));
  refuse_if(options.changed("cohort.size") && options.changed("cohort.fraction") && !both_are_all, options,
            "cohort.size", "cohort.fraction is given too; give one of them");
  refuse_if(options.integer("run.seeds") > 1 && (place == RunsIn::mpi || place == RunsIn::zmq), options,
            "run.seeds", "only gossamer simulate repeats a run; leave it out, and give run.seed each time");
  refuse_if(options.flag("energy.modelled") && (place == RunsIn::mpi || place == RunsIn::zmq), options,
            "energy.modelled",
            "joules are modelled on the virtual clock; use gossamer simulate, or leave [energy] out");
  const bool simulates_loop = place == RunsIn::simulation && options.flag("server.tensors_only");
  refuse_if(options.changed("cohort.max_failures") && !simulates_loop, options, "cohort.max_failures",
            "only used by simulate() with your own loop; leave it out");
  refuse_if(options.flag("run.resume") && options.flag("run.overwrite"), options, "run.resume",
            "run.overwrite is given too; a run is either resumed or replaced");
}

void check_added_loop(const Options& options) {
  if (!is_added(options, "algorithm.name")) return;
  check_feature(options, "added_loop");
  check_feature(options, "foreign_loop");
  if (kind_of_topology(options.text("topology.name")) != TopologyKind::server)
    check_feature(options, "foreign_loop_among_peers");
}

void check_combination(const Options& options, RunsIn place) {
  if (!has_parameter_server(options) && !in_lockstep(options)) {
    // Check pipelines and elastic peers first: they cannot follow the advice below to use ssp or gossip.
    if (is_pipelined(options)) check_feature(options, "pipeline_ring");
    if (options.integer("topology.min_peers") > 0) check_feature(options, "elastic_peers");
  }
  if (const auto reason = refusal_of_combination(options.text("topology.name"), options.text("sync.mode"),
                                                 options.text("algorithm.name"), place)) {
    refuse(*reason);
  }
}

}  // namespace gossamer
