#include <algorithm>
#include <string>
#include <vector>

#include "client/device_choice.h"
#include "compression/model_codec.h"
#include "core/line_search.h"
#include "core/text.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/small_models.h"
#include "privacy/secure_sum/settings.h"
#include "server/phases/registry.h"

namespace gossamer {
namespace {

constexpr const char* kWarmupKey = "quantization.warmup_rounds";

void check_aware_rounds(Options& options, const std::string& chosen) {
  // Clients read the grid from the model that their steps begin with.
  const std::vector<std::string> fitting{"fedavg",  "fedsgd",  "local_sgd", "diloco",
                                         "fedprox", "fednova", "scaffold",  "feddyn"};
  if (std::ranges::find(fitting, options.text("algorithm.name")) == fitting.end() || has_line_search(options))
    refuse(chosen + "algorithm.name = " + options.text("algorithm.name") +
           " does not make plain steps from the server's model; use quantization.method = calibrate, or " +
           enumerated(fitting));
  if (wanted_gpu(options))
    refuse(chosen + "with run.device = " + options.text("run.device") +
           " steps are not rounded; use run.device = cpu, or quantization.method = calibrate");
  const std::int64_t rounds = options.integer("run.rounds");
  if (options.integer(kWarmupKey) == 0)
    options.set(kWarmupKey, std::to_string(std::max<std::int64_t>(rounds - (rounds + 4) / 5, 1)));
}

}  // namespace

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
  schema.add(integer_option(kWarmupKey, 0,
                            "quantization.method = aware: rounds before the calibration; 0: four fifths of "
                            "run.rounds")
                 .at_least(0)
                 .newer());
  schema.add(
      integer_option("quantization.examples", 200, "the most examples on which a client measures ranges")
          .at_least(1)
          .newer());
}

void check_quantization(Options& options) {
  const std::string method = options.text("quantization.method");
  if (method != "aware" && options.changed(kWarmupKey))
    refuse(std::string(kWarmupKey) + " = " + options.raw(kWarmupKey) + ": use quantization.method = aware");
  if (method == "none") {
    if (!options.changed("quantization.examples")) return;
    refuse("quantization.examples = " + options.raw("quantization.examples") +
           ": use quantization.method = calibrate or aware");
  }
  const std::string setting = "quantization.method = " + method, chosen = setting + ": ";
  const std::string afterwards = "let gossamer export --int8 measure them on public data";
  if (options.text("privacy.mechanism") != "none")
    refuse(chosen + "ranges are extremes of the clients' data without noise, which privacy.mechanism = " +
           options.text("privacy.mechanism") + " must not send; " + afterwards);
  if (secure_sum::is_chosen(options))
    refuse(chosen + "ranges are not sums, so privacy.secure_aggregation cannot hide each client's; " +
           afterwards);
  if (!options.text("model.file").empty())
    refuse(chosen + "is for built-in models, and model.file is given; quantize the module in PyTorch");
  check_round_phase(options, setting, "let gossamer export --int8 measure the ranges");
  if (sends_differences(options))
    refuse(chosen + "compression.down = " + options.text("compression.down") +
           " sends differences between models; use fp16, bf16, int8 or none");
  if (method == "aware") check_aware_rounds(options, chosen);
}

}  // namespace gossamer
