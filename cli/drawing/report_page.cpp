// All text goes into the page through html_escaped(), as content or as an attribute. The script reads it from
// there, so no user's text is ever part of a script.
#include "cli/drawing/report_page.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <set>

#include "cli/drawing/label_text.h"
#include "cli/drawing/page_files.h"
#include "cli/drawing/series_style.h"
#include "core/error.h"
#include "core/files.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

std::string html_attribute(const std::string& name, const std::string& value) {
  return ' ' + name + "=\"" + html_escaped(value) + '"';
}

// Returns an HTML element. `content` is HTML; `attributes` is empty or begins with a blank.
std::string html_element(const std::string& tag, const std::string& content,
                         const std::string& attributes = {}) {
  return '<' + tag + attributes + '>' + content + "</" + tag + '>';
}

// Returns an HTML element with the escaped text, or an empty string if the text is empty.
std::string text_element(const std::string& tag, const std::string& text,
                         const std::string& attributes = {}) {
  return text.empty() ? std::string() : html_element(tag, html_escaped(text), attributes) + '\n';
}

std::string format_chart_number(double value, int digits) {
  std::array<char, 32> text{};
  return {
      text.data(),
      std::to_chars(text.data(), text.data() + text.size(), value, std::chars_format::general, digits).ptr};
}

std::string table_html(const ReportTable& table) {
  const auto row_html = [](const std::vector<std::string>& row, const char* tag) {
    std::string cells;
    for (const std::string& cell : row) cells += html_element(tag, html_escaped(cell));
    return html_element("tr", cells) + '\n';
  };
  std::string rows;
  for (const std::vector<std::string>& row : table.rows) rows += row_html(row, "td");
  const std::string content = html_element("thead", row_html(table.head, "th")) + html_element("tbody", rows);
  std::string notes;
  for (const std::string& note : table.notes) notes += text_element("li", note);
  return text_element("h3", table.title) +
         html_element("div", html_element("table", content), R"( class="scrolls" tabindex="0")") +
         (notes.empty() ? "" : html_element("ul", notes)) + '\n';
}

std::string verdict_badge(VerdictRow::Tone tone, const std::string& text) {
  using enum VerdictRow::Tone;
  return text_element("span", text,
                      html_attribute("class", tone == good  ? "verdict good"
                                              : tone == bad ? "verdict bad"
                                                            : "verdict neutral"));
}

std::string verdicts_html(const std::vector<VerdictRow>& verdicts) {
  if (verdicts.empty()) return {};
  std::string rows;
  for (const VerdictRow& row : verdicts) {
    rows += html_element("tr", html_element("td", html_escaped(row.claim) + text_element("small", row.note)) +
                                   html_element("td", html_escaped(row.paper)) +
                                   html_element("td", html_escaped(row.measured)) +
                                   html_element("td", verdict_badge(row.tone, row.verdict)));
  }
  return R"(<table class="verdicts"><thead><tr><th>Claim</th><th>Paper</th><th>Measured</th><th>Verdict</th>)"
         "</tr></thead>\n" +
         html_element("tbody", rows) + "</table>\n";
}

// Returns the curves as JSON, each as [style, [[x, y], ...], [[x, low, high], ...]].
std::string curves_json(const Panel& panel) {
  const auto list = [](const std::vector<std::string>& items) { return '[' + joined(items, ",") + ']'; };
  const auto digits = [](double value) { return format_chart_number(value, 8); };
  std::vector<std::string> curves;
  curves.reserve(panel.curves.size());
  for (const Curve& curve : panel.curves) {
    std::vector<std::string> points, band;
    points.reserve(curve.points.size());
    band.reserve(curve.band.size());
    for (const Point& point : curve.points) points.push_back(list({digits(point.x), digits(point.y)}));
    for (const Range& range : curve.band)
      band.push_back(list({digits(range.x), digits(range.low), digits(range.high)}));
    curves.push_back(list({std::to_string(curve.style), list(points), list(band)}));
  }
  return list(curves);
}

std::string panel_html(const Panel& panel) {
  std::string attributes = R"( role="img")" +
                           html_attribute("aria-label", panel.y_label + " against " + panel.x_label) +
                           html_attribute("data-x", panel.x_label) + html_attribute("data-y", panel.y_label);
  if (!panel.title.empty()) attributes += html_attribute("data-title", panel.title);
  if (panel.x_log) attributes += " data-log-x";
  if (panel.y_log) attributes += " data-log-y";
  if (!panel.x_ticks.empty()) attributes += " data-sweep";
  attributes += html_attribute("data-curves", curves_json(panel));
  return html_element("div", html_element("canvas", {}, attributes), R"( class="panel")") + '\n';
}

std::string legend_html(const std::vector<std::string>& names) {
  std::string buttons;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const SeriesStyle look(i);
    buttons +=
        html_element("button", html_element("span", html_escaped(names[i])),
                     R"( type="button" aria-pressed="true")" + html_attribute("data-colour", look.colour) +
                         html_attribute("data-dash", std::to_string(look.dash)) +
                         html_attribute("data-mark", std::to_string(look.mark)));
  }
  return html_element("div", buttons, R"( class="legend" role="group" aria-label="Series")") + '\n';
}

