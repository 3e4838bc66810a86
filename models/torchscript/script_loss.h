#pragma once

#include <torch/csrc/jit/api/module.h>

#include <string>

#include "models/torchscript/script_graph.h"

namespace gossamer {

// model.loss = module: the method loss(output, target) of a module.
class ScriptLoss {
 public:
  // `effects` are the side effects of forward(). Throws ConfigError if the module has no loss(), and
  // FileError if loss() has side effects or reads those of forward().
  ScriptLoss(const torch::jit::Module& module, const ScriptEffects& effects, const std::string& path);

  // Returns the loss of `output`, forward()'s whole result. Throws std::runtime_error unless it is one float.
  at::Tensor operator()(const c10::IValue& output, const at::Tensor& target);

 private:
  torch::jit::Method method_;
  std::unique_ptr<torch::jit::Function> on_cpu_, on_gpu_;
};

}  // namespace gossamer
