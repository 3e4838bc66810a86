#include "cli/configuration.h"

#include <algorithm>

#include "cli/configuration_checks.h"
#include "cli/many_clients.h"
#include "cli/privacy_checks.h"
#include "client/attacks/attack.h"
#include "client/datasets/data_options.h"
#include "client/datasets/dataset.h"
#include "client/datasets/partition.h"
#include "client/device.h"
#include "client/models/model_options.h"
#include "client/models/models.h"
#include "client/models/module_checksum.h"
#include "client/optimizers/client_optimizer.h"
#include "client/trainers/client_options.h"
#include "client/trainers/learning_rate.h"
#include "client/trainers/personal_layers.h"
#include "client/trainers/training_checks.h"
#include "compression/compressor.h"
#include "privacy/clipper.h"
#include "privacy/mechanism.h"
#include "privacy/privacy_plan.h"
#include "server/cohort/cohort_sampler.h"
#include "server/evaluating_coordinator.h"
#include "server/filters/update_filter.h"
#include "server/optimizers/server_optimizer.h"
#include "server/scaling_coordinator.h"
#include "server/server_options.h"
#include "server/staleness/correction.h"
#include "server/staleness/staleness_weight.h"
#include "server/sync/sync_policy.h"
#include "simulation/device_model.h"

