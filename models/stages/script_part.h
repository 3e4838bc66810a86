#pragma once

#include <torch/csrc/jit/api/module.h>

#include <memory>
#include <optional>
#include <string>

#include "models/model.h"
#include "models/torchscript/script_inputs.h"
#include "models/torchscript/script_outputs.h"

namespace gossamer {

// Some blocks of model.file, as a module that has only their code and tensors.
struct ScriptPart {
  // Keeps this part's random numbers apart from those of earlier parts, which get the same seed per pass.
  struct EarlierDraws {
    std::int64_t keys = 0;          // number of dropout masks that the earlier blocks draw
    std::uint64_t seed_offset = 0;  // added to the seed if the earlier draws cannot be counted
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
