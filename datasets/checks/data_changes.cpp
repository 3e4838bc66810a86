#include "datasets/checks/data_changes.h"

#include <algorithm>
#include <array>
#include <format>
#include <span>
#include <string>
#include <vector>

#include "core/checksum.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/resumed_folder.h"
#include "core/run_folder.h"
#include "core/settings/run_kind.h"
#include "core/settings/stored_values.h"
#include "datasets/data_options.h"
#include "datasets/on_demand/passes.h"
#include "datasets/splits/content_split.h"

namespace gossamer {
namespace {

constexpr const char* kChecksumKey = "data.checksum";

template <class T>
void add_values_to_checksum(std::uint64_t& sum, const std::vector<T>& values) {
  const std::array<std::uint64_t, 2> both{sum, checksum_of(std::as_bytes(std::span(values)))};
  sum = checksum_of(std::as_bytes(std::span(both)));
}

template <class Feature>
void add_examples_to_checksum(std::uint64_t& sum, const ExampleSet& examples) {
  constexpr std::int64_t kMostValues = 1 << 24;  // hashing these takes some hundredths of a second
  const std::int64_t width = examples.shape().feature_count();
  std::vector<Feature> features(static_cast<std::size_t>(width));
  std::vector<std::int64_t> labels(static_cast<std::size_t>(examples.shape().labels));
  add_values_to_checksum(sum, std::vector<std::int64_t>{examples.size(), width});
  std::int64_t step = 1 + examples.size() * width / kMostValues;
  if (examples.is_on_demand())
    step = std::max(step, examples.size() / examples.origin(0).files->max_checksum_examples());
  PassProgress progress(examples.size());
  for (std::int64_t i = 0; i < examples.size(); i += step) {
    examples.gather(std::span<const std::int64_t>(&i, 1), features.data(), labels.data());
    add_values_to_checksum(sum, features);
    add_values_to_checksum(sum, labels);
    progress.report_done(i + 1);
  }
}

std::string checksum_text(std::uint64_t checksum) { return std::format("{:016x}", checksum); }

std::string data_path_text(const Options& options) {
  return "data.path = " + data_path(options, options.text("data.dataset")).string();
}

// Throws or warns because the examples have changed. `run` and `way_out` are parts of the message.
void report_changed_data(const Options& options, bool held_out, const std::string& run,
                         const std::string& way_out) {
  const std::string changed = data_path_text(options) + ": the examples have changed since " + run;
  const bool keep_sides = splits_by_site(options) || splits_by_content(options);
  if (!held_out || (keep_sides && options.text(kChecksumKey) == "new")) {
    log_warning(changed + "; it goes on with the new ones");
    return;
  }
  throw ConfigError(changed + ", so it might be tested on examples that it was trained on; bring the " +
                    "earlier ones back, or " + way_out +
                    (keep_sides ? "; if rows were only added or removed, the others keep their side and "
                                  "data.checksum = new goes on"
                                : " (with data.split = site its files may grow)"));
}

}  // namespace

std::uint64_t checksum_of_examples(const LabelledExamples& train, const ExampleSet* test) {
  std::uint64_t sum = 0;
  add_values_to_checksum(sum, train.labels);
  add_values_to_checksum(sum, train.owners);
  for (const ExampleSet* examples : {train.set.get(), test}) {
    if (examples == nullptr) continue;
    if (examples->shape().kind == FeatureKind::tokens) {
      add_examples_to_checksum<std::int64_t>(sum, *examples);
    } else {
      add_examples_to_checksum<float>(sum, *examples);
    }
  }
  return sum;
}

void settle_checksum(Options& options, const FederatedData& data) {
  const DataSource source = data.source();
  const bool resumes = options.schema().find("run.resume") != nullptr && options.flag("run.resume");
  // In a private run the checksum would reveal whether a given example is in the data.
  const std::string now = source.checksum && !is_private_run(options) ? checksum_text(*source.checksum) : "";
  if (resumes && !now.empty()) {
    const RunFolder folder(resumed_folder(options));
    if (const std::string before = stored_value(options, kChecksumKey).value_or("");
        !before.empty() && before != now)
      report_changed_data(options, source.held_out, "the run in " + folder.path().string() + " began",
                          "begin a new run");
  }
  if (resumes && is_private_run(options) && source.held_out && !splits_by_content(options))
    log_info(data_path_text(options) +
             ": a private run keeps no checksum; with data.split = position the examples must be the same");
  options.set(kChecksumKey, now);
}

void check_site_data(const Options& options, const FederatedData& data, ClientId client, Round round) {
  if (options.schema().find("client.state_dir") == nullptr || options.text("client.state_dir").empty())
    return;
  const DataSource source = data.source();
  if (!source.checksum) return;
  const std::filesystem::path folder = options.text("client.state_dir");
  const std::filesystem::path file = folder / ("data-" + std::to_string(client) + ".checksum");
  const std::string run = checksum_text(options.digest()) + ' ';
  const std::string now = run + checksum_text(*source.checksum) + '\n';
  std::error_code ignored;
  const std::string before = std::filesystem::exists(file, ignored) ? read_text(file) : "";
  if (before == now) return;
  if (round > 1 && before.starts_with(run)) {
    Options asked = options;
    if (!options.given("client.state_dir")) asked.set(kChecksumKey, "new");  // rows may have been added
    report_changed_data(asked, source.held_out, "this client joined the run",
                        "for a new run delete " + file.string());
  }
  make_folder(folder);
  write_atomically(file, now);
}

void warn_of_changed_data(const Options& given, const FederatedData& data) {
  const DataSource source = data.source();
  const std::string& before = given.text(kChecksumKey);
  if (!source.held_out || !source.checksum || before.empty() || before == checksum_text(*source.checksum))
    return;
  log_warning(data_path_text(given) +
              ": these are not the examples of the run (data.checksum); if they include its training "
              "examples, some of those may be held out now");
}

}  // namespace gossamer
