#include <string>

#include "client/trainers/rules/training_rules.h"
#include "comms/topologies/topology.h"
#include "compression/model_codec.h"
#include "core/error.h"
#include "core/optimizers/learning_rate.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/run_kind.h"

namespace gossamer {
namespace {

[[noreturn]] void refuse(const Options& options, const char* key, const std::string& why) {
  throw ConfigError(std::string(key) + " = " + options.raw(key) + ": " + why);
}

void check_rate_for_delay_compensation(const Options& options) {
  if (options.text("sync.correction") != "delay_compensation" || LearningRate(options).is_constant()) return;
  const bool warms_up = options.integer("client.warmup_rounds") > 0;
  refuse(options, warms_up ? "client.warmup_rounds" : "client.lr_schedule",
         "sync.correction = delay_compensation takes gradients from updates by one learning rate; leave it "
         "out, or use sync.correction = none");
}

// Checks kept momentum, which is valid only over successive rounds of one client.
void check_momentum(const Options& options) {
  if (!keeps_momentum(options)) return;
  const char* const key = "client.optimizer_state";
  const std::string instead = "; use client.optimizer_state = reset";
  if (options.text("sync.late") == "finish")
    refuse(options, key, "with sync.late = finish a client would be at two rounds of work" + instead);
  if (kind_of_topology(options.text("topology.name")) != TopologyKind::server && is_momentum_secret(options))
    refuse(options, key,
           "with topology.name = " + options.text("topology.name") +
               " checkpoints would have it from the peers without noise" + instead);
}

void check_clipping(const Options& options, const AlgorithmTraits& algorithm) {
  const char* const key = "client.clip_gradients";
  if (options.real(key) == 0) return;
  const std::string name = "algorithm.name = " + options.text("algorithm.name");
  if (algorithm.exchanges_gradients && options.text("algorithm.sync_sgd.factors") == "shorter")
    refuse(options, "algorithm.sync_sgd.factors",
           std::string(key) + " needs the whole mean gradient, so no factors are sent; leave it out");
  if (algorithm.reports_on_tau)
    refuse(options, key, name + " has a rule for gradients as they are; leave it out");
  if (has_example_noise(options) && is_private_run(options))
    refuse(options, key,
           "with privacy.placement = example each example's gradient is clipped by itself; leave it out, and "
           "use privacy.clip_norm");
}

void check_augmentation(const Options& options, const AlgorithmTraits& algorithm) {
  if (!algorithm.reports_on_tau) return;
  for (const char* key : {"client.random_crop", "client.random_resized_crop", "client.random_flip"}) {
    if (options.changed(key))
      refuse(options, key,
             "algorithm.name = " + options.text("algorithm.name") +
                 " compares losses on the same examples; leave it out");
  }
}

}  // namespace

void check_training(const Options& options, const AlgorithmTraits& algorithm) {
  check_rate_for_delay_compensation(options);
  check_clipping(options, algorithm);
  check_momentum(options);
  check_augmentation(options, algorithm);
}

void check_personal_layers(const Options& options, const AlgorithmTraits& algorithm) {
  if (options.text("model.personal").empty()) return;
  const auto refuse_personal = [&](const std::string& why) { refuse(options, "model.personal", why); };
  if (algorithm.client_state)
    refuse_personal("algorithm.name = " + options.text("algorithm.name") +
                    " keeps vectors of its own on every client; use fedavg, fedprox or fednova");
  if (kind_of_topology(options.text("topology.name")) != TopologyKind::server)
    refuse_personal("peers exchange whole models; use topology.name = parameter_server or tree");
  if (has_central_noise(options))
    refuse_personal(
        "privacy.placement = central has noise for the whole model; use privacy.placement = example");
  if (sends_differences(options))
    refuse_personal("compression.down = " + options.text("compression.down") +
                    " sends differences of whole models; use fp16, bf16, int8 or none");
  if (evaluates_at_server(options))
    refuse_personal("server.evaluate = server: the server has no client's layers; use clients or never");
}

}  // namespace gossamer
