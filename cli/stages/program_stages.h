#pragma once

#include <memory>

#include "cli/federation.h"
#include "engine/stages/pipeline_run.h"

namespace gossamer {

// Returns a view of `features`, which must be contiguous, as a stage's input.
StageInput stage_input_of(const at::Tensor& features);

// Returns one client's batches, with the order and augmentation of any other training. `smallest_batch` is as
// in Model::smallest_batch(). `options` must outlive the result.
std::unique_ptr<BatchSource> make_batch_source(const Options& options, const FederatedData& data,
                                               ClientId client, std::int64_t smallest_batch);

// Returns the pipeline host for built-in models and data. `federation` must outlive the result.
std::unique_ptr<PipelineHost> make_pipeline_host(Federation& federation);

}  // namespace gossamer
