#pragma once

#include <string>
#include <vector>

#include "cli/drawing/report_page.h"
#include "cli/experiment/claims.h"

namespace gossamer::experiment {

// Returns a table with the columns claim, paper, measured and verdict.
ReportTable verdict_table(const std::vector<Verdict>& verdicts,
                          std::string Verdict::*measured = &Verdict::statement);

// Returns a table with the mean and standard deviation of a sweep's measures.
ReportTable sweep_table(const Sweep& sweep, RunStore& store);

// Returns a table of the values that a sweep's searches have chosen; without rows if it has no search.
ReportTable search_table(const Sweep& sweep, RunStore& store);

// Returns a table with a row per finished run and its folder, in the units of metrics.jsonl.
ReportTable run_table(const Sweep& sweep, RunStore& store);

// Returns a table with a row per finished cell: the mean and deviation of each measure, in the same units.
ReportTable mean_table(const Sweep& sweep, RunStore& store);

// These format a table without its title. CSV has no notes, and LaTeX has them as comments.
std::string as_terminal_text(const ReportTable& table);
std::string as_markdown(const ReportTable& table);
std::string as_csv(const ReportTable& table);
std::string as_latex(const ReportTable& table);

// Escapes plain text, so that Markdown shows it unchanged.
std::string escape_markdown(const std::string& text);

}  // namespace gossamer::experiment
