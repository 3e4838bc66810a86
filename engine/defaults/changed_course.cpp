// What follows from a change of a run's course (core/settings/course.h).
#include <algorithm>

#include "core/checkpoint.h"
#include "core/resumed_folder.h"
#include "core/run_folder.h"
#include "core/settings/course.h"
#include "core/settings/run_kind.h"
#include "core/settings/stored_values.h"
#include "engine/defaults/defaults.h"

namespace gossamer {

const char* why_course_is_fixed(const Options& options, RunsIn place) {
  if (is_private_run(options)) return "a private run cannot change its course";
  if (has_secure_aggregation(options))
    return "a run with privacy.secure_aggregation cannot change its course";
  if (place == RunsIn::zmq)
    return "a fleet cannot change its course, only a simulation or a run under mpirun";
  if (place == RunsIn::mpi && !options.text("client.state_dir").empty())
    return "a run with client.state_dir cannot change its course, since it finds its states by its settings";
  return nullptr;
}

std::int64_t rounds_of_compressor(const Options& options) {
  const std::int64_t rounds = options.integer("run.rounds");
  const std::optional<ConfigFile> stored = stored_config(options);
  if (!stored || !is_replaced(options, *stored, CoursePart::compressor)) return rounds;
  const std::vector<Round> saved = checkpoint_rounds(RunFolder(resumed_folder(options)).checkpoint_dir());
  return saved.empty() ? rounds : std::max<std::int64_t>(rounds - saved.front(), 1);
}

void note_replaced_compressor(Options& options, RunsIn place) {
  const std::optional<ConfigFile> stored = stored_config(options);
  const bool may_have_residuals = stored && has_root_server(options) &&
                                  options.text("sync.late") != "finish" &&
                                  why_course_is_fixed(options, place) == nullptr;
  // An edited config.ini does not tell which compressor the run has had.
  const bool is_replaced =
      may_have_residuals && (stored->find(kReplacedCompressorKey) == "true" ||
                             (is_given_anew(options, *stored, CoursePart::compressor) &&
                              (stored->find("compression.up") != "none" || !stored->is_unedited())));
  options.unset(kReplacedCompressorKey);
  if (is_replaced) options.set(kReplacedCompressorKey, "true");
}

}  // namespace gossamer
