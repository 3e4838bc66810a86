#include "cli/run/model_files.h"

#include <algorithm>
#include <cmath>

#include "client/trainers/personal_layers.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/settings/added_methods.h"
#include "core/settings/not_covered.h"
#include "core/settings/pruning_plan.h"
#include "core/text/text.h"
#include "datasets/data_options.h"
#include "datasets/preparation/shared_scale.h"
#include "models/files/described_model.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

// Beyond these limits, the models of simulated clients are written only with model.send = all.
constexpr std::int64_t kMostClientModels = 100;
constexpr double kMostClientModelBytes = 1e9;

void leave_out_scale(ModelDescription& description) {
  description.lacks_scale = true;
  description.data.preparation.scales.clear();
  description.data.preparation.target = {};
}

bool trains_personal_layers_without_noise(const Options& options) {
  const PrivacyPlan plan = privacy_plan(options);
  return !options.text("model.personal").empty() && plan.is_private() && plan.placement != Placement::example;
}

void save_module(Model& model, const Parameters& version, const std::filesystem::path& path) {
  model.show(version.values);
  model.save(path.string());
  model.view_into(model.values());
}

bool has_preprocessing_per_client(const Federation& federation) {
  if (!federation.options.flag("data.own") || privacy_plan(federation.options).is_private()) return false;
  ModelDescription first = describe_model(federation, 0);
  first.site.reset();
  return to_json(first) != to_json(describe_model(federation));
}

}  // namespace

bool measures_own_scale(const Options& options) {
  return !scales_together(options) &&
         (options.raw("data.standardize") != "false" || options.flag("data.standardize_target"));
}

ModelDescription describe_model(const Federation& federation, std::optional<ClientId> client) {
  const Options& options = federation.options;
  ModelDescription description;
  description.is_torchscript = !options.text("model.file").empty();
  description.is_pruned = pruning_plan(options).prunes();
  for (const OptionSpec& spec : options.schema().specs()) {
    if (!is_key_of_model_file(spec) || (spec.key == "data.offsets" && !options.changed(spec.key))) continue;
    const std::string& chooser = spec.choosers.empty() ? spec.key : spec.choosers.front();
    if (description.is_torchscript && chooser == "model.name") continue;
    if (spec.choosers.empty() || options.raw(chooser) == spec.method)
      description.keys[spec.key] = options.raw(spec.key);
  }
  if (is_added(options, "model.name")) description.keys["run.seed"] = options.raw("run.seed");
  if (is_added(options, "model.name") || is_added(options, "data.dataset"))
    description.keys.insert(options.app().begin(), options.app().end());
  description.data = describe_data(options, *federation.data, client);
  Preparation& preparation = description.data.preparation;
  if (!federation.has_data && federation.initial_kind == FeatureKind::pixels)
    description.data.shape.kind = FeatureKind::pixels;
  if (!federation.has_data && federation.is_fill_given && description.data.missing == MissingRule::mean)
    preparation.fill = fill_of(options, "data.fill", *federation.data->test());
  const bool is_unsettled = scales_together(options) && preparation.scales.empty();
  if (is_unsettled || (!federation.has_data && measures_own_scale(options))) leave_out_scale(description);
  description.lacks_fill = description.data.missing == MissingRule::mean && preparation.fill.empty();
  if (client) {
    const std::string name = federation.data->name_of(*client);
    description.site = name.empty() ? std::to_string(*client) : name;
  }
  return description;
}

ModelDescription for_release(const Federation& federation, ModelDescription description,
                             SpentEpsilons spent) {
  const Options& options = federation.options;
  const PrivacyPlan plan = privacy_plan(options);
  description.privacy = federation.inherited;
  if (!plan.is_private()) return description;
  if (measures_own_scale(options)) leave_out_scale(description);
  if (description.data.missing == MissingRule::mean && !federation.is_fill_given &&
      !scales_together(options)) {
    description.lacks_fill = true;
    description.data.preparation.fill.clear();
  }
  PrivacyGuarantee& guarantee = description.privacy.emplace();
  guarantee.mechanism = options.text("privacy.mechanism");
  guarantee.placement = options.text("privacy.placement");
  guarantee.unit = plan.placement == Placement::example ? "example" : "client";
  if (spent.epsilon && std::isfinite(*spent.epsilon)) guarantee.epsilon = spent.epsilon;
  if (spent.outsiders && std::isfinite(*spent.outsiders)) guarantee.epsilon_outsiders = spent.outsiders;
  guarantee.delta = plan.delta;
  guarantee.not_covered = not_covered(options);
  if (plan.insecure_seed) guarantee.not_covered.emplace_back("insecure_seed");
  if (description.has_personal_layers && trains_personal_layers_without_noise(options))
    guarantee.not_covered.emplace_back("personal_layers");
  return description;
}

