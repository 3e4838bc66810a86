#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "models/stages/stage.h"
#include "pipeline/split/plan.h"

namespace gossamer {

// Returns the layers of the early exit, with initial weights. Requires plan.exit.
std::unique_ptr<ModelStage> make_exit_stage(const Options& options, const SplitPlan& plan);

// An early exit, stored as NAME.exit.safetensors beside a model's file.
struct ExitFile {
  std::string cut;             // the last layer in front of the exit
  std::string weights_sha256;  // identifies the model with which the exit was trained
  double threshold = 0;        // an entropy; 0 until gossamer exits has chosen one
  Parameters tensors;
};

std::filesystem::path exit_file_of(std::filesystem::path model);
// Writes an early exit's file. Throws RunError.
void write_exit_file(const std::filesystem::path& path, const ExitFile& exit);
// Reads an early exit's file; nothing if there is no such file. Throws FileError.
std::optional<ExitFile> read_exit_file(const std::filesystem::path& path);

}  // namespace gossamer
