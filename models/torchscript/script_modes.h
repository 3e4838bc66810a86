#pragma once

#include <torch/csrc/jit/api/module.h>

#include <optional>
#include <string>
#include <vector>

namespace gossamer {

// Returns the `training` argument of an operator such as dropout; not set unless it is a constant.
std::optional<bool> constant_mode_of(const torch::jit::Node* node);

// Switches the parts of a TorchScript module between training and evaluation. A part that was saved in
// evaluation mode inside a module in training mode stays in it, as a frozen batch norm has to.
class ScriptModes {
 public:
  // Also changes the code of a module that was traced or exported in training mode: its dropout and norms
  // read the mode in place of a constant. Requires that the module has not run yet.
  explicit ScriptModes(const torch::jit::Module& module);

  void set(bool training) const;
  void set_as_saved() const;
  // Returns warnings for the user, each a clause with the module as its subject.
  const std::vector<std::string>& warnings() const noexcept { return warnings_; }

 private:
  struct SubmoduleMode {
    torch::jit::Module module;
    bool saved_training, trains;
  };

  std::vector<SubmoduleMode> parts_;
  std::vector<std::string> warnings_;
};

}  // namespace gossamer
