#include "engine/rules/table/feature_list.h"

namespace gossamer::table {

// Adds the restrictions on a user's loop. The engine sees only the model that the loop returns, so it refuses
// settings that promise something about the local steps.
void add_loop_features(FeatureList& t) {
  const std::string own = ", which only Gossamer's own training loop supports";
  t.topic = "Your own loop";
  t.feature("foreign_loop", condition_checked_by_caller("a loop in Python or C trains"),
            {{"server.tensors_only", "true"}});
  // Check the algorithm first, since its presets would otherwise trip the rules below with a less clear
  // message.
  for (const std::string name : {"fedprox", "easgd", "scaffold"}) {
    t.exclude("algorithm.name", name,
              "changes the local steps, so write it into your loop, as in examples/python/" + name + ".py");
    t.suggest_values("fedavg");
  }
  t.require("algorithm.name",
            algorithms_matching([](const AlgorithmRules& rules) { return rules.plain_training; }),
            "changes the local steps" + own);
  t.require_default("privacy.setup_noise", "is for the data of gossamer pca" + own);
  t.require_default("topology.min_peers server.peers_timeout_s", "is for peers that may fail" + own);
  t.require_default("topology.stuck_timeout_s", "only used in data-parallel training");
  t.require("server.optimizer", kPlainServerOptimizers, "needs exact gradients and losses" + own);
  t.require("sync.correction", "none mixing", "takes each update for one plain gradient step" + own);
  t.require("sync.local_steps", "configured", "needs reports from inside the local steps" + own);
  t.require("sync.pull", "with_work", "needs clients that train on between exchanges" + own);
  t.require("devices.partial_work", "drop", "cuts the local steps short" + own);
  t.require("attack.name", "none sign_flip gaussian alie ipm", "changes the examples of some clients" + own);
  t.require("data.standardize", "false true", "measures and scales the clients' examples" + own);
  t.require_default("model.personal", "keeps layers between the rounds of a client" + own,
                    "the role \"personal\" in Python");
  t.require_default("quantization.", "needs the values inside the model" + own);
  t.require_default("distillation.", "changes the loss of the local steps" + own);
  t.require_default("pipeline.stages pipeline.cuts", "cuts the model into stages" + own);
  t.require_default("split.cut", "cuts the model between device and edge" + own);
  t.require("run.device", "cpu", "chooses the device of the local steps" + own);
  t.require("run.precision", "float32", "chooses the arithmetic of the local steps" + own);
  t.require_defaults_outside_mode(Mode::loop | Mode::advice | Mode::built_in,
                                  "only Gossamer's own training loop is known to honour it");

  t.feature("foreign_loop_with_dp_sgd", condition_checked_by_caller("`privacy.placement` is `example`"));
  t.require("privacy.clipping", "flat", "under DP-SGD your loop clips each example's gradient as a whole");

  t.feature("foreign_loop_among_peers", condition_checked_by_caller("its clients are peers"));
  t.require_default("sync.backup_workers", "cuts the local steps of late peers short" + own);

  t.feature("foreign_loop_in_fleet", condition_checked_by_caller("the run is no simulation"));
  t.require("topology.name", kServerTopologies, "with your own loop, peers work only in a simulation");

  t.feature("foreign_loop_client", condition_checked_by_caller("the process is a client"));
  t.require_default("client.processes", "starts processes that train" + own);
  t.require_default("client.standby", "loads the model and the data late" + own);

  t.feature("foreign_loop_server", condition_checked_by_caller("the process is a server or a simulation"));
  t.require_defaults_outside_mode(Mode::loop | Mode::advice,
                                  "only used with built-in models and data, and this process has neither");

  t.feature("foreign_loop_client_without_evaluation",
            condition_checked_by_caller("a client cannot evaluate"));
  t.require("server.evaluate", "server never", "this client evaluates no models");

  t.feature("foreign_loop_server_without_evaluation",
            condition_checked_by_caller("the server cannot evaluate"));
  t.require("server.evaluate", "clients never", "this server cannot run the model");

  t.feature("foreign_loop_without_evaluation", condition_checked_by_caller("a simulation cannot evaluate"));
  t.require("server.evaluate", "never", "the loop evaluates no models");
}

void add_data_parallel_features(FeatureList& t) {
  const std::string unused = "not used in data-parallel training",
                    impossible = "not in data-parallel training";
  t.topic = "Data-parallel training";
  t.feature("data_parallel", condition_checked_by_caller("the process is a data-parallel peer"),
            {{"algorithm.name", "local_sgd"}});
  t.require_defaults_outside_mode(Mode::data_parallel | Mode::peer, unused);
  t.require_default("algorithm.sync_sgd.", unused);
  t.require("topology.name", "ring all_to_all", impossible);
  t.require("algorithm.name", "sync_sgd local_sgd diloco", impossible);
  t.exclude("compression.up", "auto", "needs a server that times the rounds");

  t.feature("data_parallel_gradients", condition_checked_by_caller("its algorithm is `sync_sgd`"));
  t.require_default("client.local_steps server.optimizer server.lr",
                    "algorithm.name = sync_sgd all-reduces the gradients of each step",
                    "local_sgd or diloco");

  t.feature("data_parallel_whole", condition_checked_by_caller("the peer is made by `data_parallel()`"));
  t.require_default("algorithm.diloco.", "only gossamer.torch.DistributedDataParallel sends fragments");

  t.feature("data_parallel_buckets", condition_checked_by_caller("it is made by `DistributedDataParallel`"));
  t.exclude("compression.up", "esgd", "needs the loss, which a backward pass does not show");

  t.feature("rendezvous", condition_checked_by_caller("the process is their rendezvous"));
  t.require_defaults_outside_mode(Mode::rendezvous,
                                  "a setting of the peers, which is not used by a rendezvous");
}

}  // namespace gossamer::table
