#include "client/descriptions.h"
#include "client/trainers/rules/client_options.h"
#include "comms/topologies/topology.h"
#include "compression/compressor.h"
#include "core/optimizers/client_optimizer.h"
#include "core/settings/course.h"
#include "core/settings/pruning_plan.h"
#include "core/settings/site_ledger.h"
#include "datasets/data_options.h"
#include "datasets/descriptions.h"
#include "datasets/partitions/partition.h"
#include "engine/settings/configuration.h"
#include "models/descriptions.h"
#include "models/model_options.h"
#include "pipeline/cut_codec.h"
#include "pipeline/plan.h"
#include "privacy/clipper.h"
#include "privacy/mechanism.h"
#include "privacy/privacy_plan.h"
#include "privacy/secure_sum/settings.h"
#include "server/aggregators/aggregator.h"
#include "server/cohort/cohort_sampler.h"
#include "server/filters/update_filter.h"
#include "server/optimizers/server_optimizer.h"
#include "server/server_options.h"
#include "server/staleness/correction.h"
#include "server/staleness/staleness_weight.h"
#include "server/sync/sync_policy.h"
#include "simulation/device_model.h"

namespace gossamer {
namespace {

// Adds the settings of where and how a run happens.
void add_run_options(OptionSchema& schema) {
  schema.add(
      text_option("run.name", "run", "names the folder runs/<name>").in(Mode::common | Mode::data_parallel));
  schema.add(integer_option("run.seed", 1, "seed of every random stream")
                 .at_least(0)
                 .in(Mode::common | Mode::data_parallel));
  schema.add(integer_option("run.seeds", 1,
                            "`gossamer simulate`: number of runs, with the seeds run.seed, run.seed + 1, "
                            "...; each run's folder ends in -seed and its seed")
                 .at_least(1)
                 .at_most(1000)
                 .local()
                 .in(Mode::common));
  schema.add(text_option("run.out", "", "the run's folder; empty: runs/<name> with the next free suffix")
                 .path(FileUse::other)
                 .in(Mode::common));
  schema.add(
      integer_option(
          "run.threads", 0,
          "training threads of a simulation, at most 256 of which run; 0: one per available CPU core, "
          "or two with a GPU; for a data-parallel peer, the threads that share eden's work: one, or in "
          "Python the cores that training leaves, up to 8")
          .at_least(0)
          .at_most(1024)
          .in(Mode::common | Mode::peer));
  add_device_option(schema);
  schema.add(real_option("run.client_state_mb", 4000,
                         "memory limit for the states of simulated clients, in 10^6 bytes; the rest is "
                         "stored in a file in the run's folder; 0: no limit")
                 .at_least(0)
                 .in(Mode::federated));
  schema.add(flag_option("run.overwrite", false, "replace the contents of run.out").in(Mode::common));
  schema.add(
      flag_option("run.resume", false, "resume from the newest checkpoint in run.out").in(Mode::common));
  schema.add(
      text_option(kOverriddenKey, "",
                  "set by Gossamer: the lines of your file that flags have replaced, as far as a resumed "
                  "run may change them; they do not undo those flags")
          .local()
          .in(Mode::common | Mode::data_parallel | Mode::links));
  schema.add(flag_option(kReplacedCompressorKey, false,
                         "set by Gossamer: the run was resumed with another compressor, so its clients may "
                         "hold the residual of an earlier one")
                 .local()
                 .in(Mode::common));
  schema.add(flag_option("run.timestamps", false, "log lines and round lines begin with the time (UTC)")
                 .local()
                 .in(Mode::common));
}

void add_process_options(OptionSchema& schema) {
  schema.add(
      integer_option("client.id", -1, "this client's id, 0 .. data.clients - 1; -1: assigned by the server")
          .at_least(-1)
          .in(Mode::common | Mode::peer));
  schema.add(integer_option("client.processes", 1,
                            "`gossamer client`: number of clients to start, with ids from client.id on; they "
                            "share the program's memory")
                 .at_least(1)
                 .at_most(10'000)
                 .local()
                 .in(Mode::common));
  schema.add(flag_option("client.standby", false,
                         "`gossamer client`: wait for the first model without libtorch and the data in "
                         "memory; both are loaded when it arrives")
                 .local()
                 .in(Mode::loop));
  schema.add(
      integer_option(
          "server.id", -1,
          "which aggregator of a tree `gossamer server` is, level by level, or which of server.shards; -1: "
          "the root, or the first")
          .at_least(-1)
          .in(Mode::loop | Mode::pipeline_server));
  schema.add(flag_option("server.tensors_only", false,
                         "`gossamer server` knows the model only as the named tensors of model.initial, and "
                         "reads no data; the default if model.initial is a safetensors file without a "
                         "built-in architecture, and neither a model nor data is named")
                 .local()
                 .in(Mode::loop));
  schema.add(text_option("server.strategy", "",
                         "a strategy of add_strategy() in C++. One in Python or C sets this to its parts: "
                         "plan, aggregate, update, plan_evaluation, extra, after_round; or questions")
                 .newer()
                 .shared()
                 .in(Mode::loop));
  schema.add(text_option("client.listen", "tcp://127.0.0.1:*",
                         "address on which a peer listens for the other peers (ZeroMQ); port *: a free one")
                 .in(Mode::split | Mode::loop | Mode::pipeline | Mode::peer));
  schema.add(
      text_option("client.state_dir", "",
                  "folder for the states of this process's clients (residuals, algorithm states, "
                  "personal layers), written after each round and read at a restart; empty: for a "
                  "ZeroMQ client a folder per run in $GOSSAMER_STATE, else in ~/.local/state/gossamer, "
                  "and under mpirun the checkpoints; not for simulations and peers, whose checkpoints "
                  "hold all states")
          .path(FileUse::other)
          .in(Mode::loop));
  schema.add(real_option(
                 "client.server_timeout_s", 60,
                 "seconds without a byte from the server after which a client gives up; if not set, 600 once "
                 "it has joined a server's run")
                 .above(0)
                 .in(Mode::common | Mode::links));
  schema.add(flag_option("train.coordinator_trains", true, "under mpirun: rank 0 coordinates and trains too")
                 .in(Mode::federated));
  schema.add(flag_option(
                 "train.aggregator_ranks", false,
                 "under mpirun, topology.name = tree: rank 0 is the root, the next ranks an aggregator each, "
                 "and clients live on the others; otherwise all aggregators live on rank 0")
                 .in(Mode::loop));
  schema.add(real_option("train.stuck_timeout_s", 1800,
                         "under mpirun: seconds without a sign of life from a rank after which the job ends; "
                         "0: no limit")
                 .at_least(0)
                 .local()
                 .in(Mode::common));
  schema.add(flag_option("security.insecure", false, "let the server bind beyond loopback, without keys")
                 .in(Mode::common | Mode::links));
  schema.add(text_option("security.key_file", "",
                         "file with this process's secret key, as `gossamer keygen` writes it; for a client "
                         "also the folder with its K.key; empty: no keys")
                 .local()
                 .path(FileUse::other)
                 .in(Mode::common | Mode::links));
  schema.add(text_option("security.clients", "",
                         "for a server with a key: the folder with the public keys of its clients, K.pub for "
                         "client K; followed as it changes")
                 .local()
                 .path(FileUse::other)
                 .in(Mode::common | Mode::links));
  schema.add(text_option("security.server_key", "",
                         "for a client with a key: the server's public key, or the file that has it")
                 .local()
                 .path(FileUse::other)
                 .in(Mode::common | Mode::peer));
}

void add_site_local_options(OptionSchema& schema) {
  const auto file = [&](const char* key, const char* help, Mode modes) {
    schema.add(text_option(key, "", help).local().path(FileUse::other).in(modes));
  };
  file("security.ca_file",
       "for a client of wss://: the certificates that it trusts (PEM); empty: the system's", Mode::federated);
  file("security.certificate", "for a server that listens on wss://: its certificate and chain (PEM)",
       Mode::federated);
  file("security.certificate_key", "the secret key of that certificate (PEM)", Mode::federated);
  file("site.policy", "for a client: the file with the rules by which it takes part in a run", Mode::loop);
  file("site.record", "for a client: the file to which it appends a signed line before anything leaves",
       Mode::loop);
  file("site.script",
       "for a client with a loop and without data.path: the path under which its spent epsilon is kept; "
       "empty: its script or program",
       Mode::loop);
  file(kLedgerDirKey, "set by Gossamer: the folder in which a site counts this run's releases",
       Mode::federated);
  schema.add(
      integer_option(kUpdatesLeftKey, -1,
                     "set by Gossamer: the updates that a site's own privacy.target_epsilon still allows")
          .at_least(-1)
          .local()
          .in(Mode::federated));
  schema.add(flag_option("site.stay", false, "a client waits for the next run after each one")
                 .local()
                 .in(Mode::loop));
  schema.add(integer_option(
                 "data.first_clients", 0,
                 "set by Gossamer: data.clients at the start of a run that was resumed with another number")
                 .at_least(0)
                 .local()
                 .shared()
                 .in(Mode::federated));
}

MethodGroup quantization_descriptions() {
  const std::string paper =
      "Jacob et al.: Quantization and training of neural networks for efficient integer-arithmetic-only "
      "inference, 2018";
  return {"quantization_methods",
          "quantization.method",
          "none",
          "how the run prepares `gossamer export --int8`",
          {{"none", "the model's file has no ranges", "", {}},
           {"calibrate", "the clients measure the ranges of the last model's activations", paper, {}},
           {"aware",
            "quantization-aware training: clients measure ranges after a warm-up, then train with weights "
            "and activations rounded to 8 bits",
            paper,
            {}}},
          true};
}

void add_quantization_options(OptionSchema& schema) {
  add_methods(schema, quantization_descriptions());
  schema.add(integer_option("quantization.warmup_rounds", 0,
                            "quantization.method = aware: rounds before the calibration; 0: four fifths of "
                            "run.rounds")
                 .at_least(0)
                 .newer());
  schema.add(
      integer_option("quantization.examples", 200, "the most examples on which a client measures ranges")
          .at_least(1)
          .newer());
}

void add_distillation_options(OptionSchema& schema) {
  schema.add(text_option("distillation.teacher", "",
                         "a model file from whose predictions clients learn besides their labels; each site "
                         "needs a copy")
                 .local()
                 .path(FileUse::model));
  schema.add(text_option("distillation.teacher_checksum", "",
                         "set by Gossamer: the checksum of the teacher, which processes and resumed runs "
                         "compare in place of its path")
                 .newer()
                 .shared());
  schema.add(real_option("distillation.temperature", 4, "divides the logits of teacher and student")
                 .at_least(0.01)
                 .at_most(1000)
                 .newer());
  schema.add(
      real_option("distillation.weight", 0.9,
                  "the teacher's share of the loss, and the labels have the rest; 1: labels are not used")
          .above(0)
          .at_most(1)
          .newer());
  schema.add(
      text_option("distillation.public", "nothing",
                  "teacher: the teacher was trained on public data only, which a private run needs; data: "
                  "this run's examples are public, so the student's file has the teacher's guarantee")
          .one_of({"nothing", "teacher", "data"})
          .newer());
}

void add_split_options(OptionSchema& schema) {
  schema.add(
      text_option("split.cut", "",
                  "split learning: devices train the layers up to this one, and the server, their edge, "
                  "the others; with split.labels = device a second name may follow, the edge's last layer; "
                  "auto: the cheapest")
          .newer()
          .shared()
          .in(Mode::split));
  schema.add(text_option("split.objective", "latency", "the cost that split.cut = auto minimizes")
                 .one_of({"latency", "energy"})
                 .newer()
                 .in(Mode::federated));
  schema.add(
      text_option("split.labels", "edge",
                  "edge: labels are sent with the activations; device: they stay, with the last layers")
          .one_of({"edge", "device"})
          .newer()
          .in(Mode::federated));
  schema.add(
      flag_option("split.frozen", false,
                  "the layers in front of the cut are not trained, so no gradients come back; always in "
                  "a private run")
          .newer()
          .in(Mode::federated));
  schema.add(text_option("split.compression", "none", "the compression of activations")
                 .one_of(cut_compressor_names())
                 .newer()
                 .in(Mode::federated));
  schema.add(text_option("split.gradient_compression", "none", "the compression of their gradients")
                 .one_of(cut_compressor_names())
                 .newer()
                 .in(Mode::federated));
  schema.add(real_option("split.density", 0.1, "the share of the values that top_k sends")
                 .above(0)
                 .at_most(1)
                 .newer()
                 .in(Mode::federated));
  schema.add(real_option("split.exit_weight", 0,
                         "above 0: devices also train an early exit at the cut, whose loss has this weight")
                 .at_least(0)
                 .at_most(1000)
                 .newer()
                 .in(Mode::federated));
}

}  // namespace

std::vector<MethodGroup> all_methods() {
  return {dataset_descriptions(),         partitions().describe(),
          model_descriptions(),           algorithm_descriptions(),
          client_optimizers().describe(), attack_descriptions(),
          aggregators().describe(),       server_optimizers().describe(),
          cohort_samplers().describe(),   topologies().describe(),
          update_filters().describe(),    sync_policies().describe(),
          staleness_weights().describe(), corrections().describe(),
          up_compressors().describe(),    down_compressors().describe(),
          clippers().describe(),          privacy_mechanisms().describe(),
          accountants().describe(),       secure_sum::protocol_descriptions(),
          schedule_descriptions(),        pruning_method_group(),
          quantization_descriptions()};
}

std::shared_ptr<const OptionSchema> full_schema() {
  auto schema = std::make_shared<OptionSchema>();
  add_run_options(*schema);
  add_methods(*schema, dataset_descriptions(), Mode::inputs);
  add_data_options(*schema);
  add_methods(*schema, model_descriptions(), Mode::inputs);
  add_model_options(*schema);
  schema->add(text_option("model.file_checksum", "",
                          "set by Gossamer: the checksum of the code of model.file, which the processes "
                          "of a run compare in place of its path")
                  .local()
                  .shared()
                  .in(Mode::inputs));
  schema->add(
      text_option("model.frozen_checksum", "",
                  "set by the library: the number and the checksum of the frozen tensors of a training "
                  "loop of your own, which the processes of a run compare in place of their values")
          .newer()
          .shared()
          .in(Mode::loop));
  add_methods(*schema, algorithm_descriptions(), Mode::common | Mode::data_parallel);
  add_client_options(*schema);
  add_distillation_options(*schema);
  add_quantization_options(*schema);
  add_attack_options(*schema);
  add_process_options(*schema);
  add_site_local_options(*schema);
  add_methods(*schema, topologies().describe(), Mode::loop | Mode::pipeline | Mode::data_parallel);
  schema->add(integer_option("topology.min_peers", 0,
                             "ring and all_to_all over ZeroMQ: peers may fail and rejoin, and the run "
                             "continues while at least this many are left; 0: it needs all")
                  .at_least(0)
                  .newer()
                  .in(Mode::data_parallel));
  schema->add(real_option("topology.stuck_timeout_s", 1800,
                          "data-parallel training: seconds that peers wait for another one's loop before it "
                          "is expelled; 0: no limit")
                  .at_least(0)
                  .newer()
                  .in(Mode::data_parallel));
  schema->add(real_option("server.peers_timeout_s", 60,
                          "with topology.min_peers: seconds that a run waits if too few peers are left, and "
                          "that a resumed run waits for missing ones")
                  .at_least(0)
                  .local()
                  .newer());
  add_methods(*schema, update_filters().describe(), "topology.name", "tree");
  add_server_options(*schema);
  for (const char* key : {"sync.staleness", "sync.buffer"}) {  // aggregators may have these modes too
    OptionSpec spec = *schema->find(key);
    spec.choosers = {"topology.tree.sync"};
    schema->add(std::move(spec));
  }
  add_compression_options(*schema);
  add_pruning_options(*schema);
  add_privacy_options(*schema);
  secure_sum::add_options(*schema);
  add_device_options(*schema);
  add_pipeline_options(*schema);
  add_split_options(*schema);
  return schema;
}

}  // namespace gossamer
