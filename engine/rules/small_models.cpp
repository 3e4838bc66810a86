#include "engine/rules/small_models.h"

#include <algorithm>
#include <string>

#include "engine/rules/configuration_checks.h"
#include "server/phases/registry.h"

namespace gossamer {
namespace {

constexpr const char* kWarmupKey = "quantization.warmup_rounds";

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
  if (method == "none") return;
  check_round_phase(options, "quantization.method = " + method,
                    "let gossamer export --int8 measure the ranges");
  const std::int64_t rounds = options.integer("run.rounds");
  if (method == "aware" && options.integer(kWarmupKey) == 0)
    options.set(kWarmupKey, std::to_string(std::max<std::int64_t>(rounds - (rounds + 4) / 5, 1)));
}

void add_distillation_options(OptionSchema& schema) {
  schema.add(text_option("distillation.teacher", "",
                         "a model file from whose predictions clients learn besides their labels; each site "
                         "needs a copy")
                 .local()
                 .path(FileUse::model));
  schema.add(text_option("distillation.teacher_checksum", "",
                         "set by the program: the checksum of the teacher, which processes and resumed runs "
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

}  // namespace gossamer
