#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "cli/drawing/figure.h"

namespace gossamer {

// A claim with its verdict. Like all strings of a report, these are plain text and may have any bytes.
struct VerdictRow {
  enum class Tone { good, bad, neutral };  // chooses the verdict's colour and symbol

  std::string claim;
  std::string paper;
  std::string measured;
  std::string verdict;  // "holds", "fails", "tie", ...
  Tone tone = Tone::neutral;
  std::string note{};  // shown under the claim, such as the cause of a known failure
};

struct ReportTable {
  std::string title;
  std::vector<std::string> head;
  std::vector<std::vector<std::string>> rows;
  std::vector<std::string> notes{};  // sentences under the table
};

// A section of the report, shown in the order of its fields. Empty fields are left out.
struct ReportSection {
  std::string title{};
  std::string text{};
  std::vector<VerdictRow> verdicts{};
  std::vector<Figure> figures{};
  std::vector<ReportTable> tables{};
};

struct ReportPage {
  std::string title;
  std::vector<ReportSection> sections;
};

// Returns a table with a row per series, and the last value of its curve in each row of panels.
ReportTable last_values(const Figure& figure);

// Writes the report atomically, as one HTML file that needs no network. Throws RunError if it cannot be
// written, or if the program was built without Chart.js.
void write_page(const ReportPage& report, const std::filesystem::path& out);
bool can_write_pages();

}  // namespace gossamer
