#pragma once

#include <torch/csrc/jit/api/module.h>

#include <memory>
#include <optional>
#include <string>

#include "client/models/torchscript/script_inputs.h"
#include "client/models/torchscript/script_outputs.h"
#include "core/model.h"

namespace gossamer {

// Some blocks of model.file, as a module that has their code and tensors alone.
struct ScriptPart {
  // All parts get one seed per pass, and must not draw the same numbers from it.
  struct EarlierDraws {
    std::int64_t keys = 0;          // dropout's, in the blocks in front of it
    std::uint64_t seed_offset = 0;  // if their draws cannot be counted
  };

  torch::jit::Module module;
  ScriptInputs inputs;
  std::optional<ScriptOutputs> outputs;  // set for the last part
  EarlierDraws earlier;
  std::string warning;
};

std::unique_ptr<Model> make_script_part(const Options& options, const ExampleShape& shape,
                                        const ScriptPart& part);

}  // namespace gossamer
