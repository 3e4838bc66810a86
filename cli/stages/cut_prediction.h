#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "cli/prediction/saved_model.h"
#include "cli/stages/early_exit.h"
#include "pipeline/split/prediction.h"

// Prediction across a cut: gossamer edge, gossamer exits, and --edge of predict and evaluate.
namespace gossamer {

// A saved model with its cut and its exit. Each side loads only its own layers.
class CutModel {
 public:
  // The cut is split.cut, or else that of the exit beside the file. Throws ConfigError and FileError.
  CutModel(const CommandLine& line, const SavedModel& saved);

  const Options& options() const noexcept { return options_; }
  const SplitPlan& plan() const noexcept { return plan_; }
  const std::optional<ExitFile>& exit() const noexcept { return exit_; }
  std::uint64_t most_payload_bytes() const { return plan_.most_payload_bytes(SplitPlan::kMostExamples); }

  EdgePredictor edge() const;
  // Its edge listens at `address`, or is in this process if that is empty.
  DevicePredictor device(const std::string& address) const;

 private:
  std::string file_;
  std::optional<ExitFile> exit_;
  Options options_;
  ModelOutline outline_;
  SplitPlan plan_;
  std::uint64_t identity_;
};

// open_saved_model(); with --edge its model is a device's side.
SavedModel open_model_or_device(const CommandLine& line, const std::string& file);

// In edge.cpp, which needs ZeroMQ. Throws RunError if the edge is silent for client.server_timeout_s.
DevicePredictor::Ask connect_to_edge(const Options& options, const std::string& address,
                                     std::uint64_t most_payload_bytes);

}  // namespace gossamer
