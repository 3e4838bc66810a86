#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/prediction/test_sets.h"
#include "models/export/integer_network.h"
#include "models/export/onnx_graph.h"

namespace gossamer {

// One column of the table that gossamer export prints, as pairs of name and value.
using ExportStatistics = std::vector<std::pair<std::string, std::string>>;

ExportStatistics export_statistics(const TrainedNetwork& trained, std::uintmax_t bytes);
// Adds the model's metrics on all these sets together to `figures`, if the sets have examples.
void add_test_metrics(Model& model, const TestSets& tests, ExportStatistics& figures);

// Returns a model that computes as the exported graph does, with the loss and the targets of `saved`.
std::unique_ptr<Model> model_as_exported(const Options& given, const SavedModel& saved,
                                         const TrainedNetwork& trained, const IntegerNetwork& integers);

// Returns the printed report: the two columns side by side, and the graph's inputs and outputs.
std::string export_report(const ExportStatistics& before, const ExportStatistics& after,
                          const OnnxGraph& graph);

}  // namespace gossamer
