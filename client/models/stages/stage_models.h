#pragma once

#include <memory>
#include <vector>

#include "client/models/files/model_description.h"
#include "client/models/stages/cuts.h"
#include "client/models/stages/gathered_weights.h"
#include "client/models/stages/stage.h"

// Stages of model.name or model.file. This header needs no libtorch, but its functions do.
namespace gossamer {

class Model;

// Allocates no weights of a built-in model. Throws ConfigError or FileError, in one line, for a model that
// cannot read the examples or is no sequence of modules.
ModelOutline outline_model(const Options& options, const ExampleShape& shape);

// These blocks as a stage. Reads model.initial.
std::unique_ptr<ModelStage> make_stage(const Options& options, const ExampleShape& shape, BlockRange blocks);
// A stage over any model, such as the NetworkModel of an early exit.
std::unique_ptr<ModelStage> make_stage(std::unique_ptr<Model> model, StageShape shape);

// CutCosts::block_seconds in this thread's processor time. Holds one block at a time.
std::vector<double> measure_blocks(const Options& options, const ExampleShape& shape, std::int64_t examples);

// Writes `path`, a model.pt, and model.safetensors as one process does. Returns the summary's model_sha256.
// Throws RunError.
std::string save_gathered_model(const Options& options, const ExampleShape& shape, GatheredWeights& weights,
                                const std::filesystem::path& path, ModelDescription description);

}  // namespace gossamer
