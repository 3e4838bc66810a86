// gossamer exits: chooses the threshold of an early exit on half of the test examples, and reports on the
// others.
#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <format>
#include <limits>
#include <numeric>

#include "cli/commands.h"
#include "cli/prediction/test_sets.h"
#include "cli/stages/cut_prediction.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/text/text.h"
#include "simulation/device_model.h"

namespace gossamer {
namespace {

// One example's result and times, both through the early exit and through the edge server.
struct TimedTrial {
  ExitTrial trial;
  Seconds lower = 0, exit = 0, edge = 0;
  double bytes = 0;  // to the edge and back
};

double number_flag(const CommandLine& line, const std::string& name, double fallback) {
  const auto found = line.extra.find(name);
  if (found == line.extra.end()) return fallback;
  char* end = nullptr;
  const double value = std::strtod(found->second.c_str(), &end);
  if (found->second.empty() || *end != '\0' || !std::isfinite(value) || value < 0)
    throw ConfigError("--" + name + " = " + found->second + ": expected a number of at least 0");
  return value;
}

// Runs the examples one at a time, as a device gets them. `link` is null if the edge server is real.
void run_exit_trials(DevicePredictor& device, const ExampleSet& examples, const DeviceModel* link,
                     std::vector<TimedTrial>& trials) {
  using Clock = std::chrono::steady_clock;
  const auto features = static_cast<std::size_t>(examples.shape().feature_count());
  std::vector<std::int64_t> tokens(examples.shape().kind == FeatureKind::tokens ? features : 0);
  std::vector<float> floats(features - tokens.size());
  for (std::int64_t i = 0; i < examples.size(); ++i) {
    std::int64_t label = 0;
    if (tokens.empty()) {
      examples.gather({&i, 1}, floats.data(), &label);
    } else {
      examples.gather({&i, 1}, tokens.data(), &label);
    }
    const auto is_right = [&](std::span<const float> logits) {
      return std::ranges::max_element(logits) - logits.begin() == label;
    };
    Clock::time_point last = Clock::now();
    const auto lap = [&] {
      const Clock::time_point before = std::exchange(last, Clock::now());
      return std::chrono::duration<double>(last - before).count();
    };
    TimedTrial& one = trials.emplace_back();
    const StageInput cut{1, device.cut_activations({1, floats, tokens})};
    one.lower = lap();
    const std::span<const float> early = device.exit_logits(cut);
    one.trial.entropy = entropy_of(early);
    one.trial.exit_is_right = is_right(early);
    one.exit = lap();
    const DevicePredictor::ExitAndByteCounts before = device.counts();
    one.trial.model_is_right = is_right(device.model_logits(cut));
    one.edge = lap();
    const std::size_t up = device.counts().bytes_up - before.bytes_up;
    const std::size_t down = device.counts().bytes_down - before.bytes_down;
    one.bytes = static_cast<double>(up + down);
    if (link != nullptr) one.edge += link->upload_seconds(up, 0, i) + link->download_seconds(down, 0, i);
  }
}

// Returns one row of the report. `threshold` is not set for a device without an exit.
std::string exit_report_row(const char* way, const std::vector<TimedTrial>& trials,
                            std::optional<double> threshold) {
  double right = 0, exits = 0, bytes = 0;
  std::vector<Seconds> times;
  for (const TimedTrial& one : trials) {
    const bool stays = threshold && (one.trial.entropy < *threshold || std::isinf(*threshold));
    right += (stays ? one.trial.exit_is_right : one.trial.model_is_right) ? 1 : 0;
    exits += stays ? 1 : 0;
    bytes += stays ? 0 : one.bytes;
    times.push_back(one.lower + (threshold ? one.exit : 0) + (stays ? 0 : one.edge));
  }
  std::ranges::sort(times);
  const auto count = static_cast<double>(trials.size());
  return std::format("{:<10}  {:8.4f}  {:6.4f}  {:9.1f}  {:8.3f}  {:9.3f}  {:8.3f}\n", way, right / count,
                     exits / count, bytes / count,
                     1e3 * std::accumulate(times.begin(), times.end(), 0.0) / count,
                     1e3 * times[times.size() / 2], 1e3 * times[times.size() * 99 / 100]);
}

}  // namespace

int exits_command(const CommandLine& line) {
  const bool is_given = line.extra.contains("threshold");
  if (is_given && line.extra.contains("most_loss"))
    throw ConfigError("--most_loss: --threshold is given too; give one of them");
  const double most_loss = number_flag(line, "most_loss", 0.1) / 100;
  double threshold = number_flag(line, "threshold", 0);
  const SavedModel saved = describe_saved_model(line, line.extra.at("model"));
  const std::filesystem::path file = exit_file_of(saved.file);
  if (std::error_code ignored; !std::filesystem::exists(file, ignored))
    throw FileError(file.string() + ": no such file; a run with split.exit_weight above 0 writes it");
  const CutModel cut(line, saved);
  const TestSets tests = test_sets_for(line, saved);
  const auto address = line.extra.find("edge");
  const bool is_real = address != line.extra.end();
  DevicePredictor device = cut.device(is_real ? address->second : "");
  const DeviceModel link(line.options);
  std::vector<TimedTrial> trials, reported;
  for (const TestSet& set : tests.sets)
    run_exit_trials(device, *set.examples, is_real ? nullptr : &link, trials);
  if (trials.size() < 2) throw FileError(tests.sets.front().name + ": expected at least two test examples");

  // Hold out a random example of each pair, not every second one, since files may alternate their classes.
  std::vector<ExitTrial> held_out;
  Rng coins(0, Purpose::partition);
  for (std::size_t i = 0, heads = 0; i < trials.size(); ++i) {
    if (i % 2 == 0) heads = coins.below(2);
    if (!is_given && i % 2 == heads) {
      held_out.push_back(trials[i].trial);
    } else {
      reported.push_back(trials[i]);
    }
  }
  if (!is_given) threshold = choose_exit_threshold(held_out, most_loss);
  std::printf("threshold %s\nheld_out_examples %zu\nreported_examples %zu\n\n", shortest(threshold).c_str(),
              held_out.size(), reported.size());
  std::fputs(
      ("way         accuracy   exits      bytes   mean_ms  median_ms    p99_ms\n" +
       exit_report_row("edge", reported, std::nullopt) + exit_report_row("threshold", reported, threshold) +
       exit_report_row("device", reported, std::numeric_limits<double>::infinity()))
          .c_str(),
      stdout);
  std::fflush(stdout);
  if (line.dry_run) return 0;
  ExitFile exit = *cut.exit();
  exit.threshold = threshold;
  write_exit_file(file, exit);
  log_info("the threshold is stored in " + file.string());
  return 0;
}

}  // namespace gossamer
