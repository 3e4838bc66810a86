#include "cli/run/program_run.h"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <iostream>

#include "cli/fleet/status_page.h"
#include "cli/plot.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/added_methods.h"
#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/system/launcher.h"
#include "core/text/text.h"
#include "engine/coordinators.h"
#include "engine/fleet/emulated_network.h"
#include "engine/settings/configuration.h"
#include "pipeline/plan.h"

namespace gossamer {
namespace {

std::string as_shell_word(const std::string& text) {
  const auto is_plain = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '/' || c == '.' || c == '-' || c == '_';
  };
  if (std::ranges::all_of(text, is_plain)) return text;
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? "'\\''" : std::string(1, c);
  return word + "'";
}

// Warns if all sites seem to have the same data: different data almost never gives bit-equal losses.
void warn_of_identical_site_data(const Options& options, const std::vector<SiteMeasures>& sites) {
  const Measures& first = sites.front().measures;
  if (!options.flag("data.own") || has_pooled_data(options) || options.changed("data.test_path") ||
      first.loss.value_or(0) == 0 ||
      std::ranges::count(sites, first, &SiteMeasures::measures) < std::ssize(sites))
    return;
  log_warning(
      "data.own = true: all sites report the same metrics; if they read the same data, each trains on all of "
      "it. "
      "Give each its own data.path, or data.pooled = true to the server and all clients");
}

void print_times(const RunSummary& summary) {
  if (!summary.seconds || summary.seconds->total() <= 0) return;
  const char* separator = "time: ";
  for (const ActivityName& activity : kActivities) {
    std::cout << std::exchange(separator, ", ") << percent_of(*summary.seconds, activity.seconds) << "% "
              << activity.label;
  }
  std::cout << '\n';
  const auto slow = std::ranges::find(summary.processes, summary.straggler, &ProcessTimes::name);
  if (slow == summary.processes.end()) return;
  std::cout << "straggler: " << slow->name << ", in " << slow->slow_rounds << " of its " << slow->rounds
            << " rounds";
  double samples = 0, seconds = 0;
  for (const ProcessTimes& other : summary.processes) {
    if (&other == &*slow) continue;
    samples += static_cast<double>(other.samples);
    seconds += other.seconds.train_s;
  }
  if (const auto own = static_cast<double>(slow->samples);
      own > 0 && slow->seconds.train_s > 0 && seconds > 0)
    std::cout << "; it trained " << std::lround(100 * own / (own + samples)) << "% of all samples at "
              << std::llround(own / slow->seconds.train_s) << " per second, the others at "
              << std::llround(samples / seconds);
  std::cout << '\n';
}

std::string traffic_of(const Options& options, const RunSummary& summary) {
  const auto text = [](std::uint64_t bytes) { return readable_bytes(static_cast<double>(bytes)); };
  if (!are_peers(options)) return text(summary.bytes_up) + " up, " + text(summary.bytes_down) + " down";
  return text(summary.bytes_up + summary.bytes_control) + " sent, " + text(summary.bytes_up) +
         " of them between " + (is_pipelined(options) ? "stages" : "peers");
}

}  // namespace

ProgramRun::ProgramRun(const CommandLine& line)
    : RunSetup{line.options}, verbosity(line.verbosity), command_(line.command) {
  stop_requested = [this] {
    const bool is_first = !was_stopped();
    if (!stop.requested()) return false;
    if (is_first && command_ == "simulate")
      log_info("stopping, which may take up to two rounds; a second signal ends the program at once");
    return true;
  };
  written = [](const RunFolder& folder) {
    draw_curve(folder);
    folder.guard_record(folder.curve());
  };
  opened = [this](const RunFolder& folder) { start_status_page(folder); };
  recorded = [this](const RoundMetrics& round) {
    if (board_) board_->recorded(round);
    if (command_ == "server" && round.sites.size() > 1 && !std::exchange(has_compared_sites_, true))
      warn_of_identical_site_data(options, round.sites);
  };
}

void ProgramRun::start_status_page(const RunFolder& folder) {
  if (!board_) return;
  board_->follow(followed_metric(options, has_own_loop(options)));
  board_->expect_absence(absence_of_devices(options));
  for (const RoundMetrics& round : read_metrics(folder.metrics())) board_->recorded(round);
  try {
#ifdef GOSSAMER_HAVE_ZMQ
    page_ = std::make_shared<StatusServer>(
        options.text("server.status_listen"), options.flag("security.insecure"),
        [this, name = folder.path().filename().string()](std::string_view path) {
          return status_page(path, name, board_->status());
        });
    log_info("status: " + page_->url());
#else
    throw ConfigError("server.status_listen: not in a build without ZeroMQ");
#endif
  } catch (const ConfigError& error) {
    // Only `gossamer server` fails without its page. A simulation of the same configuration goes on, since
    // the address may belong to another machine, or be in use by that server.
    if (command_ == "server") throw;
    log_warning(std::string(error.what()) + "; the run goes on without its page");
  }
}

void ProgramRun::print_rounds() {
  progress = &printer_.emplace(std::cout, progress_style(verbosity), options.integer("run.rounds"));
  if (are_peers(options)) progress->between_peers();
  if (options.flag("run.timestamps")) progress->with_timestamps();
  if (options.text("server.status_listen").empty()) return;
  StatusBoard& shown = board_.emplace(options.integer("data.clients"), options.integer("run.rounds"));
  spent = [&shown](double epsilon) { shown.spent(epsilon); };
}

void ProgramRun::print_outcome(const RunResult& result, std::string_view models) const {
  if (verbosity < 0) return;
  const RunSummary& summary = result.summary;
  print_times(summary);
  const bool is_stopped = summary.stopped_by == "signal";
  std::cout << (is_stopped ? "stopped: " : "done: ") << summary.rounds
            << (is_stopped ? " of " + options.raw("run.rounds") : "") << " rounds in "
            << readable_seconds(summary.wall_s);
  std::vector<std::string> measures{headline(measures_of(summary), find_metric(summary.metric))};
  std::erase(measures, "");
  if (const auto own = summary.final_named.find(summary.metric); own != summary.final_named.end())
    measures.push_back(own->first + ' ' + shortest(std::round(own->second.mean() * 1e4) / 1e4));
  if (!measures.empty()) std::cout << ", test " << joined(measures);
  if (summary.epsilon) std::cout << ", epsilon " << in_hundredths(*summary.epsilon);
  std::cout << ", " << traffic_of(options, summary) << "\nresults: " << result.folder.string()
            << (summary.rounds > 0 ? "/ (curve.svg, " : "/ (") << "metrics.jsonl, summary.json, " << models
            << ")\n";
  if (is_stopped) std::cout << "resume: " << how_to_resume(RunFolder(result.folder)) << '\n' << std::flush;
}

std::string ProgramRun::how_to_resume(const RunFolder& folder) const {
  if (!can_resume(options)) return "not possible with the settings of this " + options.text("topology.name");
  if (options.integer("server.checkpoint_every") == 0) return "not possible with server.checkpoint_every = 0";
  const auto launch = find_launch();
  return (command_ == "train" && launch ? "mpirun -n " + std::to_string(launch->copies) + ' ' : "") +
         "gossamer " + command_ + ' ' + as_shell_word(folder.config().string()) + " --run.resume";
}

}  // namespace gossamer
