#include "datasets/splits/absent_data.h"

#include <utility>

#include "core/error.h"
#include "core/settings/added_methods.h"
#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "datasets/arrays/array_inputs.h"
#include "datasets/arrays/array_options.h"
#include "datasets/data_options.h"
#include "datasets/example_sets.h"
#include "datasets/tables/feature_columns.h"

namespace gossamer {
namespace {

class AbsentData final : public FederatedData {
 public:
  AbsentData(ExampleShape shape, std::int64_t clients)
      : clients_(clients),
        nothing_(std::make_shared<const RealExamples>(std::move(shape), std::vector<float>{},
                                                      std::vector<std::int32_t>{})) {}

  const ExampleShape& shape() const override { return nothing_->shape(); }
  std::int64_t clients() const override { return clients_; }
  std::int64_t examples(ClientId) const override { return 0; }
  std::shared_ptr<const ExampleSet> client(ClientId) const override { return nothing_; }
  std::shared_ptr<const ExampleSet> test() const override { return nothing_; }

 private:
  std::int64_t clients_;
  std::shared_ptr<const ExampleSet> nothing_;
};

void set_target_shape_from_settings(const Options& options, const std::string& why, ExampleShape& shape) {
  const std::string& text = options.text("data.target_shape");
  if (text.empty() && has_class_arrays(options))
    throw ConfigError(why + "the extents of an example's target: data.target_shape");
  if (text.empty()) return;
  if (options.text("data.target") == "class")
    throw ConfigError("data.target_shape = " + text +
                      ": with data.target = class the target is not an array; leave it out");
  set_target_extents(options, parse_extents(options, "data.target_shape", text), shape);
}

}  // namespace

bool needs_no_data(const Options& options) {
  if (!options.flag("data.own") || has_pooled_data(options)) return false;
  if (!evaluates_at_server(options)) return true;
  // With personal layers the server does not evaluate by default. That default is set only after the data is
  // read, so it is anticipated here if there is no data file.
  return options.schema().find("model.personal") != nullptr && !options.text("model.personal").empty() &&
         !options.given("server.evaluate") && options.text("data.path").empty() &&
         !std::filesystem::exists(data_path(options, options.text("data.dataset")));
}

std::unique_ptr<FederatedData> make_absent_data(const Options& options) {
  const std::string why =
      (evaluates_at_server(options) ? "model.personal = " + options.text("model.personal")
                                    : "server.evaluate = " + options.text("server.evaluate")) +
      ": the server reads no data, so it has to be told ";
  ExampleShape shape;
  shape.kind = FeatureKind::reals;
  set_target_shape_from_settings(options, why, shape);
  shape.classes = has_numbers(options) ? 1 : shape.is_multi_label ? 2 : chosen_classes(options).count;
  if (shape.classes == 0) throw ConfigError(why + "the number of classes: data.classes");
  if (options.text("data.dataset") == "tokens") {
    const std::int64_t window = options.integer("data.tokens.window");
    shape = {FeatureKind::tokens, {window}, window, shape.classes};
  } else if (const std::string& columns = options.text("data.columns"); !columns.empty()) {
    for (const std::string& column : split(columns)) shape.names.push_back(column_text(parse_column(column)));
    shape.features = {std::ssize(feature_names(shape.names))};
  } else if (const std::string& features = options.text("data.features"); !features.empty()) {
    if (options.text("data.dataset") == "npy" ||
        (is_added(options, "data.dataset") &&
         (features.ends_with(":integers") || options.changed("data.inputs")))) {
      set_arrays(input_arrays_from_settings(options), shape);
      if (shape.arrays.size() == 1 && shape.arrays[0].type == InputArray::Type::bytes)
        shape.kind = FeatureKind::pixels;
    } else {
      shape.features = parse_extents(options, "data.features", features);
    }
  } else {
    throw ConfigError(why +
                      "the features: data.columns with their names, or data.features with their number");
  }
  return std::make_unique<AbsentData>(std::move(shape), options.integer("data.clients"));
}

}  // namespace gossamer
