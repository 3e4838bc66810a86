// The 2NN of McMahan et al.: "Communication-efficient learning of deep networks from decentralized data",
// AISTATS 2017: two hidden layers of 200 units with ReLU, or those of model.mlp.hidden.
#include <charconv>

#include "core/error.h"
#include "core/text/text.h"
#include "models/networks/networks.h"

namespace gossamer {
namespace {

std::vector<std::int64_t> hidden_units(const Options& options) {
  std::vector<std::int64_t> units;
  for (const std::string& word : split(options.text("model.mlp.hidden"))) {
    std::int64_t count = 0;
    const auto [end, fault] = std::from_chars(word.data(), word.data() + word.size(), count);
    if (fault != std::errc() || end != word.data() + word.size() || count < 1 || count > 100'000)
      throw ConfigError("model.mlp.hidden = " + options.text("model.mlp.hidden") +
                        ": expected numbers from 1 to 100000 with commas between them");
    units.push_back(count);
  }
  return units;
}

}  // namespace

Network describe_mlp(const Options& options, const ExampleShape& shape) {
  require_one_label("mlp", shape);
  std::vector<std::int64_t> units = hidden_units(options);
  units.push_back(shape.classes);
  NetworkBuilder net(shape.features);
  for (std::size_t i = 0; i < units.size(); ++i) {
    const std::string name = "fc" + std::to_string(i + 1);
    net.block(name).flatten().dense(name, units[i]);
    if (i + 1 < units.size()) net.relu();
  }
  return net.finish();
}

}  // namespace gossamer
