#include "cli/run/teacher_setup.h"

#include <string>

#include "client/trainers/objective/teacher.h"
#include "core/error.h"

namespace gossamer {

std::optional<PrivacyGuarantee> set_up_teacher(Options& options, const FederatedData& data, bool adopted) {
  const std::string file = options.text("distillation.teacher");
  const std::string expected = options.text("distillation.teacher_checksum");
  if (file.empty()) {
    if (expected.empty()) return std::nullopt;
    throw ConfigError("distillation.teacher is missing: the run has a teacher with checksum " + expected +
                      ", which is never sent; give a copy of it");
  }
  const Teacher teacher(options, data.shape());
  const std::string checksum = teacher.checksum();
  if (adopted && !expected.empty() && checksum != expected)
    throw ConfigError("distillation.teacher = " + file + ": a model with checksum " + checksum + " here, " +
                      expected + " at the server; give a copy of the server's, at any path");
  options.set("distillation.teacher_checksum", checksum);
  if (!teacher.description()) return std::nullopt;
  check_teacher_data(options, *teacher.description(), describe_data(options, data).shape);
  return options.text("distillation.public") == "data" ? teacher.description()->privacy : std::nullopt;
}

}  // namespace gossamer