namespace gossamer {
namespace {

// Where and how a run happens.
void add_run_options(OptionSchema& schema) {
  schema.add(text_option("run.name", "run", "names the folder runs/<name>"));
  schema.add(integer_option("run.seed", 1, "seed of every random stream").at_least(0));
  schema.add(
      integer_option("run.seeds", 1,
                     "`gossamer simulate`: so many runs, with the seeds run.seed, run.seed + 1, ..., each "
                     "in a folder whose name ends in -seed and its seed")
          .at_least(1)
          .at_most(1000)
          .local());
  schema.add(text_option("run.out", "", "the run's folder; empty: runs/<name> with the next free suffix"));
  schema.add(integer_option("run.threads", 0,
                            "trainer threads of a simulation, of which 256 run at most; 0: one per core "
                            "that it may use")
                 .at_least(0)
                 .at_most(1024));
  add_device_option(schema);
  schema.add(real_option("run.client_state_mb", 4000,
                         "in a simulation, the most memory for what clients keep between rounds, in 10^6 "
                         "bytes; what is beyond lies in a file in the run's folder; 0: no limit")
                 .at_least(0));
  schema.add(flag_option("run.overwrite", false, "replace what is in run.out"));
  schema.add(flag_option("run.resume", false, "go on from the newest checkpoint in run.out"));
  schema.add(
      flag_option("run.timestamps", false, "log lines and round lines begin with the time (UTC)").local());
}

void add_place_options(OptionSchema& schema) {
  schema.add(
      integer_option("client.id", -1, "this client's id, 0 .. data.clients - 1; -1: assigned by the server")
          .at_least(-1));
  schema.add(
      integer_option("client.processes", 1,
                     "`gossamer client`: so many clients at once, numbered from client.id on, that share the "
                     "program's memory")
          .at_least(1)
          .at_most(kMostProcesses)
          .local());
  schema.add(flag_option("client.standby", false,
                         "`gossamer client`: wait for the first model without libtorch and the data in "
                         "memory; both are loaded when it arrives")
                 .local());
  schema.add(
      integer_option(
          "server.id", -1,
          "which aggregator of a tree `gossamer server` is, level by level, or which of server.shards; -1: "
          "the root, or the first")
          .at_least(-1));
  schema.add(text_option("client.listen", "tcp://127.0.0.1:*",
                         "address on which a peer listens for the other peers (ZeroMQ); port *: a free one"));
  schema.add(text_option(
      "client.state_dir", "",
      "a folder for the states of this process's clients (residuals, the algorithm's states, personal "
      "layers), written after each round, from which they go on when they are started again; empty: in "
      "memory, and under mpirun in the checkpoints; a ZeroMQ client that is started again without it loses "
      "its state; not for simulations and peers, whose checkpoints have all of it"));
  schema.add(real_option("client.server_timeout_s", 60,
                         "seconds without a byte from the server after which a client gives up")
                 .above(0));
  schema.add(
      flag_option("train.coordinator_trains", true, "under mpirun: rank 0 coordinates and trains too"));
  schema.add(flag_option(
      "train.aggregator_ranks", false,
      "under mpirun, topology.name = tree: rank 0 is the root, the next ranks an aggregator each, "
      "and clients live on the others; otherwise all aggregators live on rank 0"));
  schema.add(flag_option("security.insecure", false, "let the server bind beyond loopback, without keys"));
  schema.add(text_option("security.key_file", "",
                         "file with this process's secret key, as `gossamer keygen` writes it; for a client "
                         "also the folder with its K.key; empty: no keys")
                 .local());
  schema.add(text_option("security.clients", "",
                         "for a server with a key: the folder with the public keys of its clients, K.pub for "
                         "client K; followed as it changes")
                 .local());
  schema.add(text_option("security.server_key", "",
                         "for a client with a key: the server's public key, or the file that has it")
                 .local());
}

// Means and deviations are taken without noise, so only of examples that are protected together.
void check_measured(const Options& options, RunsIn place) {
  if (options.text("privacy.mechanism") == "none") return;
  const bool one_site = options.flag("data.own") && place != RunsIn::simulation && place != RunsIn::mpi;
  if (one_site && options.text("privacy.placement") != "example") return;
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

// What is there for run.device = cuda.
void check_device(const Options& options, const AlgorithmTraits& algorithm) {
  if (options.text("run.device") == "cpu") return;
  const std::string chosen = "run.device = " + options.text("run.device");
  if (!algorithm.trains_on_device)
    refuse("algorithm.name = " + options.text("algorithm.name") + ": trains on the processor only; with " +
           chosen + " use " + algorithms_with(&AlgorithmTraits::trains_on_device));
  if (options.text("client.optimizer") != "sgd")
    refuse("client.optimizer = " + options.text("client.optimizer") + ": with " + chosen +
           " clients make steps of SGD; use client.optimizer = sgd");
  if (options.text("privacy.placement") == "example" && options.text("privacy.mechanism") != "none")
    refuse(
        "privacy.placement = example: single examples' gradients are clipped on the processor; use "
        "run.device = cpu");
  if (!options.text("model.file").empty())
    refuse("model.file = " + options.text("model.file") +
           ": a module's constants lie where it was made; with " + chosen + " use model.name");
}

// Otherwise the run would end before its first round. `tree`: null if there is none.
void check_min_size(const Options& options, const TreePlan* tree) {
  std::int64_t most = tree == nullptr ? options.integer("data.clients") : 0;
  for (std::int64_t j = 0; tree != nullptr && j < tree->aggregators(); ++j) {
    if (tree->aggregator(j).over_clients) most = std::max<std::int64_t>(most, tree->aggregator(j).children);
  }
  if (options.integer("cohort.min_size") <= most) return;
  refuse("cohort.min_size = " + options.raw("cohort.min_size") + ": expected at most " +
         std::to_string(most) + (tree == nullptr ? " (data.clients)" : ", the clients of one aggregator"));
}

void check_optimizers(const Options& options) {
  // It refuses its own keys: here also in a server, which would wait for clients that have given up.
  static_cast<void>(client_optimizers().make(options, 1));
  const std::string prefix = "server." + options.text("server.optimizer");
  const std::string correction = prefix + ".bias_correction";
  if (options.schema().find(correction) == nullptr || !options.flag(correction)) return;
  const std::string beta = prefix + (options.real(prefix + ".beta1") == 1 ? ".beta1" : ".beta2");
  if (options.real(beta) == 1)
    refuse(beta + " = 1: " + correction + " = true divides by 1 - beta^round; expected less than 1");
}

// Steps of adaptive optimizers are as long as their rate, however small gradients are: SGD's rate ruins a
// model.
void set_client_rate(Options& options) {
  const std::string& optimizer = options.text("client.optimizer");
  if (optimizer == "adagrad") options.set_default("client.lr", "0.01");
  if (optimizer == "adam" || optimizer == "adamw" || optimizer == "rmsprop")
    options.set_default("client.lr", "0.001");
}

}  // namespace

std::vector<MethodGroup> all_methods() {
  return {datasets().describe(),          partitions().describe(),        models().describe(),
          algorithms().describe(),        client_optimizers().describe(), attacks().describe(),
          aggregators().describe(),       server_optimizers().describe(), cohort_samplers().describe(),
          topologies().describe(),        update_filters().describe(),    sync_policies().describe(),
          staleness_weights().describe(), corrections().describe(),       up_compressors().describe(),
          down_compressors().describe(),  clippers().describe(),          privacy_mechanisms().describe(),
          accountants().describe()};
}

std::shared_ptr<const OptionSchema> full_schema() {
  auto schema = std::make_shared<OptionSchema>();
  add_run_options(*schema);
  add_methods(*schema, datasets().describe());
  add_data_options(*schema);
  add_methods(*schema, models().describe());
  add_model_options(*schema);
  schema->add(text_option("model.file_checksum", "",
                          "set by the program: the checksum of the code of model.file, which the processes "
                          "of a run compare in place of its path")
                  .local());
  add_methods(*schema, algorithms().describe());
  add_client_options(*schema);
  add_attack_options(*schema);
  add_place_options(*schema);
  add_methods(*schema, topologies().describe());
  add_methods(*schema, update_filters().describe(), "topology.name", "tree");
  add_server_options(*schema);
  add_compression_options(*schema);
  add_privacy_options(*schema);
  add_device_options(*schema);
  return schema;
}

void resolve(Options& options, RunsIn place, double examples_a_client) {
  // Before presets, which count as given.
  if (options.changed("cohort.size") && options.changed("cohort.fraction")) {
    refuse("cohort.size = " + std::to_string(options.integer("cohort.size")) +
           ": cohort.fraction is given too; give one of them");
  }
  if (options.integer("run.seeds") > 1 && (place == RunsIn::mpi || place == RunsIn::zmq)) {
    refuse("run.seeds = " + options.raw("run.seeds") +
           ": only gossamer simulate repeats a run; leave it out, and give run.seed each time");
  }
  const std::unique_ptr<Algorithm> algorithm = algorithms().make(options);
  set_client_rate(options);
  algorithm->preset(options);
  AlgorithmTraits traits = algorithm->traits();
  traits.client_state = trainer_keeps_state(options);
  options.preset("devices.partial_work", traits.keeps_partial_work ? "keep" : "drop",
                 "algorithm.name = " + options.text("algorithm.name"));
  set_adaptive_rate(options, 1);
  if (options.text("topology.name") == "gossip" && options.text("sync.mode") == "async")
    options.set_default("topology.gossip.method", "pairwise");
  options.check_methods();
  check_training(options, *algorithm);
  check_optimizers(options);
  if (const auto reason = refusal_of_combination(options.text("topology.name"), options.text("sync.mode"),
                                                 options.text("algorithm.name"), place)) {
    refuse(*reason);
  }
  const auto topology = topologies().make(options);
  if (topology->kind() == TopologyKind::server) {
    const auto tree = topology->tree_plan(options.integer("data.clients"));
    if (tree) check_tree(options, *tree);
    check_aggregator(options, tree.get());
    check_sync(options, traits, tree.get());
    check_min_size(options, tree.get());
  } else {
    check_peers(options, *topology, traits);
    check_min_size(options, nullptr);
  }
  settle_learning_rate(options);  // by run.rounds, which sync modes have settled
  check_compression(options, *topology);
  if (options.integer("cohort.size") > options.integer("data.clients")) {
    refuse("cohort.size = " + std::to_string(options.integer("cohort.size")) +
           ": expected at most data.clients = " + std::to_string(options.integer("data.clients")));
  }
  if (options.integer("client.id") >= options.integer("data.clients")) {
    refuse("client.id = " + std::to_string(options.integer("client.id")) +
           ": expected less than data.clients = " + std::to_string(options.integer("data.clients")));
  }
  check_personal_layers(options, *algorithm);
  check_shards(options, traits);
  check_evaluation(options);
  if (options.changed("data.client_test") && options.text("server.evaluate") != "clients")
    refuse("data.client_test = " + options.text("data.client_test") +
           ": only used with server.evaluate = clients, but server.evaluate = " +
           options.text("server.evaluate"));
  check_scaling(options);
  check_poisson_cohorts(options);
  check_privacy(options, *topology, traits, examples_a_client);
  check_private_states(options, place);
  check_listening_cohorts(options);  // makes the sampler, which reads the settled privacy keys
  check_measured(options, place);
  check_device(options, traits);
  check_attack(options, traits, place);
  check_energy(options, *topology, place);
  if (traits.client_state && options.real("cohort.deadline_s") > 0) {
    refuse("cohort.deadline_s = " + options.raw("cohort.deadline_s") + ": " + key_of_client_state(options) +
           " needs every client in every round; leave the deadline out");
  }
  if (options.flag("run.resume") && options.flag("run.overwrite")) {
    refuse("run.resume = true: run.overwrite is given too; a run is either resumed or replaced");
  }
  const bool compares_module =
      (place == RunsIn::mpi || place == RunsIn::zmq) && !options.text("model.file").empty();
  options.set("model.file_checksum", compares_module ? module_checksum(options.text("model.file")) : "");
}

}  // namespace gossamer
