#pragma once

// An experiment's results for the terminal, as files, and as a part of the page.
#include <filesystem>
#include <string>
#include <vector>

#include "cli/drawing/report_page.h"
#include "cli/experiment/claims.h"

namespace gossamer::experiment {

std::vector<Verdict> judge_claims(const Plan& plan, RunStore& store);

// Returns the command that runs this plan, such as "gossamer experiment run NAME --quick".
std::string command_for_plan(const Plan& plan);

// Returns the tables of the sweeps and searches, then the verdicts and their count.
std::string terminal_text(const Plan& plan, const std::vector<Verdict>& verdicts, RunStore& store);

// Writes the pictures and tables into `folder`, and returns them as a section of the HTML report. Throws
// RunError; without gnuplot it only warns.
ReportSection write_results(const Plan& plan, RunStore& store, const std::filesystem::path& folder);

}  // namespace gossamer::experiment
