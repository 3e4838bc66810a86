#include "engine/rules/split_rules.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "core/not_covered.h"
#include "core/split_learning.h"
#include "core/text.h"
#include "engine/rules/configuration_checks.h"
#include "pipeline/cut_codec.h"

namespace gossamer {
namespace {

// Whole sections, with their dots, and single keys. Any other key is refused, so a new one is until it is
// listed. The keys of a method follow the key that chooses it.
constexpr auto kSplitKeys = std::to_array<std::string_view>(
    {"split.", "run.", "data.", "cohort.", "devices.", "security.", "privacy.",
     // The model
     "model.name", "model.file", "model.fast_layers", "model.initial", "model.loss", "model.label_smoothing",
     "model.arrays", "model.file_checksum", "model.send",
     // Local training
     "algorithm.name", "client.optimizer", "client.lr", "client.lr_schedule", "client.warmup_rounds",
     "client.weight_decay", "client.decay_all", "client.class_weights", "client.batch_size",
     "client.local_epochs", "client.local_steps", "client.random_crop", "client.random_flip",
     // The server
     "server.evaluate", "server.optimizer", "server.lr", "server.aggregator", "server.neighbour_mixing",
     "server.weighting", "server.outlier_factor", "server.checkpoint_every", "server.journal",
     "sync.backup_workers",
     // Processes and links
     "client.id", "client.processes", "client.server_timeout_s", "server.status_listen",
     "server.start_clients", "server.end_clients", "server.listen", "server.connect",
     "server.client_timeout_s", "server.crawl_timeout_s", "train.coordinator_trains", "network.up_mbps",
     "network.down_mbps", "network.latency_ms", "network.emulated_latency_ms", "network.loss",
     // Without an effect, as in any run whose updates are not compressed
     "compression.min_size"});

struct SplitLimit {
  std::string key;
  std::vector<std::string> accepted;
  std::string why;
};

void check_split_limits(const Options& options, const std::vector<SplitLimit>& limits) {
  const auto broken = std::ranges::find_if(limits, [&](const SplitLimit& limit) {
    return std::ranges::find(limit.accepted, options.raw(limit.key)) == limit.accepted.end();
  });
  if (broken == limits.end()) return;
  const auto& [key, accepted, why] = *broken;
  refuse(key + " = " + options.raw(key) + ": " + why + "; use " + key + " = " + joined(accepted, " or "));
}

void check_keys_beside_split(const Options& options) {
  const std::string with = "with split.cut ";
  check_split_limits(
      options,
      {{"algorithm.name", {"fedavg", "fedsgd", "local_sgd"}, with + "both sides make plain local steps"},
       {"server.optimizer",
        {"sgd", "momentum", "adam", "yogi", "adagrad"},
        with + "no device can compute a loss or a gradient alone"},
       {"server.evaluate", {"server", "never"}, with + "no device has the whole model"},
       {"model.send", {"sites", "none"}, with + "no device gets the whole model"},
       {"data.standardize", {"false", "true"}, with + "devices answer only requests for training"},
       {"run.device", {"cpu"}, with + "both sides train on the CPU"},
       {"privacy.secure_aggregation", {"none"}, with + "the edge reads each device's activations"},
       {"compression.up", {"none"}, with + "split.compression compresses the activations"},
       {"compression.down", {"none"}, with + "split.gradient_compression compresses the gradients"},
       {"sync.mode", {"bsp"}, with + "rounds are synchronous"},
       {"topology.name", {"parameter_server"}, with + "the one server is the edge"}});
  for (const OptionSpec& spec : options.schema().specs()) {
    const bool is_honoured = !spec.choosers.empty() || std::ranges::any_of(kSplitKeys, [&](auto known) {
      return known.ends_with('.') ? spec.key.starts_with(known) : spec.key == known;
    });
    if (!is_honoured && options.changed(spec.key))
      refuse(spec.key + " = " + options.raw(spec.key) +
             ": not possible with split.cut = " + options.text("split.cut") + "; leave it out");
  }
  const std::string& weights = options.text("client.class_weights");
  if (weights == "balanced")
    refuse("client.class_weights = balanced: with split.cut all devices have the same weights; list them");
  if (options.real("split.exit_weight") == 0) return;
  check_split_limits(options,
                     {{"model.loss", {"cross_entropy"}, "an exit (split.exit_weight) needs a softmax"}});
  if (!weights.empty())
    refuse("client.class_weights = " + weights + ": not possible with split.exit_weight; leave it out");
}

// Each epoch releases the noisy activations of each example once, as a step of DP-SGD with all examples
// would.
void settle_private_split(Options& options) {
  const std::string with = "with split.cut ", why = "private split learning";
  check_split_limits(
      options,
      {{"privacy.mechanism", {"gaussian"}, with + "activations are clipped in the L2 norm"},
       {"privacy.placement", {"example"}, with + "the edge sees each example's activations"},
       {"privacy.clipping", {"flat"}, with + "an example's activations are clipped as a whole"},
       {"split.labels", {"edge"}, "the gradients of a device's last layers would leave it without noise"},
       {"split.exit_weight", {"0"}, "the update of an exit would leave its device without noise"},
       {"data.split", {"auto", "position"}, with + "an example's features must not decide its device"},
       {"data.missing",
        {"refuse", "mean"},
        with + "an example's features must not decide whether it is sent"}});
  // A run's config.ini without privacy has split.frozen = false, which is no wish.
  options.set("split.frozen", "true");
  for (const char* key : {"privacy.sampling_rate", "privacy.lot_size"}) {
    if (options.real(key) == 0) options.set(key, "1");
    options.preset(key, "1", why);
  }
  set_not_covered(options, "split", false);  // neighbours have the same number of examples
  set_not_covered(options, "labels");
}

}  // namespace

void add_split_options(OptionSchema& schema) {
  schema.add(
      text_option("split.cut", "",
                  "split learning: devices train the layers up to this one, and the server, their edge, "
                  "the others; with split.labels = device a second name may follow, the edge's last layer")
          .newer());
  schema.add(text_option("split.labels", "edge",
                         "edge: labels travel with the activations; device: they stay, with the last layers")
                 .one_of({"edge", "device"})
                 .newer());
  schema.add(
      flag_option("split.frozen", false,
                  "the layers in front of the cut are not trained, so no gradients come back; always in "
                  "a private run")
          .newer());
  schema.add(text_option("split.compression", "none", "the compression of activations")
                 .one_of(cut_methods())
                 .newer());
  schema.add(text_option("split.gradient_compression", "none", "the compression of their gradients")
                 .one_of(cut_methods())
                 .newer());
  schema.add(real_option("split.density", 0.1, "the share of the values that top_k sends")
                 .above(0)
                 .at_most(1)
                 .newer());
  schema.add(real_option("split.exit_weight", 0,
                         "above 0: devices also train an early exit at the cut, whose loss has this weight")
                 .at_least(0)
                 .at_most(1000)
                 .newer());
}

void check_split(Options& options) {
  if (!is_split_learning(options)) {
    for (const OptionSpec& spec : options.schema().specs()) {
      if (spec.key.starts_with("split.") && options.changed(spec.key))
        refuse(spec.key + " = " + options.raw(spec.key) + ": only used with split.cut");
    }
    return;
  }
  if (options.changed("split.density") && options.text("split.compression") != "top_k" &&
      options.text("split.gradient_compression") != "top_k")
    refuse("split.density = " + options.raw("split.density") + ": only used with split.compression = top_k");
  check_keys_beside_split(options);
  // A journal would lack the edge's half of a round, and a device has no use for the whole model.
  options.set("server.journal", "false");
  options.set("model.send", "none");
  if (options.text("privacy.mechanism") != "none") settle_private_split(options);
}

}  // namespace gossamer
