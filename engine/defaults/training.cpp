#include <algorithm>
#include <cmath>

#include "compression/density.h"
#include "core/error.h"
#include "core/resumed_folder.h"
#include "core/settings/added_methods.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/pruning_plan.h"
#include "core/settings/run_kind.h"
#include "core/settings/split_learning.h"
#include "core/settings/sync_kind.h"
#include "core/text/text.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/notices.h"
#include "pipeline/plan.h"

namespace gossamer {

// The steps of an adaptive optimizer have the length of its rate however small the gradients are, so SGD's
// rate would ruin a model.
void fit_client_lr(Options& options) {
  const std::string& optimizer = options.text("client.optimizer");
  const auto choose = [&](const char* rate) {
    options.set_default("client.lr", rate, "the usual rate of " + optimizer);
  };
  if (optimizer == "adagrad") choose("0.01");
  if (optimizer == "adadelta") choose("1");
  if (optimizer == "adamax" || optimizer == "nadam") choose("0.002");
  if (optimizer == "adam" || optimizer == "adamw" || optimizer == "amsgrad" || optimizer == "rmsprop")
    choose("0.001");
}

bool may_keep_momentum(const Options& options) {
  if (!has_momentum(options)) return true;
  const bool has_peers = kind_of_topology(options.text("topology.name")) != TopologyKind::server;
  return options.text("sync.late") != "finish" && !(has_peers && is_momentum_secret(options));
}

// Keeps it if a round is too short for it, or if the workers stand for one process. Otherwise a server's
// clients are exempt, since they may take part too rarely.
void keep_optimizer_state(Options& options) {
  const char* const key = "client.optimizer_state";
  if (options.given(key) || !has_momentum(options) || keeps_momentum(options) || has_own_loop(options) ||
      is_pipelined(options))
    return;
  const std::string& name = options.text("algorithm.name");
  const bool is_sgd = options.text("client.optimizer") == "sgd",
             is_alone = options.integer("data.clients") == 1;
  // Keep no state beside momentum correction, since two momenta on top of each other diverge.
  if (is_sgd && is_update_one_step(options) && asks_for_momentum_correction(options)) return;
  const bool may_keep = may_keep_momentum(options) && !is_split_learning(options);
  const bool is_plain = may_keep && !is_private_run(options);
  if ((name == "local_sgd" || is_alone) && in_lockstep(options) && is_plain)
    return options.fit(key, "keep", "the clients train as one process would");
  if (name == "fedsgd" && !is_sgd && !is_alone)
    throw ConfigError(
        setting_with_value(options, "client.optimizer") +
        ": with algorithm.name = fedsgd it needs the mean gradient at one server, under bsp and "
        "without privacy, since the clients' own steps cancel; use client.optimizer = sgd");
  const bool has_peers = kind_of_topology(options.text("topology.name")) != TopologyKind::server;
  if (is_update_one_step(options) && (has_peers ? may_keep : name == "fedsgd" && is_plain))
    options.fit(key, "keep", "a round of one step would have no momentum");
}

// The paper's 500 steps would be many epochs of a small client, which overfits them.
void fit_diloco_round(Options& options, double examples_a_client) {
  const auto batch = static_cast<double>(options.integer("client.batch_size"));
  if (options.text("algorithm.name") != "diloco" || examples_a_client == 0 || batch == 0) return;
  const std::int64_t epoch = std::max<std::int64_t>(10, std::llround(std::ceil(examples_a_client / batch)));
  if (epoch < options.integer("client.local_steps"))
    options.set_default("client.local_steps", std::to_string(epoch),
                        "an epoch of a mean client, or ten steps");
}

// The teacher's term grows with the temperature, and a trained student has no room for longer steps.
void lower_rate_of_trained_student(Options& options) {
  if (options.text("model.initial").empty() || options.text("distillation.teacher").empty() ||
      options.given("client.lr"))
    return;
  options.fit("client.lr", shortest_float(static_cast<float>(options.real("client.lr") / 10)),
              "a tenth of the usual rate, for a trained student");
}

void fit_cosine(Options& options, RunsIn place) {
  const char* const key = "client.lr_schedule.cosine.rounds";
  if (options.text("client.lr_schedule") != "cosine") return;
  const std::int64_t left = options.integer("run.rounds") - options.integer("client.warmup_rounds");
  const bool stretches = continues_stored_run(options) && options.source(key).origin == Origin::fitted &&
                         options.integer(key) < left;
  if (options.integer(key) > 0 && !stretches) return;
  // A run whose course is fixed goes on at its last rate, unless that is 0.
  if (options.integer(key) > 0 && why_course_is_fixed(options, place) != nullptr) {
    if (options.real("client.lr_schedule.cosine.final") == 0)
      options.fit("client.lr_schedule.cosine.later_rounds", std::to_string(left),
                  "the cosine ends with the run");
    return;
  }
  options.fit(key, std::to_string(std::max<std::int64_t>(left, 1)), "the cosine ends with the run");
}

void fit_pruning_rounds(Options& options) {
  const PruningPlan plan = pruning_plan(options);
  if (!plan.prunes()) return;
  options.fit("pruning.start_round", std::to_string(plan.start_round), "a share of run.rounds");
  options.fit("pruning.end_round", std::to_string(plan.end_round), "a share of run.rounds");
}

void fit_quantization_warmup(Options& options) {
  const char* const key = "quantization.warmup_rounds";
  if (options.text("quantization.method") != "aware" || options.integer(key) > 0) return;
  const std::int64_t rounds = options.integer("run.rounds");
  options.fit(key, std::to_string(std::max<std::int64_t>(rounds - (rounds + 4) / 5, 1)),
              "the last fifth of run.rounds is quantized");
}

}  // namespace gossamer
