// gossamer predict: a saved model's classes for the examples of a file, as lines of a table.
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <format>
#include <utility>

#include "cli/commands.h"
#include "cli/flags.h"
#include "cli/prediction/array_predictions.h"
#include "cli/prediction/csv_field.h"
#include "cli/prediction/saved_model.h"
#include "cli/stages/cut_prediction.h"
#include "client/evaluator.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/text/printable.h"
#include "core/text/text.h"
#include "datasets/preparation/new_examples.h"
#include "datasets/preparation/offsets.h"
#include "datasets/tables/missing.h"
#include "gpu/libtorch/device.h"

namespace gossamer {
namespace {

// The lines of the table, one per example.
class PredictionTable {
 public:
  PredictionTable(const CommandLine& line, const SavedModel& saved, std::vector<std::string> files)
      : data_(saved.description.data),
        offset_(Offsets(data_.offsets).of_target()),
        files_(std::move(files)),
        has_all_classes_(line.extra.contains("probabilities")),
        is_for_terminal_(!line.extra.contains("out") && ::isatty(STDOUT_FILENO) != 0) {
    const bool numbers = data_.shape.has_numbers();
    if (numbers && has_all_classes_)
      throw ConfigError("--probabilities: the model predicts a number, not a class");
    text_ = numbers ? "number" : "class,probability";
    for (std::size_t label = 0; label < classes(); ++label)
      text_ += ',' + escaped_field("p_" + class_name(label));
    text_ += files_.empty() ? "\n" : ",file\n";
  }

  // Adds an example's line. If the outputs are not finite, the line has no class and it returns false.
  bool add(std::span<const float> outputs, std::span<const BestClass> of_labels) {
    const BestClass& best = of_labels.front();
    if (!best.is_finite()) {
      add_missing_prediction();
      return false;
    }
    if (data_.shape.has_numbers()) {
      text_ += shortest(data_.preparation.target.in_units(static_cast<double>(outputs[0])) + offset_);
    } else {
      text_ += escaped_field(class_name(best.index));
      text_ += std::format(",{:.7f}", 1 / best.sum);
      for (const float output : outputs.first(classes()))
        text_ += ',' + shortest_float(best.probability_of(output));
    }
    end_line();
    return true;
  }
  void add_missing_prediction() {
    if (!data_.shape.has_numbers()) text_.append(1 + classes(), ',');
    end_line();
  }

  std::size_t lines() const noexcept { return lines_; }
  const std::string& text() const noexcept { return text_; }

 private:
  // Returns the number of classes that have a probability column.
  std::size_t classes() const { return has_all_classes_ ? static_cast<std::size_t>(data_.shape.classes) : 0; }
  std::string class_name(std::size_t label) const {
    return label < data_.shape.class_names.size() ? data_.shape.class_names[label] : std::to_string(label);
  }
  std::string escaped_field(const std::string& name) {
    if (looks_like_formula(name) && !std::exchange(has_warned_, true))
      log_warning(name + " would be a formula in a spreadsheet, so such names get an apostrophe before them");
    return csv_field(is_for_terminal_ ? printable(name) : name);
  }
  void end_line() {
    if (!files_.empty()) text_ += ',' + escaped_field(files_[lines_]);
    text_ += '\n';
    ++lines_;
  }

