#pragma once

#include "core/run_folder.h"
#include "engine/rules/combinations.h"
#include "engine/run_setup.h"

namespace gossamer {

// Completes the setup of a server that knows its model only as named tensors, and has no data. Resolves
// `setup.options`, which are as the user gave them, and refuses the settings that only built-in models and
// data honour. The model is `setup.initial`, or if that is null the file model.initial; the run writes it as
// model.safetensors. Set `setup.evaluate` before, if the host can evaluate. Throws ConfigError and FileError.
// `place` is RunsIn::simulation if a user's loop trains all clients in this process.
void set_up_tensor_server(RunSetup& setup, RunsIn place = RunsIn::zmq);

// Notes the layout in the folder, or throws ConfigError if a resumed run had another. Checkpoints and
// journals hold a loop's model as one vector, so other names or roles would swap the tensors' values.
void record_or_check_layout(const Options& options, const RunFolder& folder, const ParameterLayout& layout);

}  // namespace gossamer
