#pragma once

#include <cstdint>
#include <exception>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "client/models/stages/cuts.h"
#include "client/models/stages/stage.h"
#include "core/types.h"

namespace gossamer {

// Valid until the next call of its source.
struct LabelledInput {
  StageInput input;
  std::span<const std::int64_t> labels;  // as many for each example
};

// The training examples of one pipeline, at its first stage. Labels travel from there to the last stage.
class BatchSource {
 public:
  virtual ~BatchSource() = default;
  // The pipeline's weight in a mean.
  virtual std::int64_t examples() const = 0;
  // Begins a round of work and returns the size of each of its batches. `steps`: so many batches; 0: as
  // configured.
  virtual std::vector<std::int64_t> begin(Round round, std::int64_t steps) = 0;
  // The next examples, all of one batch.
  virtual LabelledInput next(std::int64_t examples) = 0;
};

// The model and the data behind the stages of a process. The optimizer is the pipeline's (client.optimizer).
class StageHost {
 public:
  virtual ~StageHost() = default;
  virtual const ModelOutline& outline() const = 0;
  // With its class weights, if it is the last stage.
  virtual std::unique_ptr<ModelStage> make_stage(ClientId pipeline, BlockRange blocks) = 0;
  virtual std::unique_ptr<BatchSource> make_source(ClientId pipeline) = 0;
  // For people: an exception of a stage or a source that is no Error.
  virtual std::string reason_of(const std::exception& error) const { return error.what(); }
};

}  // namespace gossamer