// Returns a table of the settings in which the runs of a figure differ, with a row per series.
ReportTable differing_settings_table(const Figure& figure) {
  std::map<std::string, std::set<std::string>> seen;
  for (const Provenance& source : figure.sources) {
    for (const auto& [key, values] : source.values) seen[key].insert(values.begin(), values.end());
  }
  // A setting that some runs lack also differs: config.ini has a method's settings only if the run uses it.
  const auto is_everywhere = [&](const std::string& key) {
    return std::ranges::all_of(figure.sources, [&](const Provenance& source) {
      return source.values.empty() || source.values.contains(key);
    });
  };
  ReportTable table{{}, {"series"}, {}};
  for (const auto& [key, values] : seen) {
    if (key != "run.name" && (values.size() > 1 || !is_everywhere(key))) table.head.push_back(key);
  }
  for (std::size_t i = 0; i < figure.sources.size() && table.head.size() > 1; ++i) {
    std::vector<std::string>& row = table.rows.emplace_back(1, figure.picture.legend.at(i));
    for (std::size_t column = 1; column < table.head.size(); ++column) {
      const auto found = figure.sources[i].values.find(table.head[column]);
      row.push_back(found == figure.sources[i].values.end() ? std::string() : joined(found->second));
    }
  }
  return table;
}

std::string provenance_html(const Figure& figure) {
  std::string html;
  if (const ReportTable table = differing_settings_table(figure); !table.rows.empty())
    html += text_element("p", "The runs differ in these settings:") + table_html(table);
  for (std::size_t i = 0; i < figure.sources.size(); ++i) {
    const Provenance& source = figure.sources[i];
    if (source.runs.empty()) continue;
    const char* file = source.configuration.empty() ? "There is no config.ini."
                       : source.runs.size() > 1     ? "config.ini of the first:"
                                                    : "config.ini:";
    html += html_element("details", text_element("summary", figure.picture.legend.at(i)) +
                                        text_element("p", joined(source.runs)) + text_element("p", file) +
                                        text_element("pre", source.configuration));
  }
  if (html.empty()) return {};
  return html_element("details", text_element("summary", "Configurations") + html, R"( class="sources")");
}

std::string figure_html(const Figure& figure) {
  std::string panels;
  for (const Panel& panel : figure.picture.panels) panels += panel_html(panel);
  const std::string columns =
      "--columns: " + std::to_string(std::min<std::size_t>(figure.picture.columns, 3));
  return html_element(
             "figure",
             text_element("figcaption", figure.title) + legend_html(figure.picture.legend) +
                 html_element("div", panels, R"( class="panels")" + html_attribute("style", columns)) +
                 provenance_html(figure)) +
         '\n';
}

std::string section_id(std::size_t index) { return "section-" + std::to_string(index + 1); }

std::string section_html(const ReportSection& section, std::size_t index) {
  std::string html = text_element("h2", section.title) + text_element("p", section.text, R"( class="text")") +
                     verdicts_html(section.verdicts);
  for (const Figure& figure : section.figures) html += figure_html(figure);
  for (const ReportTable& table : section.tables) html += table_html(table);
  return html_element("section", html, html_attribute("id", section_id(index))) + '\n';
}

// Returns the table of contents: a link to each section, with the count of each verdict in it.
std::string contents_html(const ReportPage& report) {
  if (report.sections.size() < 2) return {};
  std::string items;
  for (std::size_t i = 0; i < report.sections.size(); ++i) {
    std::map<std::pair<VerdictRow::Tone, std::string>, int> counts;
    for (const VerdictRow& row : report.sections[i].verdicts) ++counts[{row.tone, row.verdict}];
    std::string item =
        text_element("a", report.sections[i].title, html_attribute("href", '#' + section_id(i)));
    for (const auto& [verdict, count] : counts)
      item += verdict_badge(verdict.first, verdict.second + ": " + std::to_string(count));
    items += html_element("li", item);
  }
  return html_element("nav", html_element("ul", items)) + '\n';
}

}  // namespace

ReportTable last_values(const Figure& figure) {
  const Picture& picture = figure.picture;
  ReportTable table{"Last values", {"series"}, {}};
  for (const std::string& name : picture.legend) table.rows.push_back({name});
  for (std::size_t p = 0; p < picture.panels.size(); p += picture.columns) {
    table.head.push_back(picture.panels[p].y_label);
    for (const Curve& curve : picture.panels[p].curves) {
      std::string& cell = table.rows.at(curve.style).emplace_back();
      if (curve.points.empty()) continue;
      cell = format_chart_number(curve.points.back().y, 4);
      if (!curve.band.empty())
        cell += " \u00B1 " + format_chart_number((curve.band.back().high - curve.band.back().low) / 2, 2);
    }
  }
  return table;
}

bool can_write_pages() { return !page_files::chart_library().empty(); }

void write_page(const ReportPage& report, const std::filesystem::path& out) {
  if (!can_write_pages())
    throw RunError("cannot write " + out.string() +
                   ": this program was built without Chart.js (libjs-chart.js in Debian), so it writes no "
                   "HTML; choose .svg, .png or .csv");
  std::string body = text_element("h1", report.title) +
                     "<noscript><p>The charts need JavaScript.</p></noscript>\n" + contents_html(report);
  for (std::size_t i = 0; i < report.sections.size(); ++i) body += section_html(report.sections[i], i);
  const std::string credit = html_element(
      "details", text_element("summary", "Written by Gossamer. The charts are drawn by Chart.js.") +
                     text_element("pre", std::string(page_files::chart_licence())));
  write_atomically(out, R"(<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy"
      content="default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; img-src data:">
<link rel="icon" href="data:,">
)" + html_element("title", html_escaped(report.title)) +
                            html_element("style", std::string(page_files::style())) + "\n</head>\n<body>\n" +
                            html_element("main", body) + html_element("footer", credit) +
                            html_element("script", std::string(page_files::chart_library())) +
                            html_element("script", std::string(page_files::script())) +
                            "\n</body>\n</html>\n");
}

}  // namespace gossamer
