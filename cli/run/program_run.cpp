#include "cli/run/program_run.h"

#include <algorithm>
#include <cctype>
#include <iostream>

#include "cli/plot.h"
#include "core/logging.h"
#include "core/system/launcher.h"
#include "engine/configuration.h"
#include "engine/coordinators.h"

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

}  // namespace

ProgramRun::ProgramRun(const CommandLine& line)
    : RunSetup{line.options}, verbosity(line.verbosity), command_(line.command) {
  stop_requested = [this] {
    const bool is_first = !was_stopped();
    if (!stop.requested()) return false;
    if (is_first && command_ == "simulate")
      log_info("stopping, which may take the rest of the round; a second signal ends the program at once");
    return true;
  };
  may_be_killed = command_ == "train";
  written = draw_curve;
}

void ProgramRun::print_rounds() {
  progress = &printer_.emplace(std::cout, progress_style(verbosity), options.integer("run.rounds"));
  if (are_peers(options)) progress->between_peers();
  if (options.flag("run.timestamps")) progress->with_timestamps();
}

void ProgramRun::print_outcome(const RunResult& result, std::string_view models) const {
  if (verbosity < 0) return;
  const RunSummary& summary = result.summary;
  const bool is_stopped = summary.stopped_by == "signal";
  std::cout << (is_stopped ? "stopped: " : "done: ") << summary.rounds
            << (is_stopped ? " of " + options.raw("run.rounds") : "") << " rounds in "
            << readable_seconds(summary.wall_s);
  if (const std::string measures = headline(measures_of(summary), find_metric(summary.metric));
      !measures.empty())
    std::cout << ", test " << measures;
  std::cout << ", " << readable_bytes(static_cast<double>(summary.bytes_up)) << " up, "
            << readable_bytes(static_cast<double>(summary.bytes_down))
            << " down\nresults: " << result.folder.string() << "/ (curve.svg, metrics.jsonl, summary.json, "
            << models << ")\n";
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
