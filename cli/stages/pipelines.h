#pragma once

#include "cli/federation.h"
#include "pipeline/plan.h"

// The commands, if the model is cut into stages.
namespace gossamer {

class MpiSession;

// For Federation's constructor: checks the model and its cuts, and gives `initial` the layout alone.
void outline_pipelines(Federation& federation);

int print_pipeline_plan(const Federation& federation);
void simulate_stages(Federation& federation);
void train_stages(Federation& federation, MpiSession& session);
void serve_stages(Federation& federation);
void run_stage(Federation& federation);

}  // namespace gossamer
