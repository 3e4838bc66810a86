#include "engine/rules/split_rules.h"

#include "core/not_covered.h"
#include "core/split_learning.h"
#include "engine/rules/configuration_checks.h"
#include "pipeline/cut_codec.h"

namespace gossamer {

void add_split_options(OptionSchema& schema) {
  schema.add(
      text_option("split.cut", "",
                  "split learning: devices train the layers up to this one, and the server, their edge, "
                  "the others; with split.labels = device a second name may follow, the edge's last layer")
          .newer()
          .shared()
          .in(Mode::split));
  schema.add(text_option("split.labels", "edge",
                         "edge: labels travel with the activations; device: they stay, with the last layers")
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
                 .one_of(cut_methods())
                 .newer()
                 .in(Mode::federated));
  schema.add(text_option("split.gradient_compression", "none", "the compression of their gradients")
                 .one_of(cut_methods())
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

void settle_split(Options& options) {
  if (!is_split_learning(options)) return;
  refuse_if(options.text("client.class_weights") == "balanced", options, "client.class_weights",
            "with split.cut all devices have the same weights; list them");
  // A journal would lack the edge's half of a round, and a device has no use for the whole model.
  options.set("server.journal", "false");
  options.set("model.send", "none");
  if (options.text("privacy.mechanism") == "none") return;
  // A run's config.ini without privacy has split.frozen = false, which is no wish.
  options.set("split.frozen", "true");
  // Each epoch releases the noisy activations of each example once, as a step of DP-SGD with all examples
  // would.
  for (const char* key : {"privacy.sampling_rate", "privacy.lot_size"}) {
    if (options.real(key) == 0) options.set(key, "1");
    options.preset(key, "1", "private split learning");
  }
  set_not_covered(options, "split", false);  // neighbours have the same number of examples
  set_not_covered(options, "labels");
}

}  // namespace gossamer
