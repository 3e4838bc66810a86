#include "client/trainers/trials/trial_step.h"

#include <c10/util/ScopeExit.h>
#include <torch/types.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "client/trainers/batches/client_batches.h"
#include "core/error.h"
#include "gpu/libtorch/autocast.h"
#include "gpu/libtorch/device.h"
#include "gpu/libtorch/gpu_model.h"
#include "gpu/libtorch/torch_gpu.h"
#include "gpu/libtorch/turn.h"
#include "models/machine_fault.h"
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

void TrialStep::pass(const at::Tensor& features, const at::Tensor& labels, Precision precision) const {
  model_.set_training(true);
  const at::Tensor loss = [&] {
    const Autocast autocast(precision);
    return model_.loss(model_.forward(features), labels);
  }();
  loss.backward();
  static_cast<void>(loss.item<float>());  // waits for a GPU
}

void TrialStep::pass_on_cpu(const at::Tensor& features, const at::Tensor& labels) const {
  FloatBuffer copy(model_.values().begin(), model_.values().end());
  const auto restore = c10::make_scope_exit([this] { model_.return_to_values(); });
  model_.view_into(copy);
  pass(features, labels, Precision::float32);
}

void TrialStep::pass_on_gpu(const at::Tensor& features, const at::Tensor& labels) const {
  const GpuTurn turn(device_, precision_);
  const GpuModel on_gpu(model_.tensors(), *model_.layout(), device_);
  // Stands for the gradient, the optimizer and the algorithm's terms, whose size does not depend on the data.
  const FloatVector others({floats_below_peak(device_), gpu_of(device_)});
  pass(features.to(device_), labels.to(device_), precision_);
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
    device.is_cpu() ? pass_on_cpu(features, labels) : pass_on_gpu(features, labels);
  } catch (const std::exception& error) {
    if (machine_fault_line(error)) throw;
    reason = torch_reason(error);
  }
  model_.reset_local_state();
  return reason;
}

}  // namespace gossamer
