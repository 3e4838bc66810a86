#pragma once

#include <memory>

#include "cli/federation.h"
#include "engine/stages/pipeline_run.h"

namespace gossamer {

// `features` is contiguous.
StageInput stage_input_of(const at::Tensor& features);

// The batches of one client, in the order and with the augmentation of any other training. `smallest_batch`:
// as Model::smallest_batch(). `options` outlive the result.
std::unique_ptr<BatchSource> make_batch_source(const Options& options, const FederatedData& data,
                                               ClientId client, std::int64_t smallest_batch);

// Stages of the program's own models and data. `federation` outlives the result.
std::unique_ptr<PipelineHost> make_program_stages(Federation& federation);

}  // namespace gossamer
