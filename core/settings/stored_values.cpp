#include "core/settings/stored_values.h"

#include <algorithm>
#include <array>

#include "core/checkpoint.h"
#include "core/metrics/metrics.h"
#include "core/resumed_folder.h"
#include "core/run_folder.h"
#include "core/settings/course.h"
#include "core/settings/key_scope.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"

namespace gossamer {
namespace {

// What older files lack. They name no origins, so these are the settings that an older version may have
// chosen otherwise. If a file lacks the setting too, its run had the value `absent`, or else the schema's
// default.
struct OlderSetting {
  std::string_view key;
  const char* absent = nullptr;
  bool (*matters)(const Options&) = [](const Options&) { return true; };
  bool needs_preset = false;  // its method may be chosen by the algorithm, which has not yet had its turn
};

bool has_versioned_reader(const Options& options) {
  const std::string& name = options.text("data.dataset");
  return name == "npy" || name == "tokens" || name == "pictures";
}

bool scales_pictures(const Options& options) { return options.integer("data.pictures.size") > 0; }

bool may_count_steps(const Options& options) {
  const std::string& name = options.text("algorithm.name");
  return !has_parameter_server(options) || name == "sync_sgd" || name == "diloco";
}

bool may_be_stale(const Options& options) {
  return !in_lockstep(options) || options.text("algorithm.name") != "fedavg";
}

bool mixes_models(const Options& options) { return options.text("sync.correction") == "mixing"; }

bool has_target(const Options& options) { return options.changed("privacy.target_epsilon"); }

bool is_fedsgd(const Options& options) { return options.text("algorithm.name") == "fedsgd"; }

bool has_fitted_rate(const Options& options) {
  return is_fedsgd(options) || options.text("algorithm.name") == "dc_asgd" ||
         !options.text("distillation.teacher").empty();
}

bool has_buffer(const Options& options) {
  return options.text("sync.mode") == "buffered" || options.text("algorithm.name") == "fedbuff";
}

bool may_drop_late_clients(const Options& options) {
  return options.text("sync.mode") == "bsp" &&
         (options.integer("sync.backup_workers") > 0 || options.real("cohort.deadline_s") > 0);
}

constexpr auto kOlderSettings = std::to_array<OlderSetting>({
    {"algorithm.feddyn.alpha"},
    {"algorithm.fednova.effective_steps"},
    {"algorithm.sync_sgd.batches", "equal"},
    {"client.local_steps", nullptr, may_count_steps},
    {"client.lr", nullptr, has_fitted_rate},
    {"client.lr_schedule", nullptr, is_private_run},
    {"client.momentum", nullptr, is_fedsgd},
    {"client.optimizer", nullptr, is_fedsgd},
    {"client.optimizer_state"},
    {"cohort.fraction"},
    {"cohort.size"},
    {"compression.adacomp.density"},
    {"compression.all_reduce"},
    {"compression.auto.eden"},
    {"compression.dgc.density"},
    {"compression.dgc.values"},
    {"compression.dgc.warmup_rounds"},
    {"compression.error_feedback"},
    {"compression.esgd.density"},
    {"compression.min_size"},
    {"compression.momentum_correction"},
    {"compression.one_bit.block"},
    {"compression.one_bit.scales"},
    {"compression.random_k.density"},
    {"compression.random_mask.density"},
    {"compression.top_k.density"},
    {"compression.wangni.density"},
    {"data.offsets"},
    {"data.pictures.scaler", "stb", scales_pictures},
    {"data.reader_version", "1", has_versioned_reader},
    {"data.standardize"},
    {"data.standardize_target"},
    {"privacy.delta"},
    {"privacy.lot_size"},
    {"privacy.noise_multiplier", nullptr, has_target},
    {"privacy.sampling_rate"},
    {"run.rounds", nullptr, has_buffer},
    {"server.lr"},
    {"server.outliers", "refuse"},
    {"server.weighting"},
    {"sync.buffer", nullptr, has_buffer, true},
    {"sync.local_steps", nullptr, may_drop_late_clients},
    {"sync.staleness_weight", nullptr, mixes_models},
    {"sync.total_examples", nullptr, may_be_stale},
    {"topology.gossip.consensus_step"},
    {"topology.gossip.trains_from"},
    {"topology.graph"},
});

const OlderSetting* find_older_setting(std::string_view key) {
  const auto* const found = std::ranges::find(kOlderSettings, key, &OlderSetting::key);
  return found == kOlderSettings.end() ? nullptr : found;
}

std::string value_in(const ConfigFile& file, const OptionSpec& spec) {
  const OlderSetting* const older = find_older_setting(spec.key);
  return file.find(spec.key).value_or(older != nullptr && older->absent != nullptr ? older->absent
                                                                                   : spec.default_value);
}

bool may_be_older(const Options& options, const OptionSpec& spec) {
  const OlderSetting* const older = find_older_setting(spec.key);
  return older != nullptr && (older->needs_preset || options.applies(spec)) && older->matters(options);
}

// Returns the inputs that identify a run. A run may gain or lose clients, and change its course.
std::map<std::string, std::string> identifying(const std::vector<Options::Input>& inputs,
                                               const OptionSchema& schema) {
  std::map<std::string, std::string> values;
  for (const Options::Input& input : inputs) {
    const OptionSpec* const spec = schema.find(input.key);
    const std::string guessed = "client" + input.key.substr(input.key.rfind('.'));
    if (course_part_of(Options::is_guess_key(input.key) ? guessed : input.key)) continue;
    if (spec == nullptr || (is_in_digest(*spec) && input.key != "data.clients"))
      values[input.key] = input.value;
  }
  return values;
}

// Returns whether an unchanged guess has led to another value than before, as it may beside a changed course.
bool has_strayed(const Options& options, const ConfigFile& stored, const std::string& key) {
  const Options::Input* const input = options.find_input(key);
  return options.source(key).origin == Origin::guessed && stored.find(key) != options.raw(key) &&
         !is_given_anew(options, stored, key) &&
         (input == nullptr || std::ranges::contains(stored.inputs, *input));
}

}  // namespace

std::optional<ConfigFile> stored_config(const Options& options) {
  if (!continues_stored_run(options)) return std::nullopt;
  return read_config(RunFolder(resumed_folder(options)).config());
}

std::optional<std::string> stored_value(const Options& options, std::string_view key) {
  const std::optional<ConfigFile> stored = stored_config(options);
  return stored ? std::optional(value_in(*stored, *options.schema().find(key))) : std::nullopt;
}

std::optional<std::string> stored_setting(const Options& options, std::string_view key) {
  if (!continues_stored_run(options)) return std::nullopt;
  const RunFolder folder(resumed_folder(options));
  if (!summary_of_finished_run(folder) && !latest_checkpoint(folder.checkpoint_dir())) return std::nullopt;
  return stored_value(options, key);
}

void keep_stored_values(Options& options, StoredPart part) {
  const std::optional<ConfigFile> stored = stored_config(options);
  if (!stored) return;
  // Another command derives its own values, so that the refusal names what differs.
  const bool is_same_command =
      part == StoredPart::rest && stored->has_checksums() &&
      identifying(stored->inputs, options.schema()) == identifying(options.inputs(), options.schema());
  for (const OptionSpec& spec : options.schema().specs()) {
    const std::string& key = spec.key;
    if (key.starts_with("data.") != (part == StoredPart::data)) continue;
    if (const auto course = course_part_of(key); course && is_replaced(options, *stored, *course)) {
      // An older file has gossip's fitted values among its inputs.
      const Options::Input* const input = options.find_input(key);
      if (input == nullptr ? options.is_stored(key)
                           : input->origin == Origin::stored && key.starts_with("topology."))
        options.unset(key);
      continue;
    }
    const bool is_astray = is_same_command && has_strayed(options, *stored, key);
    if (options.given(key) && !is_astray) continue;
    const IniEntry entry{key, value_in(*stored, spec)};
    const auto source = stored->sources.find(key);
    const bool has_source = source != stored->sources.end();
    // A value with a checksum and no reason is a fact of the program or model, which must be found again.
    // A pipeline's leader takes its stored cuts later, after the processes have compared their settings.
    const bool is_choice = is_in_digest(spec) && stored->find(key) &&
                           (has_source || !stored->has_checksum_of(entry)) && key != "pipeline.cuts";
    if (may_be_older(options, spec) || (is_same_command && is_choice) || (is_astray && key == "run.rounds"))
      options.set_stored(
          key, entry.value,
          has_source ? source->second : Source{Origin::stored, "as in the run that is resumed"});
  }
  for (const OptionSpec& spec : options.schema().specs()) {
    if (course_part_of(spec.key) && options.is_stored(spec.key) && !options.applies(spec))
      options.unset(spec.key);  // its schedule was replaced
  }
}

void fill_in_newer_settings(Options& options, const ConfigFile& older) {
  for (const OptionSpec& spec : options.schema().specs()) {
    if (options.given(spec.key) || !may_be_older(options, spec)) continue;
    // Any other setting was deleted by hand, to be chosen anew.
    if (spec.is_new || find_older_setting(spec.key)->absent != nullptr)
      options.set_stored(spec.key, value_in(older, spec),
                         {Origin::stored, "as in the version that wrote the file"});
  }
}

std::string measured_fill_in(const ConfigFile& stored) {
  return stored.find("data.measured_fill")
      .value_or(stored.find("privacy.placement") == "example" ? "" : stored.find("data.fill").value_or(""));
}

}  // namespace gossamer
