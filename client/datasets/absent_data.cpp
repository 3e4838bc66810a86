#include "client/datasets/absent_data.h"

#include <charconv>
#include <utility>

#include "client/datasets/data_options.h"
#include "client/datasets/example_sets.h"
#include "client/datasets/feature_columns.h"
#include "core/error.h"
#include "core/text.h"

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

std::vector<std::int64_t> extents_of(const std::string& text) {
  std::vector<std::int64_t> extents;
  for (const std::string& word : split(text)) {
    std::int64_t extent = 0;
    const auto [end, status] = std::from_chars(word.data(), word.data() + word.size(), extent);
    if (status != std::errc{} || end != word.data() + word.size() || extent < 1)
      throw ConfigError("data.features = " + text + ": expected a number, or channels,height,width");
    extents.push_back(extent);
  }
  return extents;
}

}  // namespace

bool needs_no_data(const Options& options) {
  if (!options.flag("data.own")) return false;
  if (options.text("server.evaluate") != "server") return true;
  // Personal layers change the default of server.evaluate, but only after the data is read, if there is some.
  return options.schema().find("model.personal") != nullptr && !options.text("model.personal").empty() &&
         !options.given("server.evaluate") && options.text("data.path").empty() &&
         !std::filesystem::exists(data_path(options, options.text("data.dataset")));
}

std::unique_ptr<FederatedData> make_absent_data(const Options& options) {
  const std::string why =
      (options.text("server.evaluate") == "server" ? "model.personal = " + options.text("model.personal")
                                                   : "server.evaluate = " + options.text("server.evaluate")) +
      ": the server reads no data, so it has to be told ";
  ExampleShape shape;
  shape.kind = FeatureKind::reals;
  shape.classes = has_numbers(options) ? 1 : chosen_classes(options).count;
  if (shape.classes == 0) throw ConfigError(why + "the number of classes: data.classes");
  if (const std::string& columns = options.text("data.columns"); !columns.empty()) {
    for (const std::string& column : split(columns)) shape.names.push_back(column_text(parse_column(column)));
    shape.features = {std::ssize(feature_names(shape.names))};
  } else if (const std::string& features = options.text("data.features"); !features.empty()) {
    shape.features = extents_of(features);
  } else {
    throw ConfigError(why +
                      "the features: data.columns with their names, or data.features with their number");
  }
  return std::make_unique<AbsentData>(std::move(shape), options.integer("data.clients"));
}

}  // namespace gossamer
