#include "cli/run/program_run.h"

#include <iostream>

#include "cli/plot.h"
#include "engine/coordinators.h"

namespace gossamer {

ProgramRun::ProgramRun(const CommandLine& line) : RunSetup{line.options}, verbosity(line.verbosity) {
  stop_requested = [this] { return stop.requested(); };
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
  std::cout << "done: " << summary.rounds << " rounds in " << readable_seconds(summary.wall_s);
  if (const std::string measures = headline(measures_of(summary), find_metric(summary.metric));
      !measures.empty())
    std::cout << ", test " << measures;
  std::cout << ", " << readable_bytes(static_cast<double>(summary.bytes_up)) << " up, "
            << readable_bytes(static_cast<double>(summary.bytes_down))
            << " down\nresults: " << result.folder.string() << "/ (curve.svg, metrics.jsonl, summary.json, "
            << models << ")\n";
}

}  // namespace gossamer
