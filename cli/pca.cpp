// gossamer pca: a data set of the examples along their principal directions, found with or without noise.
#include <algorithm>
#include <bit>
#include <cstdio>
#include <filesystem>

#include "cli/commands.h"
#include "cli/export/directions_file.h"
#include "cli/flags.h"
#include "client/principal_components.h"
#include "core/error.h"
#include "core/files.h"
#include "core/settings/not_covered.h"
#include "core/text/text.h"
#include "datasets/arrays/npy.h"
#include "datasets/checks/data_limits.h"
#include "datasets/data_options.h"
#include "datasets/preparation/shared_scale.h"
#include "engine/defaults/data.h"

namespace gossamer {
namespace {

void write_examples(const std::filesystem::path& folder, const std::string& part,
                    const at::Tensor& directions, const ExampleSet& examples) {
  write_atomically(folder / ("x_" + part + ".npy"),
                   npy_text(along(directions, examples), {examples.size(), directions.size(0)}));
  const std::vector<std::int32_t> labels = labels_of(examples);
  std::vector<float> numbers(labels.size());  // labels hold their bits
  std::ranges::transform(labels, numbers.begin(),
                         [](std::int32_t bits) { return std::bit_cast<float>(bits); });
  write_atomically(folder / ("y_" + part + ".npy"),
                   examples.shape().has_numbers() ? npy_text(numbers, {examples.size()}) : npy_text(labels));
}

}  // namespace

int pca_command(const CommandLine& line) {
  Options options = line.options;
  options.set_default("data.clients", "1", "gossamer pca needs all examples");
  if (options.integer("data.clients") != 1)
    throw ConfigError("data.clients = " + options.raw("data.clients") +
                      ": gossamer pca needs all examples in one place; expected 1");
  check_settled(options);
  const auto noise = number_of_flag(line, "noise", 0.0, 1e6, "a number of at least 0");
  const std::string& dataset = options.text("data.dataset");
  if (noise > 0 && dataset != "digits" && dataset != "shakespeare" && options.text("data.split") != "position")
    options.set("data.split", "content");
  const auto data = make_dataset(options);
  const ExampleShape& shape = data->shape();
  if (noise > 0) require_public_names(options, shape);
  if (shape.kind == FeatureKind::tokens || shape.labels != 1)
    throw ConfigError("data.dataset = " + options.text("data.dataset") +
                      ": gossamer pca takes examples of numbers with one label each");
  const auto dimensions =
      number_of_flag<std::int64_t>(line, "dimensions", 1, 1000000, "a whole number above 0");
  if (dimensions > shape.feature_count())
    throw ConfigError("--dimensions = " + std::to_string(dimensions) + ": expected at most " +
                      std::to_string(shape.feature_count()) + ", the features of an example");
  const std::int64_t seed = options.integer("privacy.insecure_seed");
  const auto source =
      seed >= 0 ? make_insecure_noise_source(static_cast<std::uint64_t>(seed)) : make_secure_noise_source();

  const std::filesystem::path folder = line.extra.at("out");
  std::error_code fault;
  std::filesystem::create_directories(folder, fault);
  if (fault) throw RunError(folder.string() + ": cannot be made: " + fault.message());
  const auto examples = data->client(0);
  const at::Tensor directions =
      principal_directions(noisy_second_moments(*examples, noise, *source), dimensions);
  write_examples(folder, "train", directions, *examples);
  write_examples(folder, "test", directions, *data->test());
  const at::Tensor floats = directions.to(at::kFloat).contiguous();
  const DataDescription described = describe_data(options, *data);
  const bool has_measured =
      options.raw("data.standardize") != "false" || options.flag("data.standardize_target") ||
      (described.missing == MissingRule::mean && line.options.text("data.fill").empty());
  write_directions(folder, {described,
                            {floats.data_ptr<float>(), floats.data_ptr<float>() + floats.numel()},
                            noise == 0 || seed >= 0 || has_measured});
  std::string ini =
      "[data]\ndataset = npy\npath = " + std::filesystem::absolute(folder).string() + "\nclients = 1\n";
  if (shape.has_numbers()) ini += "target = number\n";
  if (noise > 0) {
    if (!shape.has_numbers()) ini += "classes = " + std::to_string(shape.classes) + "\n";
    ini += "[privacy]\nsetup_noise = " + shortest(noise) + "\n";
    if (!not_covered(options).empty()) ini += "not_covered = " + options.text("privacy.not_covered") + "\n";
  }
  write_atomically(folder / "data.ini", ini);
  if (line.verbosity >= 0)
    std::printf("%lld training and %lld test examples of %lld numbers%s\nconfiguration: %s\n",
                static_cast<long long>(examples->size()), static_cast<long long>(data->test()->size()),
                static_cast<long long>(dimensions), noise > 0 ? "" : ", without privacy",
                (folder / "data.ini").c_str());
  return 0;
}

}  // namespace gossamer
