#include "cli/prediction/array_predictions.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "core/error.h"
#include "core/text/text.h"
#include "datasets/arrays/npy.h"

namespace gossamer {

ArrayPredictions::ArrayPredictions(const DataDescription& data, bool wants_probabilities)
    : data_(data), wants_probabilities_(wants_probabilities) {
  if (wants_probabilities && data.shape.has_numbers())
    throw ConfigError("--probabilities: the model predicts numbers, not classes");
}

std::size_t ArrayPredictions::values_per_label() const {
  return wants_probabilities_ && !data_.shape.is_multi_label ? static_cast<std::size_t>(data_.shape.classes)
                                                             : 1;
}

bool ArrayPredictions::add(std::span<const float> outputs, std::span<const BestClass> best) {
  if (!std::ranges::all_of(best, &BestClass::is_finite)) {
    add_missing_prediction();
    return false;
  }
  const std::size_t width = outputs.size() / best.size();
  for (std::size_t label = 0; label < best.size(); ++label)
    add_label(outputs.subspan(label * width, width), best[label]);
  is_empty_.push_back(false);
  return true;
}

void ArrayPredictions::add_label(std::span<const float> row, const BestClass& best) {
  if (data_.shape.has_numbers()) {
    values_.push_back(static_cast<float>(data_.preparation.target.in_units(static_cast<double>(row[0]))));
    return;
  }
  if (!wants_probabilities_) {
    values_.push_back(static_cast<float>(best.index));
    return;
  }
  for (const float output : row.subspan(data_.shape.is_multi_label ? 1 : 0, values_per_label()))
    values_.push_back(best.probability_of(output));
}

void ArrayPredictions::add_missing_prediction() {
  values_.insert(values_.end(), static_cast<std::size_t>(data_.shape.labels) * values_per_label(),
                 std::numeric_limits<float>::quiet_NaN());
  is_empty_.push_back(true);
}

std::string ArrayPredictions::table(const std::vector<std::string>& files) const {
  const ExampleShape& shape = data_.shape;
  const std::string stem = shape.has_numbers()    ? "number_"
                           : wants_probabilities_ ? "p_"
                           : shape.is_multi_label ? "label_"
                                                  : "class_";
  const bool has_floats = shape.has_numbers() || wants_probabilities_;
  const std::size_t each = values_per_label(), width = static_cast<std::size_t>(shape.labels) * each;
  std::string text;
  for (std::size_t i = 0; i < width; ++i) {
    text.append(i == 0 ? "" : ",").append(stem).append(std::to_string(i / each));
    if (each > 1) text.append("_").append(std::to_string(i % each));
  }
  text += files.empty() ? "\n" : ",file\n";
  for (std::size_t line = 0; line < lines(); ++line) {
    for (std::size_t i = 0; i < width; ++i) {
      const float value = values_[line * width + i];
      if (i > 0) text += ',';
      if (!is_empty_[line]) text += has_floats ? shortest_float(value) : std::to_string(std::lround(value));
    }
    text += files.empty() ? "\n" : ',' + files[line] + '\n';
  }
  return text;
}

std::string ArrayPredictions::array() const {
  std::vector<std::int64_t> extents = data_.shape.label_extents;
  extents.insert(extents.begin(), static_cast<std::int64_t>(lines()));
  if (values_per_label() > 1) extents.push_back(data_.shape.classes);
  if (data_.shape.has_numbers() || wants_probabilities_) return npy_text(values_, extents);
  std::vector<std::int32_t> classes(values_.size());
  std::ranges::transform(values_, classes.begin(), [](float value) {
    return std::isnan(value) ? -1 : static_cast<std::int32_t>(value);
  });
  return npy_text(classes, extents);
}

}  // namespace gossamer
