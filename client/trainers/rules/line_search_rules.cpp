#include <initializer_list>
#include <string>
#include <vector>

#include "client/trainers/rules/algorithm_parts.h"
#include "core/error.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

// Throws one error for all changed settings among `keys`: another algorithm's configuration has several.
void refuse_if_changed(const Options& options, std::initializer_list<const char*> keys,
                       const std::string& why) {
  std::vector<std::string> changed;
  for (const char* key : keys) {
    if (options.schema().find(key) != nullptr && options.changed(key))
      changed.push_back(std::string(key) + " = " + options.raw(key));
  }
  if (changed.empty()) return;
  throw ConfigError(joined(changed) + ": algorithm.name = " + options.text("algorithm.name") + ' ' + why +
                    (changed.size() == 1 ? "; leave it out" : "; leave them out") +
                    ", or use algorithm.name = fedavg");
}

OptionSpec gradient_tolerance_option(const std::string& algorithm) {
  return real_option("algorithm." + algorithm + ".tolerance", 1e-6,
                     "the run has converged if no element of the mean gradient is larger")
      .at_least(0)
      .newer();
}

AlgorithmTraits line_search_traits() {
  return {.needs = AlgorithmTraits::Needs::one_model,
          .sync_modes = {"bsp"},
          .why = "its line search compares the losses of all clients at one model",
          .alternative = "fedsgd"};
}

}  // namespace

void check_line_search(const Options& options) {
  refuse_if_changed(options, {"privacy.mechanism"},
                    "sends exact losses and gradients, several per round, which no epsilon counts");
  refuse_if_changed(
      options,
      {"client.batch_size", "client.local_epochs", "client.local_steps", "client.optimizer",
       "client.optimizer_state", "client.momentum", "client.nesterov", "client.lr", "client.lr_schedule",
       "client.warmup_rounds", "client.clip_gradients", "sync.local_steps", "server.optimizer", "server.lr"},
      "takes gradients over all examples and finds its own steps");
  refuse_if_changed(options, {"client.random_crop", "client.random_resized_crop", "client.random_flip"},
                    "compares losses on the same examples");
  refuse_if_changed(
      options,
      {"compression.up", "compression.down", "server.aggregator", "server.neighbour_mixing", "attack.name"},
      "needs the exact mean of the gradients at the exact model");
  refuse_if_changed(options,
                    {"cohort.sampler", "sync.backup_workers", "devices.dropout", "topology.min_peers"},
                    "needs all clients in every round");
  // Slowed stragglers still do all their work; other stragglers would be dropped.
  if (options.real("devices.straggler_slowdown") <= 1)
    refuse_if_changed(options, {"devices.straggler_fraction"}, "needs all clients in every round");
  refuse_if_changed(options, {"server.shards", "model.personal"}, "needs the whole gradient in one place");
}

AlgorithmRules lbfgs_rules() {
  return {
      .info = {"lbfgs",
               "the minimum of the pooled loss, by quasi-Newton directions from full gradients and a line "
               "search",
               "Liu, Nocedal: On the limited memory BFGS method for large scale optimization, 1989",
               {integer_option("algorithm.lbfgs.memory", 10,
                               "steps that the server or each peer remembers, at 16 bytes per parameter each")
                    .at_least(1)
                    .at_most(1000)
                    .newer(),
                gradient_tolerance_option("lbfgs")}},
      .traits = line_search_traits()};
}

AlgorithmRules conjugate_gradient_rules() {
  return {.info = {"conjugate_gradient",
                   "as lbfgs, with the memory of one step and more exchanges",
                   "Hestenes, Stiefel: Methods of conjugate gradients for solving linear systems, 1952",
                   {gradient_tolerance_option("conjugate_gradient")}},
          .traits = line_search_traits()};
}

}  // namespace gossamer
