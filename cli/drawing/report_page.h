#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "cli/drawing/figure.h"

namespace gossamer {

// All strings of a report are plain text, of any bytes.
struct VerdictRow {
  enum class Tone { good, bad, neutral };  // chooses colour and sign

  std::string claim;
  std::string paper;
  std::string measured;
  std::string verdict;  // "holds", "fails", "tie", ...
  Tone tone = Tone::neutral;
  std::string note{};  // under the claim, such as the cause of a known failure
};

struct ReportTable {
  std::string title;
  std::vector<std::string> head;
  std::vector<std::vector<std::string>> rows;
};

// Shown in the order of its fields; empty ones are left out.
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

// A row per series, with the end of its curve in each row of panels.
ReportTable last_values(const Figure& figure);

// One HTML file that needs no network; it is whole or absent. Throws RunError if it cannot be written, or if
// the program was built without Chart.js.
void write_page(const ReportPage& report, const std::filesystem::path& out);
bool can_write_pages();

}  // namespace gossamer
