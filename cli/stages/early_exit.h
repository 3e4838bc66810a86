#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "client/models/stages/stage.h"
#include "pipeline/split/plan.h"

namespace gossamer {

// With its first values. Requires plan.exit.
std::unique_ptr<ModelStage> make_exit_stage(const Options& options, const SplitPlan& plan);

// NAME.exit.safetensors beside a model's file.
struct ExitFile {
  std::string cut;             // the last layer in front of the exit
  std::string weights_sha256;  // names the model with which it was trained
  double threshold = 0;        // an entropy; 0 until gossamer exits has chosen one
  Parameters tensors;
};

std::filesystem::path exit_file_of(std::filesystem::path model);
// Throws RunError.
void write_exit_file(const std::filesystem::path& path, const ExitFile& exit);
// Not set if there is no such file. Throws FileError.
std::optional<ExitFile> read_exit_file(const std::filesystem::path& path);

}  // namespace gossamer
