#include "client/trainers/trials/trial_step.h"

#include <torch/types.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "client/device.h"
#include "client/trainers/batches/client_batches.h"
#include "core/error.h"
#include "models/machine_fault.h"
#include "models/on_device.h"
#include "models/torch_reason.h"

namespace gossamer {
namespace {

constexpr std::int64_t kFewestTrialExamples = 2;  // batch norm needs two

std::int64_t largest_micro_batch(const BatchSettings& batches) {
  return std::max(kFewestTrialExamples,
                  batches.size == 0 ? batches.micro_batch : std::min(batches.size, batches.micro_batch));
}

}  // namespace

TrialStep::TrialStep(const Options& options, Model& model, ExampleShape shape)
    : model_(model),
      shape_(std::move(shape)),
      device_(device_of(options)),
      precision_(precision_of(options)),
      batch_size_(largest_micro_batch(BatchSettings(options))) {}

void TrialStep::try_gpu() const {
  if (device_.is_cpu() || !runs_on_cpu()) return;
  set_strict_determinism(true);
  if (failure_on_device(device_, kFewestTrialExamples).empty()) return;
  set_strict_determinism(false);
  try_batch_size(kFewestTrialExamples);
}

void TrialStep::try_full_batch() const {
  if (runs_on_cpu()) try_batch_size(batch_size_);
}

// Returns whether the trial works on the CPU, tried first since unsuitable examples may break a GPU.
bool TrialStep::runs_on_cpu() const { return failure_on_device(at::kCPU, kFewestTrialExamples).empty(); }

void TrialStep::try_batch_size(std::int64_t examples) const {
  if (const std::string reason = failure_on_device(device_, examples); !reason.empty() && !device_.is_cpu())
    throw ConfigError("run.device = " + device_.str() + ": the model fails there, but not on the CPU: " +
                      reason + "; mend the module, or use " +
                      (precision_ == Precision::bfloat16 ? "run.precision = tf32" : "run.device = cpu"));
}

std::string TrialStep::failure_on_device(at::Device device, std::int64_t examples) const {
  std::string reason;
  try {
    at::Tensor features = model_.trial_features(examples);
    if (!features.defined()) {
      std::vector<std::int64_t> extents{examples};
      extents.insert(extents.end(), shape_.features.begin(), shape_.features.end());
      features = at::zeros(extents, shape_.kind == FeatureKind::tokens ? at::kLong : at::kFloat);
    }
    const at::Tensor labels = at::zeros({examples * shape_.labels}, at::kLong);
    const OnDevice there(model_, device, precision_);
    model_.set_training(true);
    const at::Tensor loss = loss_in(device.is_cpu() ? Precision::float32 : precision_, model_,
                                    features.to(device), labels.to(device));
    loss.backward();
    static_cast<void>(loss.item<float>());  // waits for the device
  } catch (const std::exception& error) {
    if (machine_fault_line(error)) throw;
    reason = torch_reason(error);
  }
  model_.reset_local_state();
  return reason;
}

}  // namespace gossamer
