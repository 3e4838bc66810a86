#pragma once

#include <c10/core/Device.h>

#include <cstdint>
#include <string>

#include "client/datasets/dataset.h"
#include "client/precision.h"
#include "core/model.h"
#include "core/options.h"

namespace gossamer {

// A forward and backward pass on made-up examples, on run.device. It leaves the model's values alone, and its
// outcome tells nothing about a client's data.
class TrialStep {
 public:
  // `model` outlives it. Throws as device_of().
  TrialStep(const Options& options, Model& model, ExampleShape shape);

  // These throw a fault of the machine, and ConfigError for a module that runs on the CPU but not on the GPU.
  // Other failures pass, since a module may need real examples.
  void try_gpu() const;  // with two examples; decides on train_strictly(); nothing on the CPU
  void try_full_batch() const;

 private:
  bool runs_on_cpu() const;
  void try_with(std::int64_t examples) const;
  // The reason; empty if the pass succeeds.
  std::string failure_on(at::Device device, std::int64_t examples) const;

  Model& model_;
  ExampleShape shape_;
  at::Device device_;
  Precision precision_;
  std::int64_t batch_size_;
};

}  // namespace gossamer
