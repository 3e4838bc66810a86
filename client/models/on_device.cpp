#include "client/models/on_device.h"

#include <ATen/Context.h>
#include <ATen/core/grad_mode.h>
#include <c10/core/DeviceGuard.h>
#include <torch/version.h>

#include <mutex>
#include <set>
#include <string>

#include "core/logging.h"

namespace gossamer {
namespace {

// libtorch would print its warnings in every step, such as that of an LSTM whose weights lie apart.
class WarningsOnce final : public c10::WarningHandler {
 public:
#if TORCH_VERSION_MAJOR < 2
  using Guard = c10::Warning::WarningHandlerGuard;
  void process(const c10::SourceLocation&, const std::string& text, bool) override { log(text); }
#else
  using Guard = c10::WarningUtils::WarningHandlerGuard;
  void process(const c10::Warning& warning) override { log(warning.msg()); }
#endif

 private:
  void log(const std::string& text) {
    if (logged_.insert(text).second) log_warning("libtorch: " + text.substr(0, text.find('\n')));
  }

  std::set<std::string> logged_;
};

struct SharedGpu {
  std::recursive_mutex turns;  // a teacher predicts within its student's turn
  WarningsOnce warnings;
};

SharedGpu& shared_gpu() {
  static SharedGpu gpu;
  return gpu;
}

void replace_tensors(const Model& model, const std::vector<at::Tensor>& by) {
  for (std::size_t i = 0; i < by.size(); ++i) {
    const at::Tensor& tensor = model.tensors()[i];
    if (tensor.requires_grad()) tensor.mutable_grad().reset();
    tensor.set_data(by[i]);
  }
}

}  // namespace

class OnDevice::Turn {
 public:
  explicit Turn(at::Device device) : device_(device) {}

 private:
  std::scoped_lock<std::recursive_mutex> lock_{shared_gpu().turns};
  WarningsOnce::Guard warnings_{&shared_gpu().warnings};
  c10::DeviceGuard device_;
};

OnDevice::OnDevice(Model& model, at::Device device)
    : model_(model), turn_(device.is_cpu() ? nullptr : std::make_unique<Turn>(device)) {
  std::vector<at::Tensor> copies;
  for (const at::Tensor& tensor : model.tensors()) {
    host_.push_back(tensor.variable_data());
    copies.push_back(host_.back().to(device, at::kFloat, /*non_blocking=*/false, /*copy=*/true));
  }
  replace_tensors(model_, copies);
}

OnDevice::~OnDevice() { replace_tensors(model_, host_); }

void OnDevice::fetch(std::size_t tensor) const { host_[tensor].copy_(model_.tensors()[tensor].detach()); }

void seed_gpu(at::Device device, std::uint64_t seed) {
  at::Generator generator = at::globalContext().defaultGenerator(device);
  const std::scoped_lock lock(generator.mutex());
  generator.set_current_seed(seed);
}

at::Tensor forward_on(at::Device device, Model& model, const at::Tensor& features) {
  const at::NoGradGuard no_grad;
  if (device.is_cpu()) return model.forward(features);
  const OnDevice there(model, device);
  return model.forward(features.to(device));
}

}  // namespace gossamer
