// gossamer export: a built-in model as an ONNX file, from a user's raw examples to predictions.
#include <algorithm>
#include <cmath>
#include <cstdio>
#include <filesystem>
#include <stdexcept>
#include <utility>

#include "cli/commands.h"
#include "cli/export/directions_file.h"
#include "cli/export/export_report.h"
#include "cli/flags.h"
#include "cli/run/model_files.h"
#include "client/calibration.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/text/text.h"
#include "models/export/onnx_file.h"
#include "models/networks/network_model.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

using NamedRanges = std::map<std::string, ValueRange>;

void check_export_flags(const CommandLine& line) {
  check_given_once(line, {"out", "calibration", "pca"});
  if (const std::string& out = line.extra.at("out"); !in_lower_case(out).ends_with(".onnx"))
    throw ConfigError("--out = " + out + ": expected a name that ends with .onnx");
  if (line.extra.contains("calibration") && !line.extra.contains("int8"))
    throw ConfigError("--calibration = " + line.extra.at("calibration") + ": only used with --int8");
}

SavedModel open_built_in_model(const CommandLine& line, const std::string& file) {
  if (std::error_code ignored; std::filesystem::is_directory(file, ignored))
    throw FileError(file + ": a folder; expected a model's file, such as " +
                    (std::filesystem::path(file) / "model.safetensors").string());
  const std::string remedy = "export a module of your own with torch.onnx.export() (docs/export.md)";
  const std::optional<ModelDescription> description = inspect_model_file(file).description;
  const bool is_module = description ? description->is_torchscript : !line.options.text("model.file").empty();
  if (is_module) throw ConfigError(file + ": is not a built-in model; " + remedy);
  const bool is_named = std::ranges::any_of(
      line.options.schema().specs(), [&](const OptionSpec& spec) { return line.options.given(spec.key); });
  if (std::error_code ignored;
      !description && !is_named &&
      (RunFolder::described(file) == file || !std::filesystem::exists(RunFolder::described(file), ignored)))
    throw ConfigError(file + ": describes no built-in model; give the configuration of its run, or " +
                      remedy);
  SavedModel saved = open_saved_model(line, file);
  if (dynamic_cast<const NetworkModel*>(saved.model.get()) == nullptr)
    throw ConfigError(file + ": is not a built-in model; " + remedy);
  if (saved.lacks_personal_layers()) throw ConfigError(lack_of_personal_layers(saved));
  return saved;
}

void check_finite_values(const TrainedNetwork& trained, const std::string& file) {
  const auto is_invalid = [](const auto& tensor) {
    return !std::ranges::all_of(tensor.second, [](float value) { return std::isfinite(value); });
  };
  if (const auto found = std::ranges::find_if(trained.values, is_invalid); found != trained.values.end())
    throw FileError(file + ": " + found->first + " has values that are not finite");
}

TrainedNetwork trained_network_of(const SavedModel& saved) {
  TrainedNetwork trained{dynamic_cast<const NetworkModel&>(*saved.model).network(), {}};
  for (const TensorSpec& tensor : saved.model->layout()->tensors()) {
    const std::span<const float> values = saved.model->values().subspan(tensor.offset, tensor.size);
    if (tensor.role != TensorRole::companion)
      trained.values[tensor.name].assign(values.begin(), values.end());
  }
  return trained;
}

// Returns the test sets. If the user has named no data, they are empty unless `is_wanted` and some can be
// found.
TestSets optional_test_sets(const CommandLine& line, const SavedModel& saved, bool is_wanted = true) {
  if (line.extra.contains("input") || !line.options.text("data.path").empty() ||
      !line.options.text("data.test_path").empty())
    return test_sets_for(line, saved);
  const auto dataset = saved.description.keys.find("data.dataset");
  // Only a published data set has a known test set. A user's data is split by the run's configuration.
  const bool is_published = dataset != saved.description.keys.end() && dataset->second != "csv" &&
                            dataset->second != "npy" && dataset->second != "pictures" &&
                            dataset->second != "leaf";
  if (!(is_published && is_wanted) && !line.options.given("data.dataset")) return {};
  try {
    return test_sets_for(line, saved);
  } catch (const Error& error) {
    set_up_logging(line.verbosity, line.options.flag("run.timestamps"));
    log_info(std::string("the export is not tested: ") + error.what());
    return {};
  }
}

