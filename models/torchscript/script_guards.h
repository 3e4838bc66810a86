#pragma once

#include <torch/csrc/jit/api/module.h>

#include <functional>
#include <string>
#include <vector>

#include "models/exported/exported_guards.h"

namespace gossamer {

// Keeps batch sizes within the guards of a torch.export module. Other modules have no guards.
class ScriptGuards {
 public:
  using Pass = std::function<at::Tensor(const at::Tensor& features)>;

  ScriptGuards() = default;
  // `arguments` are sample arguments of forward(), of any batch size. `path` is for messages.
  ScriptGuards(const torch::jit::Module& module, const std::vector<c10::IValue>& arguments, std::string path);

  // Runs `pass` and returns its rows. If the guards exclude the batch size, an evaluation is split into
  // smaller batches, and training throws ConfigError.
  at::Tensor run(bool training, const at::Tensor& features, const Pass& pass);
  // Returns a warning about the guards, as a clause with the module as its subject; may be empty.
  const std::string& warning() const noexcept { return warning_; }

 private:
  const std::string* failed_guard(bool training, std::int64_t examples);
  std::int64_t nearest_allowed_batch_size(bool training, std::int64_t examples);

  std::vector<std::string> of_training_, of_evaluation_;
  exported::InputSizes sizes_;
  std::string path_, warning_;
};

}  // namespace gossamer
