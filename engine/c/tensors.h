#pragma once

#include <span>
#include <stdexcept>
#include <string>
#include <vector>

#include "core/layout.h"
#include "engine/c/gossamer.h"

// The edge between a loop's named tensors and the engine's flat floats. All of it throws CallError.
namespace gossamer {

// A fault of the caller of gossamer.h, after which the handle is as before.
class CallError : public std::runtime_error {
 public:
  CallError(gossamer_status status, const std::string& what) : std::runtime_error(what), status_(status) {}
  gossamer_status status() const noexcept { return status_; }

 private:
  gossamer_status status_;
};

using LoopTensors = std::span<const gossamer_tensor>;
using RunTensors = std::span<const TensorSpec>;

// Without data. Names and shapes point into `run`.
std::vector<gossamer_tensor> views_of(RunTensors run);

// A server's model: the loop's tensors in the order of their roles.
Parameters declared_model(LoopTensors loop);
// A client's layout: the run's tensors, all of which the loop has, with the loop's frozen values.
ParameterLayout declared_layout(RunTensors run, LoopTensors loop);

// Writes all tensors but the frozen ones, or none.
void load_model(RunTensors run, std::span<const float> model, LoopTensors loop);
// The loop's tensors minus those that load_model() has written; 0 for frozen ones.
FloatBuffer difference_to(RunTensors run, std::span<const float> model, LoopTensors loop);

}  // namespace gossamer
