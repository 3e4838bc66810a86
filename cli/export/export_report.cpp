#include "cli/export/export_report.h"

#include <algorithm>
#include <cmath>
#include <format>

#include "client/evaluator.h"
#include "core/metrics/measures.h"
#include "core/text/printable.h"
#include "core/text/text.h"
#include "models/networks/network_model.h"

namespace gossamer {
namespace {

std::string lines_of_ports(const char* title, const std::vector<OnnxPort>& ports) {
  constexpr std::size_t kMostLines = 20, kIndent = 8;
  std::string text;
  for (std::size_t i = 0; i < std::min(ports.size(), kMostLines); ++i)
    text += padded(title, kIndent) + printable(to_text(ports[i])) + '\n';
  if (ports.size() <= kMostLines) return text;
  return text + padded("", kIndent) + "and " + std::to_string(ports.size() - kMostLines) +
         " more; --floats takes all features as one input\n";
}

}  // namespace

ExportStatistics export_statistics(const TrainedNetwork& trained, std::uintmax_t bytes) {
  return {{"bytes", std::to_string(bytes)},
          {"parameters", std::to_string(trained.parameters())},
          {"nonzero_parameters", std::to_string(trained.nonzero_parameters())},
          {"multiplications", std::to_string(trained.multiplications())}};
}

void add_test_metrics(Model& model, const TestSets& tests, ExportStatistics& figures) {
  Evaluation together;
  for (const TestSet& set : tests.sets)
    together += in_units(Evaluator(model, set.examples).evaluate(), set.target);
  if (together.count == 0) return;
  const auto add = [&](const char* name, double value, bool has_unit) {
    const bool is_of_any_size = has_unit || std::abs(value) > 1e6;
    figures.emplace_back(name, is_of_any_size ? std::format("{:.6g}", value) : std::format("{:.4f}", value));
  };
  const Measures measures = measures_of(together);
  if (together.has_accuracy)
    add(together.numbers.count > 0 ? "test_r2" : "test_accuracy", measures.r2.value_or(together.accuracy()),
        false);
  if (together.numbers.count > 0) add("test_rmse", measures.rmse.value_or(NAN), true);
  add("test_loss", together.loss(), true);
}

std::unique_ptr<Model> model_as_exported(const Options& given, const SavedModel& saved,
                                         const TrainedNetwork& trained, const IntegerNetwork& integers) {
  const Options options = options_of_saved_model(given, saved);
  Network network = trained.network;
  for (Block& block : network.blocks) {
    for (NetworkTensor& tensor : block.tensors) tensor.start = NetworkTensor::Start::constant;
  }
  auto model = std::make_unique<NetworkModel>(options, std::move(network), trained.network.whole());
  for (const TensorSpec& tensor : model->layout()->tensors())
    std::ranges::copy(trained.values.at(tensor.name), model->values().subspan(tensor.offset).begin());
  model->set_hooks({.output = [grids = integers.grids](const std::string& name, const at::Tensor& output) {
    const auto found = grids.find(name);
    if (found == grids.end()) return output;
    const auto [scale, zero] = found->second;
    return output.div(scale).round_().clamp_(-zero, Grid::kLastLevel - zero).mul_(scale);
  }});
  return model;
}

std::string export_report(const ExportStatistics& before, const ExportStatistics& after,
                          const OnnxGraph& graph) {
  const auto line = [](const std::string& name, const std::string& first, const std::string& second) {
    return padded(name, 20) + padded(first + ' ', 14) + second + '\n';
  };
  std::string text = line("", "model", "export");
  for (std::size_t i = 0; i < before.size(); ++i)
    text += line(before[i].first, before[i].second, after.at(i).second);
  return text + '\n' + lines_of_ports("input", graph.inputs()) + lines_of_ports("output", graph.outputs());
}

}  // namespace gossamer