bool is_private_model(const SavedModel& saved) {
  return saved.description.privacy ||
         (saved.federation && privacy_plan(saved.federation->options).is_private());
}

NamedRanges calibration_ranges(const CommandLine& line, const SavedModel& saved, const TestSets& tests) {
  constexpr std::int64_t kEnough = 1000, kMostClients = 20;
  const auto file = line.extra.find("calibration");
  if (file == line.extra.end() && is_private_model(saved))
    throw ConfigError(
        "--int8: " + saved.file +
        " is of a private run, and epsilon would not cover ranges from its training examples; give "
        "--calibration FILE with public examples");
  // With --input, `tests` lacks the training data, so load the configuration's data for the calibration.
  CommandLine configured = line;
  configured.all_extra.erase("input");
  const bool reads_data = configured.extra.erase("input") > 0 && file == line.extra.end();
  const TestSets own = reads_data ? optional_test_sets(configured, saved) : TestSets{};
  const auto sets = file != line.extra.end()
                        ? std::vector{load_unlabelled_set(saved, file->second)}
                        : load_training_sets(saved, reads_data ? own : tests, kMostClients);
  if (sets.empty())
    throw ConfigError(
        "--int8: " + saved.file +
        " has no ranges; give its configuration with the training data or --calibration FILE, or "
        "train with quantization.method = calibrate");
  NamedRanges ranges;
  std::int64_t count = 0;
  for (const auto& set : sets) {
    const std::int64_t most = std::min(kEnough / std::ssize(sets), set->size());
    const NamedRanges found = measure_ranges(*saved.model, *set, most);
    if (found.empty())
      throw FileError((file != line.extra.end() ? file->second : saved.file) + ": " +
                      (most == 0 ? "no complete example to measure ranges on"
                                 : "the model's values on the examples are not finite"));
    for (const auto& [name, range] : found) ranges[name].widen(range);
    count += most;
  }
  log_info("ranges are measured on " + std::to_string(count) +
           (file != line.extra.end() ? " examples of " + file->second : " training examples"));
  return ranges;
}

IntegerNetwork to_integer_network(const CommandLine& line, const SavedModel& saved, const TestSets& tests,
                                  TrainedNetwork& trained) {
  NamedRanges ranges = saved.description.ranges;
  if (!needs_ranges(trained.network)) {
    if (line.extra.contains("calibration"))
      throw ConfigError("--calibration: only the weights of a model of text get 8 bits; leave it out");
  } else if (ranges.empty() || line.extra.contains("calibration")) {
    ranges = calibration_ranges(line, saved, tests);
  } else {
    log_info("ranges are those of the run");
  }
  try {
    return round_to_integers(trained, ranges);
  } catch (const std::invalid_argument& name) {
    throw FileError(saved.file + ": has no valid range for " + name.what() + "; give --calibration FILE");
  }
}

std::optional<Projection> chosen_projection(const CommandLine& line, const SavedModel& saved) {
  const auto folder = line.extra.find("pca");
  if (folder == line.extra.end()) {
    const std::string& path = line.options.text("data.path");
    if (std::error_code ignored;
        !path.empty() && std::filesystem::exists(path + '/' + kDirectionsFile, ignored))
      log_info("the export takes projected examples; with --pca " + path + " it projects them itself");
    return std::nullopt;
  }
  Projection projection = read_pca_projection(folder->second);
  const ExampleShape &source = projection.source.shape, &shape = saved.description.data.shape;
  const std::int64_t dimensions = std::ssize(projection.directions) / source.feature_count();
  if (shape.features != std::vector{dimensions} || shape.kind != FeatureKind::reals)
    throw ConfigError("--pca = " + folder->second + ": has " + std::to_string(dimensions) +
                      " directions, and " + saved.file + " was not trained on as many numbers");
  return projection;
}

