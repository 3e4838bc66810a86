#include "datasets/splits/tested_classes.h"

#include <string>
#include <utility>

#include "core/error.h"
#include "datasets/example_sets.h"
#include "datasets/on_demand/passes.h"
#include "datasets/wrappers/wrapped_data.h"

namespace gossamer {
namespace {

constexpr const char* kKey = "data.client_test";

std::vector<std::int64_t> collect_labels(const ExampleSet& examples) {
  std::vector<std::int64_t> labels;
  for_each_label(examples, [&](std::int64_t label) { labels.push_back(label); });
  return labels;
}

class TestsOfTrainedClasses final : public WrappedData {
 public:
  using WrappedData::WrappedData;

  std::shared_ptr<const ExampleSet> test_of(ClientId client) const override {
    std::vector<bool> trains(static_cast<std::size_t>(shape().classes), false);
    for (const std::int64_t label : collect_labels(*data_->client(client)))
      trains[static_cast<std::size_t>(label)] = true;
    auto part = data_->test_of(client);
    const std::vector<std::int64_t> labels = collect_labels(*part);
    std::vector<std::uint32_t> kept;
    for (std::size_t i = 0; i < labels.size(); ++i) {
      if (trains[static_cast<std::size_t>(labels[i])]) kept.push_back(static_cast<std::uint32_t>(i));
    }
    return pick(std::move(part), std::move(kept));
  }
};

}  // namespace

std::unique_ptr<FederatedData> with_tested_classes(const Options& options,
                                                   std::unique_ptr<FederatedData> data) {
  if (options.text(kKey) == "all") return data;
  const ExampleShape& shape = data->shape();
  if (shape.kind == FeatureKind::tokens || shape.labels != 1 || shape.has_numbers())
    throw ConfigError(std::string(kKey) + " = classes: the examples of data.dataset = " +
                      options.text("data.dataset") + " have no class each; leave it out");
  return std::make_unique<TestsOfTrainedClasses>(std::move(data));
}

}  // namespace gossamer
