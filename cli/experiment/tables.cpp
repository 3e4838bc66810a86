#include "cli/experiment/tables.h"

#include <algorithm>
#include <cmath>
#include <format>
#include <functional>

#include "cli/experiment/results.h"
#include "cli/experiment/words.h"
#include "cli/prediction/csv_field.h"
#include "core/text/printable.h"
#include "core/text/text.h"

namespace gossamer::experiment {
namespace {

using Row = std::vector<std::string>;

// Returns the values that head the table's columns. Numbers ascend, whatever the order of their runs.
std::vector<Coordinate> column_coordinates(const Sweep& sweep) {
  if (sweep.columns.empty()) return {Coordinate{}};
  std::vector<Coordinate> columns;
  for (const Cell& cell : sweep.cells) {
    const Coordinate& column = *cell.coordinate_on(sweep.columns);
    if (!std::ranges::contains(columns, column.value, &Coordinate::value)) columns.push_back(column);
  }
  const auto number = [](const Coordinate& column) { return parse_number_or_percent(column.value); };
  if (std::ranges::all_of(columns, [&](const Coordinate& column) { return number(column).has_value(); }))
    std::ranges::sort(columns, {}, number);
  return columns;
}

// Returns a table with `fields` under each value of sweep.columns, and a row per value of the other axes.
ReportTable grid_table(const Sweep& sweep, std::string title, const Row& fields,
                       const std::function<std::string(const Cell&, std::size_t field)>& text) {
  ReportTable table{std::move(title), {}, {}};
  for (const Coordinate& coordinate : sweep.cells.front().coordinates) {
    if (coordinate.axis != sweep.columns) table.head.push_back(coordinate.axis);
  }
  const std::size_t first = table.head.size();
  const std::vector<Coordinate> columns = column_coordinates(sweep);
  for (const Coordinate& column : columns) {
    for (const std::string& field : fields) {
      std::string name =
          parse_number_or_percent(column.label) ? column.axis + " = " + column.label : column.label;
      if (name.empty() || fields.size() > 1) name.append(name.empty() ? "" : ": ").append(field);
      table.head.push_back(std::move(name));
    }
  }
  std::map<Row, std::size_t> rows;  // indexed by values, since labels may repeat
  for (const Cell& cell : sweep.cells) {
    Row values;
    Row labels;
    std::size_t column = 0;
    for (const Coordinate& coordinate : cell.coordinates) {
      if (coordinate.axis == sweep.columns) {
        column = static_cast<std::size_t>(std::ranges::find(columns, coordinate.value, &Coordinate::value) -
                                          columns.begin());
      } else {
        values.push_back(coordinate.value);
        labels.push_back(coordinate.label);
      }
    }
    labels.resize(table.head.size());
    const auto [row, is_new] = rows.emplace(values, table.rows.size());
    if (is_new) table.rows.push_back(labels);
    for (std::size_t field = 0; field < fields.size(); ++field)
      table.rows[row->second][first + column * fields.size() + field] = text(cell, field);
  }
  return table;
}

Row headings_of(const std::vector<Measure>& measures) {
  Row texts;
  for (const Measure& measure : measures) texts.push_back(measure_heading(measure));
  return texts;
}

Row searched_keys(const Sweep& sweep) {
  Row keys;
  for (const Cell& cell : sweep.cells) {
    for (const std::string& key : cell.search ? cell.search->keys : Row()) {
      if (!std::ranges::contains(keys, key)) keys.push_back(key);
    }
  }
  return keys;
}

// Returns the winner's value, marked if it is at an end of its list, beyond which a better one may lie.
std::string winning_value_text(const SettingSearch& search, const std::string& key, std::size_t winner) {
  std::vector<double> numbers;
  for (const Keys& trial : search.trials) {
    if (const auto number = parse_number_or_percent(trial.at(key))) numbers.push_back(*number);
  }
  const std::string& value = search.trials[winner].at(key);
  if (numbers.size() < search.trials.size()) return value;
  const auto [low, high] = std::ranges::minmax(numbers);
  return value + (numbers[winner] == low ? " (lowest)" : numbers[winner] == high ? " (highest)" : "");
}

std::size_t count_utf8_characters(const std::string& text) {
  return static_cast<std::size_t>(
      std::ranges::count_if(text, [](unsigned char byte) { return (byte & 0xC0U) != 0x80U; }));
}

std::vector<Row> escaped_head_and_rows(const ReportTable& table,
                                       const std::function<std::string(const std::string&)>& escaped) {
  std::vector<Row> rows{table.head};
  rows.insert(rows.end(), table.rows.begin(), table.rows.end());
  for (Row& row : rows) std::ranges::transform(row, row.begin(), escaped);
  return rows;
}

std::string number_field(double value) { return std::isfinite(value) ? shortest(value) : ""; }

// Returns the head of a table of runs or cells, up to their results.
Row axes_and_keys(const Sweep& sweep, const Row& keys) {
  Row head;
  for (const Coordinate& coordinate : sweep.cells.front().coordinates) head.push_back(coordinate.axis);
  head.append_range(keys);
  return head;
}

Row values_of_axes_and_keys(const Cell& cell, const Keys& run, const Row& keys) {
  Row row;
  for (const Coordinate& coordinate : cell.coordinates) row.push_back(coordinate.value);
  for (const std::string& key : keys) row.push_back(run.contains(key) ? run.at(key) : "");
  return row;
}

std::string escape_latex(const std::string& text) {
  static const std::map<char, const char*> commands{{'\\', "textbackslash"},  {'~', "textasciitilde"},
                                                    {'^', "textasciicircum"}, {'<', "textless"},
                                                    {'>', "textgreater"},     {'|', "textbar"}};
  std::string escaped;
  for (const char c : printable(text)) {
    if (commands.contains(c)) {
      escaped += std::format("\\{}{{}}", commands.at(c));
    } else if (c == '[' || c == '*') {  // they would continue the line break before a row
      escaped += {'{', c, '}'};
    } else {
      escaped.append(std::string_view("#$%&_{}").contains(c) ? 1 : 0, '\\').push_back(c);
    }
  }
  constexpr std::string_view kPlusMinus = "±";
  while (escaped.contains(kPlusMinus)) escaped.replace(escaped.find(kPlusMinus), kPlusMinus.size(), "$\\pm$");
  return escaped;
}

}  // namespace

ReportTable verdict_table(const std::vector<Verdict>& verdicts, std::string Verdict::*measured) {
  ReportTable table{"Claims", {"claim", "paper", "measured", "verdict"}, {}};
  for (const Verdict& verdict : verdicts) {
    table.rows.push_back({verdict.claim, verdict.paper, verdict.*measured,
                          to_text(verdict.kind) + (verdict.note.empty() ? "" : ": " + verdict.note)});
  }
  return table;
}

ReportTable sweep_table(const Sweep& sweep, RunStore& store) {
  const Row fields = headings_of(sweep.measures);
  const auto [fewest, most] = std::ranges::minmax_element(sweep.cells, {}, &Cell::seeds);
  const std::string seeds = (fewest->seeds < most->seeds ? std::to_string(fewest->seeds) + " to " : "") +
                            std::to_string(most->seeds) + (most->seeds > 1 ? " seeds" : " seed");
  const bool head_names_them = sweep.columns.empty() || fields.size() > 1;
  return grid_table(sweep, sweep.title + (head_names_them ? "" : ": " + joined(fields)) + "; " + seeds,
                    fields, [&](const Cell& cell, std::size_t field) -> std::string {
                      const auto sample = values_over_seeds(cell, sweep.measures[field], store);
                      return sample ? rounded_text(*sample, sweep.measures[field]) : "not run";
                    });
}

ReportTable search_table(const Sweep& sweep, RunStore& store) {
  const Row keys = searched_keys(sweep);
  if (keys.empty()) return {};
  return grid_table(sweep, sweep.title + ": " + joined(keys) + ", chosen on held-out training examples", keys,
                    [&](const Cell& cell, std::size_t field) -> std::string {
                      if (!cell.search || !std::ranges::contains(cell.search->keys, keys[field])) return "";
                      const auto winner = winning_trial(cell, store);
                      return winner ? winning_value_text(*cell.search, keys[field], *winner) : "not run";
                    });
}

ReportTable run_table(const Sweep& sweep, RunStore& store) {
  Row keys = searched_keys(sweep);
  keys.emplace_back("run.seed");
  ReportTable table{sweep.title, axes_and_keys(sweep, keys), {}};
  for (const Measure& measure : sweep.measures) table.head.push_back(measure.text);
  table.head.emplace_back("folder");
  for (const Cell& cell : sweep.cells) {
    for (const Keys& run : finished_runs(cell, store)) {
      Row& row = table.rows.emplace_back(values_of_axes_and_keys(cell, run, keys));
      for (const Measure& measure : sweep.measures) row.push_back(number_field(store.value_of(run, measure)));
      row.push_back(store.folder_of(run).string());
    }
  }
  return table;
}

ReportTable mean_table(const Sweep& sweep, RunStore& store) {
  const Row keys = searched_keys(sweep);
  ReportTable table{sweep.title, axes_and_keys(sweep, keys), {}};
  table.head.emplace_back("seeds");
  for (const Measure& measure : sweep.measures)
    table.head.append_range(Row{measure.text + " mean", measure.text + " deviation"});
  for (const Cell& cell : sweep.cells) {
    const std::vector<Keys> runs = finished_runs(cell, store);
    if (runs.empty()) continue;
    Row& row = table.rows.emplace_back(values_of_axes_and_keys(cell, runs.front(), keys));
    row.push_back(std::to_string(runs.size()));
    for (const Measure& measure : sweep.measures) {
      const SeedValues sample = values_over_seeds(cell, measure, store).value_or(SeedValues{});
      row.push_back(number_field(sample.mean()));
      row.push_back(runs.size() > 1 && std::isfinite(sample.mean()) ? shortest(sample.deviation()) : "");
    }
  }
  return table;
}

std::string as_terminal_text(const ReportTable& table) {
  const std::vector<Row> rows =
      escaped_head_and_rows(table, [](const std::string& text) { return printable(text); });
  std::vector<std::size_t> widths(table.head.size());
  for (const Row& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i)
      widths[i] = std::max(widths[i], count_utf8_characters(row[i]));
  }
  std::string text;
  for (const Row& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i)
      text += row[i] +
              (i + 1 < row.size() ? std::string(widths[i] + 2 - count_utf8_characters(row[i]), ' ') : "\n");
  }
  for (const std::string& note : table.notes) text += "- " + printable(note) + '\n';
  return text;
}

