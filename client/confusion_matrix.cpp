#include "client/confusion_matrix.h"

#include <ATen/core/Tensor.h>

#include <algorithm>
#include <format>

#include "core/evaluator.h"
#include "core/text/printable.h"

namespace gossamer {
namespace {

std::optional<double> ratio_if_defined(std::int64_t right, std::int64_t all) {
  if (all == 0) return std::nullopt;
  return static_cast<double>(right) / static_cast<double>(all);
}

std::string format_ratio(const std::optional<double>& value) {
  return value ? std::format("{:.4f}", *value) : "-";
}

// Formats rows as right-aligned columns, each as wide as its longest cell.
std::string format_columns(const std::vector<std::vector<std::string>>& rows) {
  std::vector<std::size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string text;
  for (const auto& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i)
      text += (i == 0 ? "" : "  ") + std::string(widths[i] - row[i].size(), ' ') + row[i];
    text += '\n';
  }
  return text;
}

}  // namespace

void ConfusionMatrix::add(const at::Tensor& logits, const at::Tensor& labels) {
  const at::Tensor rows = logits.contiguous();
  const float* row = rows.data_ptr<float>();
  const std::int64_t* label = labels.data_ptr<std::int64_t>();
  const std::int64_t width = rows.size(1);
  for (std::int64_t i = 0; i < rows.size(0); ++i, row += width) {
    const std::int64_t predicted = std::max_element(row, row + std::min(width, classes_)) - row;
    ++examples_.at(static_cast<std::size_t>(label[i]));
    ++predictions_.at(static_cast<std::size_t>(predicted));
    ++counts_[label[i] * classes_ + predicted];
  }
}

std::int64_t ConfusionMatrix::count(std::int64_t label, std::int64_t predicted) const {
  const auto found = counts_.find(label * classes_ + predicted);
  return found == counts_.end() ? 0 : found->second;
}

std::optional<double> ConfusionMatrix::recall(std::int64_t label) const {
  return ratio_if_defined(count(label, label), examples(label));
}

std::optional<double> ConfusionMatrix::precision(std::int64_t label) const {
  return ratio_if_defined(count(label, label), predictions(label));
}

std::string to_text(const ConfusionMatrix& matrix, const std::vector<std::string>& names) {
  std::vector<std::vector<std::string>> table{{"class", "examples", "recall", "precision"}};
  std::vector<std::vector<std::string>> counts{{"class"}};
  const bool has_matrix = matrix.classes() <= Evaluation::kMostCountedClasses;
  double recall = 0, precision = 0;
  std::int64_t with_examples = 0;
  for (std::int64_t label = 0; label < matrix.classes(); ++label) {
    const auto at = static_cast<std::size_t>(label);
    const std::string name = at < names.size() ? printable(names[at]) : std::to_string(label);
    table.push_back({name, std::to_string(matrix.examples(label)), format_ratio(matrix.recall(label)),
                     format_ratio(matrix.precision(label))});
    counts[0].push_back(name);
    counts.push_back({name});
    for (std::int64_t predicted = 0; has_matrix && predicted < matrix.classes(); ++predicted)
      counts.back().push_back(std::to_string(matrix.count(label, predicted)));
    if (!matrix.recall(label)) continue;
    ++with_examples;
    recall += *matrix.recall(label);
    precision += matrix.precision(label).value_or(0);
  }
  if (with_examples > 0) {
    table.push_back({"mean", "", format_ratio(recall / static_cast<double>(with_examples)),
                     format_ratio(precision / static_cast<double>(with_examples))});
  }
  if (!has_matrix) return format_columns(table);
  return format_columns(table) + "\nrows: classes; columns: predicted classes\n" + format_columns(counts);
}

}  // namespace gossamer
