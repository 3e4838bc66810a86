#include "engine/tensors/tensor_server.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "core/checkpoint_schedule.h"
#include "core/error.h"
#include "core/files.h"
#include "core/resumed_folder.h"
#include "core/settings/not_covered.h"
#include "core/settings/run_kind.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/forecast.h"
#include "engine/rules/notices.h"
#include "engine/settings/configuration.h"
#include "engine/settings/foreign_loop.h"
#include "engine/tensors/tensor_file.h"
#include "privacy/privacy_plan.h"
#include "server/keeper/privacy_limits.h"

namespace gossamer {
namespace {

// Replaces the guarantee of the run that wrote model.initial with that of this run.
TensorFileMetadata with_privacy_guarantee(TensorFileMetadata form, const Options& options,
                                          SpentEpsilons spent) {
  constexpr const char* kEntry = "gossamer_privacy";
  form.metadata.erase(kEntry);
  const PrivacyPlan plan = privacy_plan(options);
  if (!plan.is_private()) return form;
  std::vector<std::string> limits = not_covered(options);
  if (plan.insecure_seed) limits.emplace_back("insecure_seed");
  nlohmann::json guarantee;
  guarantee["mechanism"] = options.text("privacy.mechanism");
  guarantee["placement"] = options.text("privacy.placement");
  guarantee["unit"] = plan.placement == Placement::example ? "example" : "client";
  guarantee["epsilon"] = spent.epsilon ? nlohmann::json(*spent.epsilon) : nlohmann::json();  // infinity: null
  if (spent.outsiders) guarantee["epsilon_outsiders"] = *spent.outsiders;
  guarantee["delta"] = plan.delta;
  guarantee["not_covered"] = limits;
  for (const char* promise : kLoopPromises) {
    if (is_not_covered(options, promise))
      guarantee["promises"].push_back(privacy_limits(options).at(promise));
  }
  form.metadata[kEntry] = guarantee.dump();
  return form;
}

// Reconciles model.frozen_checksum with the file's: a file of adapters keeps the checksum of its base model.
void reconcile_frozen_checksum(Options& options, TensorFileMetadata& form) {
  constexpr const char* kKey = "model.frozen_checksum";
  constexpr const char* kEntry = "gossamer_frozen";
  const auto stored = form.metadata.find(kEntry);
  if (stored == form.metadata.end()) {
    if (!options.text(kKey).empty()) form.metadata[kEntry] = options.text(kKey);
  } else if (options.text(kKey).empty()) {
    options.set(kKey, stored->second);
  } else if (options.text(kKey) != stored->second) {
    throw ConfigError("model.initial = " + options.text("model.initial") +
                      ": was trained with other frozen tensors than this model has; load the same weights");
  }
}

std::shared_ptr<const Parameters> with_extra_tensors(const Parameters& model,
                                                     const std::vector<TensorSpec>& extras) {
  const ParameterLayout& before = *model.layout;
  std::vector<TensorSpec> tensors = before.tensors();
  tensors.insert(std::ranges::upper_bound(tensors, TensorRole::parameter, {}, &TensorSpec::role),
                 extras.begin(), extras.end());
  auto layout = std::make_shared<const ParameterLayout>(
      std::move(tensors), FloatBuffer(before.frozen().begin(), before.frozen().end()));
  check_model_size(layout->size());
  FloatBuffer values(layout->size(), 0.0F);
  const std::span<const float> given = model.values;
  std::ranges::copy(given.first(before.parameter_count()), values.begin());
  std::ranges::copy(given.subspan(before.parameter_count()), values.data() + layout->parameter_count());
  return std::make_shared<const Parameters>(Parameters{std::move(layout), std::move(values)});
}

std::vector<std::pair<TensorRole, std::size_t>> roles_and_sizes(const ParameterLayout& layout) {
  std::vector<std::pair<TensorRole, std::size_t>> all;
  for (const TensorSpec& tensor : layout.tensors()) all.emplace_back(tensor.role, tensor.size);
  std::ranges::sort(all);  // a saved file has the order of its model.initial
  return all;
}

}  // namespace

void set_up_tensor_server(RunSetup& setup, RunsIn place) {
  Options& options = setup.options;
  setup.place = place;
  const Options given = options;
  const auto settle = [&](Options& any) { resolve_for_loop(any, place, static_cast<bool>(setup.evaluate)); };
  settle(options);
  if (options.real("run.target_accuracy") > 0 && never_evaluates(options))
    throw ConfigError("run.target_accuracy = " + options.raw("run.target_accuracy") +
                      ": it is not computed with server.evaluate = never; use server.evaluate = clients");

  TensorFileMetadata form;
  if (!setup.initial) {
    if (options.text("model.initial").empty())
      throw ConfigError("server.tensors_only = true: model.initial is missing, a safetensors file");
    TensorFile file = read_tensor_file(options.text("model.initial"));
    setup.initial = std::move(file.model);
    form = std::move(file.form);
  }
  if (!setup.extras.empty()) setup.initial = with_extra_tensors(*setup.initial, setup.extras);
  reconcile_frozen_checksum(options, form);
  announce_privacy(options);
  announce_forecast({given, options, *setup.initial->layout, settle});
  if (place == RunsIn::simulation && privacy_plan(options).is_private() &&
      CheckpointSchedule(options).enabled())
    set_not_covered(options, "states");
  setup.advisory_keys = advisory_keys(options);
  setup.save_model = [options, form = std::move(form)](
                         const Parameters& model, const std::filesystem::path& path, SpentEpsilons spent) {
    write_tensor_file(RunFolder::described(path), model, with_privacy_guarantee(form, options, spent));
  };
}

void record_or_check_layout(const Options& options, const RunFolder& folder, const ParameterLayout& layout) {
  namespace fs = std::filesystem;
  const fs::path note = folder.path() / "tensors.checksum", model = RunFolder::described(folder.model());
  const std::string checksum = std::to_string(layout.fingerprint()) + '\n';
  if (fs::exists(note) && read_text(note) == checksum) return;
  if (continues_stored_run(options)) {
    // A folder of an older version has no checksum and may name tensors differently, so compare roles and
    // sizes.
    const bool differs =
        fs::exists(note) ||
        (fs::exists(model) &&
         roles_and_sizes(*read_tensor_file(model.string()).model->layout) != roles_and_sizes(layout));
    if (differs)
      throw ConfigError("run.resume = true: " + folder.path().string() +
                        " was trained with other names, shapes, types or roles of tensors; resume it with "
                        "the same model and roles, or begin a new run");
  }
  write_atomically(note, checksum);
}

}  // namespace gossamer