std::string escape_markdown(const std::string& text) {
  std::string escaped;
  for (const char c : printable(text)) {
    if (std::string_view("\\|<*`[&").contains(c)) escaped += '\\';
    escaped += c;
  }
  return escaped;
}

std::string as_markdown(const ReportTable& table) {
  std::vector<Row> rows = escaped_head_and_rows(table, escape_markdown);
  rows.insert(rows.begin() + 1, Row(table.head.size(), "---"));
  std::string text;
  for (const Row& row : rows) {
    for (const std::string& field : row) text += "| " + field + " ";
    text += "|\n";
  }
  if (!table.notes.empty()) text += '\n';
  for (const std::string& note : table.notes) text += "- " + escape_markdown(note) + '\n';
  return text;
}

std::string as_latex(const ReportTable& table) {
  std::string text;
  for (const std::string& note : table.notes) text += "% " + printable(note) + '\n';
  text += "\\begin{tabular}{" + std::string(table.head.size(), 'l') + "}\n\\hline\n";
  const char* rule = "\\hline\n";
  for (const Row& row : escaped_head_and_rows(table, escape_latex))
    text += joined(row, " & ") + " \\\\\n" + std::exchange(rule, "");
  return text + "\\hline\n\\end{tabular}\n";
}

std::string as_csv(const ReportTable& table) {
  std::string text;
  for (const Row& row :
       escaped_head_and_rows(table, [](const std::string& field) { return csv_field(field); })) {
    for (std::size_t i = 0; i < row.size(); ++i) text += row[i] + (i + 1 < row.size() ? ',' : '\n');
  }
  return text;
}

}  // namespace gossamer::experiment
