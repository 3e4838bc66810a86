#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "cli/prediction/saved_model.h"
#include "cli/stages/early_exit.h"
#include "pipeline/split/prediction.h"

// Prediction with a model split between device and edge server: gossamer edge, gossamer exits, and --edge.
namespace gossamer {

// A saved model with its cut layer and its early exit. Each side loads only its own layers.
class CutModel {
 public:
  // The cut is split.cut, or else that of the ExitFile beside the model. Throws ConfigError and FileError.
  CutModel(const CommandLine& line, const SavedModel& saved);

  const Options& options() const noexcept { return options_; }
  const SplitPlan& plan() const noexcept { return plan_; }
  const std::optional<ExitFile>& exit() const noexcept { return exit_; }
  std::uint64_t most_payload_bytes() const { return plan_.most_payload_bytes(SplitPlan::kMostExamples); }

  EdgePredictor edge() const;
  // Returns the device's side. Its edge server is at `address`, or in this process if that is empty.
  DevicePredictor device(const std::string& address) const;

 private:
  std::string file_;
  std::optional<ExitFile> exit_;
  Options options_;
  ModelOutline outline_;
  SplitPlan plan_;
  std::uint64_t identity_;
};

// Like open_saved_model(), but with --edge the model is only the device's side.
SavedModel open_model_or_device(const CommandLine& line, const std::string& file);

// Returns a function that queries the edge server at `address`, and throws RunError after
// client.server_timeout_s of silence. Defined in edge.cpp, which needs ZeroMQ.
DevicePredictor::QueryEdge connect_to_edge(const Options& options, const std::string& address,
                                           std::uint64_t most_payload_bytes);

}  // namespace gossamer
