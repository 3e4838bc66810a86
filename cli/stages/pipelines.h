#pragma once

#include "cli/federation.h"
#include "pipeline/plan.h"

// The CLI's commands for pipeline parallelism.
namespace gossamer {

class MpiSession;

// Checks the model and its cuts, and sets `initial` to a layout without values. For Federation's constructor.
void outline_pipelines(Federation& federation);

int print_pipeline_plan(const Federation& federation);
void simulate_stages(Federation& federation);
void train_stages(Federation& federation, MpiSession& session);
void serve_stages(Federation& federation);
void run_stage(Federation& federation);

}  // namespace gossamer