  const DataDescription& data_;
  double offset_;
  std::vector<std::string> files_;
  bool has_all_classes_, is_for_terminal_;
  bool has_warned_ = false;
  std::string text_;
  std::size_t lines_ = 0;
};

// `rows` are contiguous, one per label.
std::vector<BestClass> best_classes(const at::Tensor& rows) {
  const at::Tensor most = rows.amax(1, /*keepdim=*/true);
  const at::Tensor sums = rows.sub(most).to(at::kDouble).exp_().sum(1);
  const std::span outputs(most.data_ptr<float>(), static_cast<std::size_t>(most.numel()));
  const float* row = rows.data_ptr<float>();
  const double* sum = sums.data_ptr<double>();
  const std::int64_t width = rows.size(1);
  std::vector<BestClass> best;
  for (const float output : outputs) {
    best.push_back({static_cast<std::size_t>(std::find(row, row + width, output) - row), output, *sum++});
    row += width;
  }
  return best;
}

template <class Table>
void fill_predictions(Table& table, const SavedModel& saved, const NewExamples& found,
                      const std::string& input, at::Device device) {
  const auto examples = prepared(found.examples, saved.description.data.preparation);
  const auto share_of = [&](std::size_t count) {
    return input + ": " + std::to_string(count) + " of " + std::to_string(examples->size()) +
           " examples have ";
  };

  const std::vector<std::uint32_t> incomplete = saved.description.data.preparation.fill.empty()
                                                    ? count_missing(*found.examples).examples
                                                    : std::vector<std::uint32_t>();
  if (!incomplete.empty() && saved.description.data.missing == MissingRule::drop) {
    log_info(share_of(incomplete.size()) + "missing values, and so an empty line");
  } else if (!incomplete.empty()) {
    log_warning(share_of(incomplete.size()) +
                "missing values, and so an empty line: the model has no fill values; data.fill gives some");
  }
  std::vector<std::size_t> not_finite;
  Evaluator evaluator(*saved.model, examples, device);
  evaluator.watch([&](const at::Tensor& logits, const at::Tensor&) {
    const at::Tensor rows = logits.contiguous();
    const std::int64_t labels = examples->shape().labels;
    const auto width = static_cast<std::size_t>(rows.size(1) * labels),
               each = static_cast<std::size_t>(labels);
    const std::vector<BestClass> best = best_classes(rows);
    for (std::size_t i = 0; i < static_cast<std::size_t>(rows.size(0) / labels); ++i) {
      if (std::ranges::binary_search(incomplete, static_cast<std::uint32_t>(table.lines()))) {
        table.add_missing_prediction();
      } else if (!table.add({rows.data_ptr<float>() + i * width, width},
                            std::span(best).subspan(i * each, each))) {
        not_finite.push_back(table.lines());
      }
    }
  });
  evaluator.evaluate();
  if (!not_finite.empty())
    log_warning(share_of(not_finite.size()) + "no finite output, and so an empty line; the first is number " +
                std::to_string(not_finite.front()));
}

}  // namespace

int predict_command(const CommandLine& line) {
  check_given_once(line, {"model", "input"});
  const SavedModel saved = open_model_or_device(line, line.extra.at("model"));
  if (saved.lacks_personal_layers()) {
    if (saved.is_safetensors) throw ConfigError(lack_of_personal_layers(saved));
    log_warning(lack_of_personal_layers(saved));
  }
  const std::string& input = line.extra.at("input");
  check_form_of_input(saved, input);
  NewExamples found = read_new_examples(saved.description.data, input);
  const auto out = line.extra.find("out");
  std::string text;
  const bool is_array = out != line.extra.end() && out->second.ends_with(".npy");
  if (is_array || saved.description.data.shape.has_label_array()) {
    ArrayPredictions predictions(saved.description.data, line.extra.contains("probabilities"));
    fill_predictions(predictions, saved, found, input, evaluation_device(line.options));
    const bool is_for_terminal = out == line.extra.end() && ::isatty(STDOUT_FILENO) != 0;
    for (std::string& file : found.files) file = csv_field(is_for_terminal ? printable(file) : file);
    text = is_array ? predictions.array() : predictions.table(found.files);
  } else {
    PredictionTable table(line, saved, std::move(found.files));
    fill_predictions(table, saved, found, input, evaluation_device(line.options));
    text = table.text();
  }
  if (out != line.extra.end()) {
    write_atomically(out->second, text);
  } else {
    std::fwrite(text.data(), 1, text.size(), stdout);
  }
  return 0;
}

}  // namespace gossamer