void announce_lacks(const ModelDescription& description, const std::filesystem::path& file) {
  if (!description.lacks_scale && !description.lacks_fill) return;
  const std::string lacks = file.string() + " has no " + (description.lacks_scale ? "scale" : "fill values");
  if (description.privacy) {
    log_warning(lacks + ", since a private run's file takes no statistics without noise: " +
                (description.lacks_scale ? "it predicts" : "it fills missing values") +
                " only with a site's configuration and training file; " +
                (description.lacks_scale ? "data.mean and data.deviation" : "data.fill") +
                " with public values would be in it");
  } else {
    log_info(lacks + ", since each site measures its own; the sites' model files are complete");
  }
}

void save_run_model(Federation& federation, const Parameters& version, const std::filesystem::path& path,
                    SpentEpsilons spent) {
  ModelDescription description = for_release(federation, describe_model(federation), spent);
  describe_weights(*version.layout, version.values, description);
  save_module(*federation.model, version, path);
  if (description.is_torchscript) describe_module_file(path, description);
  write_described_weights(RunFolder::described(path), *version.layout, version.values, description);
}

void save_client_model(const Federation& federation, Model& model, const FinalModel& final_model,
                       ClientId client, const std::optional<FloatBuffer>& personal,
                       const std::filesystem::path& path) {
  Parameters version{model.layout(), {final_model.values.values.begin(), final_model.values.values.end()}};
  ModelDescription description = describe_model(federation, client);
  description.has_personal_layers = personal && put_personal_part(*version.layout, *personal, version.values);
  description =
      for_release(federation, std::move(description), {final_model.epsilon, final_model.epsilon_outsiders});
  describe_weights(*version.layout, version.values, description);
  if (description.is_torchscript) {
    const auto module = std::filesystem::path(path).replace_extension(".pt");
    save_module(model, version, module);
    describe_module_file(module, description);
  }
  write_described_weights(path, *version.layout, version.values, description);
}

bool writes_client_models(const Federation& federation, const ParameterLayout& layout, bool tells_why_not) {
  const Options& options = federation.options;
  const std::string& whom = options.text("model.send");
  if (whom == "none" || (options.text("model.personal").empty() && !has_preprocessing_per_client(federation)))
    return false;
  const std::int64_t clients = options.integer("data.clients");
  const double bytes = static_cast<double>(clients) * static_cast<double>(layout.size() * sizeof(float));
  std::string reason;
  if (trains_personal_layers_without_noise(options) && options.text("client.state_dir").empty()) {
    reason = "their personal layers have no noise, and stay out of a private run's folder";
  } else if (whom != "all" && (clients > kMostClientModels || bytes > kMostClientModelBytes)) {
    reason = "there are " + std::to_string(clients) + " with " + readable_bytes(bytes) +
             "; model.send = all writes them";
  }
  if (tells_why_not && !reason.empty()) log_info("the clients' own models are not written: " + reason);
  return reason.empty();
}

void save_client_models(const Federation& federation, Model& model, const RunResult& result,
                        std::span<const ClientId> clients, const PersonalLayersOfClient& personal_of) {
  if (clients.empty() || !result.has_client_states) return;
  const std::string& state_dir = federation.options.text("client.state_dir");
  const RunFolder folder(state_dir.empty() ? result.folder : std::filesystem::path(state_dir));
  make_folder(folder.path());
  for (const ClientId client : clients) {
    if (result.is_repeated && RunFolder(result.folder).is_up_to_date(folder.client_model(client))) continue;
    save_client_model(federation, model, result.model, client, personal_of(client),
                      folder.client_model(client));
  }
  if (clients.front() == 0)
    log_info("each client's own model: " + folder.client_model(0).string() + " and the following");
}

}  // namespace gossamer
