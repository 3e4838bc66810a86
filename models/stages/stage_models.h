#pragma once

#include <memory>
#include <vector>

#include "models/files/model_description.h"
#include "models/stages/cuts.h"
#include "models/stages/gathered_weights.h"
#include "models/stages/stage.h"

// Stages of model.name or model.file. This header needs no libtorch, but its functions do.
namespace gossamer {

class Model;

// Returns the model's blocks, without allocating a built-in model's weights. Throws a one-line ConfigError or
// FileError if the model cannot read the examples or is not a sequence of modules.
ModelOutline outline_model(const Options& options, const ExampleShape& shape);

// Builds these blocks as a stage, and loads model.initial into them.
std::unique_ptr<ModelStage> make_stage(const Options& options, const ExampleShape& shape, BlockRange blocks);
// Wraps any model as a stage, such as the NetworkModel of an early exit.
std::unique_ptr<ModelStage> make_stage(std::unique_ptr<Model> model, StageShape shape);

// Measures CutCosts::block_seconds in this thread's CPU time. Holds one block in memory at a time.
std::vector<double> measure_blocks(const Options& options, const ExampleShape& shape, std::int64_t examples);

// Writes `path` (a model.pt) and model.safetensors, as a run in one process does. Returns the summary's
// model_sha256. Throws RunError.
std::string save_gathered_model(const Options& options, const ExampleShape& shape, GatheredWeights& weights,
                                const std::filesystem::path& path, ModelDescription description);

}  // namespace gossamer
