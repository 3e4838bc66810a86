#include <string>

#include "client/device_choice.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/small_models.h"

namespace gossamer {
namespace {

void check_public_parts(const Options& options, const std::string& chosen) {
  const std::string& is_public = options.text("distillation.public");
  const std::string& mechanism = options.text("privacy.mechanism");
  if (mechanism != "none" && is_public != "teacher")
    refuse(chosen + "the epsilon of privacy.mechanism = " + mechanism +
           " does not count a teacher's knowledge; if it has learned from public data only, use "
           "distillation.public = teacher");
  if (is_public == "data" && !options.text("model.initial").empty())
    refuse("distillation.public = data: the teacher's guarantee does not cover model.initial; leave one out");
}

}  // namespace

void add_distillation_options(OptionSchema& schema) {
  schema.add(text_option("distillation.teacher", "",
                         "a model file from whose predictions clients learn besides their labels; each site "
                         "needs a copy")
                 .local());
  schema.add(text_option("distillation.teacher_checksum", "",
                         "set by the program: the checksum of the teacher, which processes and resumed runs "
                         "compare in place of its path")
                 .newer());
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

void check_distillation(const Options& options) {
  const std::string& teacher = options.text("distillation.teacher");
  if (teacher.empty()) {
    if (options.changed("distillation.teacher_checksum")) return;  // its host names the missing file
    for (const std::string other :
         {"distillation.temperature", "distillation.weight", "distillation.public"}) {
      if (options.changed(other)) refuse(other + " = " + options.raw(other) + ": give distillation.teacher");
    }
    return;
  }
  const std::string chosen = "distillation.teacher = " + teacher + ": ";
  if (const std::string& loss = options.text("model.loss");
      loss != "cross_entropy" && loss != "binary_cross_entropy")
    refuse(chosen + "compares probabilities, which model.loss = " + loss +
           " does not give; use model.loss = cross_entropy");
  if (wanted_gpu(options))
    refuse(chosen + "with run.device = " + options.text("run.device") +
           " steps have no teacher; use run.device = cpu");
  check_public_parts(options, chosen);
}

}  // namespace gossamer
