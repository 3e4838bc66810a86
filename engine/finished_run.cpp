#include "engine/finished_run.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <string>
#include <vector>

#include "core/checkpoint.h"
#include "core/error.h"
#include "core/resumed_folder.h"
#include "core/settings/course.h"
#include "core/settings/stored_values.h"
#include "engine/tensors/tensor_file.h"
#include "server/keeper/changed_keys.h"

namespace gossamer {
namespace {

bool asks_for_more(const Options& options, const RunSummary& summary) {
  constexpr std::array kKeysOfResults{"run.patience", "run.target_accuracy",  "run.target_metric",
                                      "run.metric",   "run.metric_direction", "run.tensorboard"};
  if (summary.stopped_by == "rounds" && options.integer("run.rounds") > summary.rounds) return true;
  return std::ranges::any_of(kKeysOfResults, [&](const char* key) {
    const OptionSpec* const spec = options.schema().find(key);
    return spec != nullptr && stored_value(options, key) != options.raw(key);
  });
}

void check_same_configuration(const Options& options, const RunFolder& folder) {
  std::optional<CheckpointReader> checkpoint;
  if (const std::optional<Round> round = latest_checkpoint(folder.checkpoint_dir()))
    checkpoint.emplace(checkpoint_path(folder.checkpoint_dir(), *round));
  const auto changed =
      keys_changed_since(options, stored_identity(folder, checkpoint ? &*checkpoint : nullptr));
  if (checkpoint ? has_identity_of(options, *checkpoint) : changed.empty()) return;
  const bool is_of_course =
      std::ranges::all_of(changed, [](const ChangedKey& one) { return course_part_of(one.key).has_value(); });
  throw ConfigError(refusal_to_resume(
      options, folder, changed,
      is_of_course ? "it has finished, so a change of its course needs more run.rounds" : ""));
}

}  // namespace

std::optional<RunSummary> summary_of_repeated_run(const Options& options, const RunFolder& folder) {
  using std::filesystem::exists;
  if (!options.flag("run.resume")) return std::nullopt;
  const std::filesystem::path described = RunFolder::described(folder.model());
  const std::vector<Round> saved = checkpoint_rounds(folder.checkpoint_dir());
  std::optional<RunSummary> summary = summary_of_finished_run(folder);
  if (summary && exists(described) && (saved.empty() || saved.front() <= summary->rounds) &&
      !asks_for_more(options, *summary)) {
    check_same_configuration(options, folder);
    return summary;
  }
  // A model without a summary may be a finished one too: continuing a run removes its summary.
  const std::filesystem::path model = exists(described) ? described : folder.model();
  if (saved.empty() && exists(model) && (summary || !exists(folder.summary())))
    throw ConfigError("run.resume = true: " + folder.path().string() +
                      " has a finished model, and no checkpoint to go on from; begin a run in another folder "
                      "with model.initial = " +
                      model.string() + ", or replace this one by run.overwrite in place of run.resume");
  return std::nullopt;
}

std::shared_ptr<const Parameters> read_final_model(const RunFolder& folder, const Parameters& initial) {
  const auto stored = read_tensor_file(RunFolder::described(folder.model()).string()).model;
  auto model = std::make_shared<Parameters>(initial);
  const std::vector<TensorSpec>& tensors = stored->layout->tensors();
  for (const TensorSpec& tensor : initial.layout->tensors()) {
    const auto found = std::ranges::find(tensors, tensor.name, &TensorSpec::name);
    if (found != tensors.end() && found->size == tensor.size && !model->values.empty())
      std::copy_n(stored->values.data() + found->offset, tensor.size, model->values.data() + tensor.offset);
  }
  return model;
}

}  // namespace gossamer