// Returns the description with the original columns and classes, and the privacy releases of the export.
ModelDescription exported_description(const SavedModel& saved, const std::optional<Projection>& projection) {
  ModelDescription description = saved.description;
  ExampleShape& shape = description.data.shape;
  if (projection) {
    const ExampleShape& source = projection->source.shape;
    shape.names = source.names;
    if (std::ssize(source.class_names) >= shape.classes)
      shape.class_names.assign(source.class_names.begin(), source.class_names.begin() + shape.classes);
  }
  if (!is_private_model(saved)) return description;
  const auto release = [&](const char* name, const std::string& what) {
    log_warning("the export has " + what +
                " without noise, which epsilon does not cover: keep it as secret as the data");
    if (description.privacy) description.privacy->not_covered.emplace_back(name);
  };
  if (saved.federation && measures_own_scale(saved.federation->options))
    release("scale", "the normalization statistics of the training examples");
  if (saved.federation && !saved.federation->is_fill_given && !description.data.preparation.fill.empty())
    release("fill", "the fill values of the training examples");
  if (projection && projection->lacks_noise)
    release("directions", "the directions of --pca, or their scale,");
  return description;
}

DataDescription exported_data_description(const ModelDescription& description,
                                          const std::optional<Projection>& projection) {
  DataDescription data = description.data;
  if (projection) {
    data.offsets = projection->source.offsets;
    const TargetScale& first = projection->source.preparation.target;
    TargetScale& target = data.preparation.target;
    target = {static_cast<float>(first.in_units(target.mean)), first.deviation * target.deviation};
  }
  // Mark pictures as pixels here, since a server without data has not recorded that they are bytes.
  const auto dataset = description.keys.find("data.dataset");
  if (dataset != description.keys.end() && dataset->second == "pictures")
    data.shape.kind = FeatureKind::pixels;
  return data;
}

}  // namespace

int export_command(const CommandLine& line) {
  require_onnx();
  check_export_flags(line);
  const SavedModel saved = open_built_in_model(line, line.positional.at(0));
  const ExportForm form{line.extra.contains("floats"), !line.extra.contains("dense"),
                        chosen_projection(line, saved)};
  if (saved.description.lacks_fill)
    log_warning(
        saved.file +
        " has no fill values, so a row with a missing value gets no prediction; data.fill gives some");

  TrainedNetwork trained = trained_network_of(saved);
  check_finite_values(trained, saved.file);
  std::error_code ignored;
  ExportStatistics before = export_statistics(trained, std::filesystem::file_size(saved.file, ignored));
  fold_batch_norms(trained);
  check_finite_values(trained, saved.file);
  remove_dead_channels(trained);
  // Testing a deep network takes many times as long as its export, and only rounding to 8 bits changes it.
  constexpr std::int64_t kMostUnaskedMultiplications = 20'000'000;
  const TestSets tests =
      optional_test_sets(line, saved,
                         line.extra.contains("int8") ||
                             std::cmp_less_equal(trained.multiplications(), kMostUnaskedMultiplications));
  const IntegerNetwork integers =
      line.extra.contains("int8") ? to_integer_network(line, saved, tests, trained) : IntegerNetwork{};

  const OnnxGraph graph =
      onnx_model(exported_data_description(saved.description, form.projection), trained, integers, form);
  const auto name = saved.description.keys.find("model.name");
  const std::string bytes = onnx_bytes(graph, name != saved.description.keys.end() ? name->second : "model",
                                       onnx_metadata(to_json(exported_description(saved, form.projection))));
  if (!line.dry_run) write_atomically(line.extra.at("out"), bytes);
  if (line.verbosity < 0) return 0;

  ExportStatistics after = export_statistics(trained, bytes.size());
  if (!tests.sets.empty()) {
    add_test_metrics(*saved.model, tests, before);
    add_test_metrics(*model_as_exported(line.options, saved, trained, integers), tests, after);
  }
  std::fputs(export_report(before, after, graph).c_str(), stdout);
  return 0;
}

}  // namespace gossamer
