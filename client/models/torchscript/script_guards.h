#pragma once

#include <torch/csrc/jit/api/module.h>

#include <functional>
#include <string>
#include <vector>

#include "client/models/exported/exported_guards.h"

namespace gossamer {

// Keeps the batches of an exported module within its guards. Any other module has none.
class ScriptGuards {
 public:
  using Pass = std::function<at::Tensor(const at::Tensor& features)>;

  ScriptGuards() = default;
  // `arguments` are those of forward() for any batch. `path` is for messages.
  ScriptGuards(const torch::jit::Module& module, const std::vector<c10::IValue>& arguments, std::string path);

  // Returns the rows of `pass`. An evaluation that the guards exclude is made in parts, and training throws
  // ConfigError.
  at::Tensor run(bool training, const at::Tensor& features, const Pass& pass);
  // A clause with the module as its subject, or nothing.
  const std::string& warning() const noexcept { return warning_; }

 private:
  const std::string* broken_by(bool training, std::int64_t examples);
  std::int64_t nearest_batch(bool training, std::int64_t examples);

  std::vector<std::string> of_training_, of_evaluation_;
  exported::InputSizes sizes_;
  std::string path_, warning_;
};

}  // namespace gossamer
