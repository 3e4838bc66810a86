// gossamer evaluate: the measures of saved models on test examples.
#include <algorithm>
#include <cmath>
#include <cstdio>
#include <optional>

#include "cli/commands.h"
#include "cli/prediction/test_sets.h"
#include "cli/stages/cut_prediction.h"
#include "client/confusion_matrix.h"
#include "gpu/libtorch/device.h"
#include "client/evaluator.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/metrics/measures.h"
#include "core/text/printable.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

struct EvaluatedPair {
  std::string model, site;
  Evaluation evaluation;
};

std::string measure_text(const Metric& metric, double value) {
  char text[64];
  const bool has_unit = metric.lower_is_better || std::abs(value) > 1e6;
  std::snprintf(text, sizeof text, has_unit ? "%.6g" : "%.4f", value);
  return text;
}

std::string own_text(const MetricSum& metric) { return measure_text(*find_metric("loss"), metric.mean()); }

// For numbers, R^2 takes the place of the accuracy.
std::string lines_of_measures(const Evaluation& outcome) {
  const Measures measures = measures_of(outcome);
  const std::string main = measures.are_of_numbers() ? "r2" : "accuracy";
  char line[512];
  std::snprintf(line, sizeof line, "test_%s %.4f\n", main.c_str(), measures.r2.value_or(outcome.accuracy()));
  std::string text = outcome.has_accuracy ? line : "";
  if (outcome.has_loss) text += "test_loss " + measure_text(*find_metric("loss"), outcome.loss()) + '\n';
  text += "examples " + std::to_string(outcome.count) + '\n';
  for (const auto& [name, metric] : outcome.metrics) text += "test_" + name + ' ' + own_text(metric) + '\n';
  for (const Metric& metric : all_metrics().subspan(2)) {
    if (const std::optional<double>& value = measures.*metric.value; value && metric.name != main)
      text.append("test_").append(metric.name).append(" ").append(measure_text(metric, *value)).append("\n");
  }
  return text;
}

std::string table_of_measures(const std::vector<EvaluatedPair>& pairs) {
  std::vector<std::vector<std::string>> columns{{"model"}, {"site"}, {"examples"}};
  std::vector<Measures> all;
  for (const EvaluatedPair& pair : pairs) {
    columns[0].push_back(printable(pair.model));
    columns[1].push_back(printable(pair.site));
    columns[2].push_back(std::to_string(pair.evaluation.count));
    all.push_back(measures_of(pair.evaluation));
  }
  for (const Metric& metric : all_metrics()) {
    if (std::ranges::none_of(all, [&](const Measures& one) { return (one.*metric.value).has_value(); }))
      continue;
    std::vector<std::string>& column = columns.emplace_back(1, std::string(metric.name));
    for (const Measures& measures : all) {
      const std::optional<double>& value = measures.*metric.value;
      column.push_back(value ? measure_text(metric, *value) : "-");
    }
  }
  NamedMetrics own;
  for (const EvaluatedPair& pair : pairs) add_named_metrics(own, pair.evaluation.metrics);
  for (const auto& metric : own) {
    std::vector<std::string>& column = columns.emplace_back(1, metric.first);
    for (const EvaluatedPair& pair : pairs) {
      const auto found = pair.evaluation.metrics.find(metric.first);
      column.push_back(found != pair.evaluation.metrics.end() ? own_text(found->second) : "-");
    }
  }
  std::vector<std::string> rows(pairs.size() + 1);
  for (const std::vector<std::string>& column : columns) {
    std::size_t width = 0;
    for (const std::string& cell : column) width = std::max(width, cell.size());
    for (std::size_t row = 0; row < rows.size(); ++row)
      rows[row] += &column == &columns.back() ? column[row] : padded(column[row], width + 2);
  }
  return joined(rows, "\n") + '\n';
}

// Adds the model on each set, and on all of them together. Returns the tables of --by_class.
std::string evaluate_model(const CommandLine& line, const std::string& file,
                           std::vector<EvaluatedPair>& pairs) {
  const SavedModel saved = open_model_or_device(line, file);
  if (saved.lacks_personal_layers()) log_warning(lack_of_personal_layers(saved));
  if (const ModelTraits& traits = saved.model->traits(); !traits.has_loss && !traits.has_metrics)
    throw ConfigError(file + ": has neither a loss nor metrics; give them to add_model()");
  const ExampleShape& shape = saved.description.data.shape;
  std::optional<ConfusionMatrix> matrix;
  if (line.extra.contains("by_class")) {
    if (shape.has_numbers()) throw ConfigError("--by_class: with data.target = number there are no classes");
    matrix.emplace(shape.classes);
  }
  const TestSets tests = test_sets_for(line, saved);
  const at::Device device = evaluation_device(line.options);
  Evaluation together;
  for (const TestSet& set : tests.sets) {
    Evaluator evaluator(*saved.model, set.examples, device);
    if (matrix)
      evaluator.watch(
          [&](const at::Tensor& logits, const at::Tensor& labels) { matrix->add(logits, labels); });
    pairs.push_back({file, set.name, in_units(evaluator.evaluate(), set.target)});
    together += pairs.back().evaluation;
  }
  if (together.count == 0) throw FileError(tests.sets.front().name + ": there is no example to test on");
  if (tests.sets.size() > 1) pairs.push_back({file, "all", together});
  return matrix ? to_text(*matrix, shape.class_names) : "";
}

}  // namespace

int evaluate_command(const CommandLine& line) {
  const auto repeated = line.all_extra.find("model");
  const std::vector<std::string> files =
      repeated != line.all_extra.end() ? repeated->second : std::vector{line.extra.at("model")};
  std::vector<EvaluatedPair> pairs;
  std::string by_class;
  CommandLine own = line;
  for (const std::string& file : files) {
    const std::string tables = evaluate_model(own, file, pairs);
    if (!tables.empty()) by_class += '\n' + (files.size() > 1 ? printable(file) + ":\n" : "") + tables;
    // The same files are read for each model.
    own.verbosity = std::min(line.verbosity, -1);
    set_up_logging(own.verbosity, line.options.flag("run.timestamps"));
  }
  const bool is_single = pairs.size() == 1 && !line.extra.contains("by_site");
  const std::string text = is_single ? lines_of_measures(pairs.front().evaluation) : table_of_measures(pairs);
  std::fputs((text + by_class).c_str(), stdout);
  return 0;
}

}  // namespace gossamer
