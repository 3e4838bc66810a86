#pragma once

#include <cstdint>
#include <exception>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/types.h"
#include "models/stages/cuts.h"
#include "models/stages/stage.h"

namespace gossamer {

// Examples with their labels. They are valid until the next call of their BatchSource.
struct LabelledInput {
  StageInput input;
  std::span<const std::int64_t> labels;  // the same number for each example
};

// The training examples of one pipeline, at its first stage. Labels travel from there to the last stage.
class BatchSource {
 public:
  virtual ~BatchSource() = default;
  // Returns the number of training examples, which is the pipeline's weight in a mean.
  virtual std::int64_t examples() const = 0;
  // Begins a round, and returns the size of each of its batches. `steps` is their number, or 0 for the
  // configured one.
  virtual std::vector<std::int64_t> begin(Round round, std::int64_t steps) = 0;
  // Returns the next examples, which must all belong to one batch.
  virtual LabelledInput next(std::int64_t examples) = 0;
};

// The model and the data behind the stages of a process. The optimizer is the pipeline's (client.optimizer).
class StageHost {
 public:
  virtual ~StageHost() = default;
  virtual const ModelOutline& outline() const = 0;
  // Makes a stage of these blocks. The last stage also gets the pipeline's class weights.
  virtual std::unique_ptr<ModelStage> make_stage(ClientId pipeline, BlockRange blocks) = 0;
  virtual std::unique_ptr<BatchSource> make_source(ClientId pipeline) = 0;
  // Returns a readable message for an exception of a stage or source that is not a gossamer::Error.
  virtual std::string reason_of(const std::exception& error) const { return error.what(); }
};

}  // namespace gossamer
