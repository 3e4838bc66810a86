#include "models/on_device.h"

#include <ATen/ATen.h>
#include <ATen/autocast_mode.h>
#include <ATen/core/grad_mode.h>
#include <c10/core/DeviceGuard.h>
#include <torch/csrc/jit/passes/autocast.h>
#include <torch/version.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "core/logging.h"

namespace gossamer {
namespace {

// Logs each libtorch warning once, instead of in every step, such as that of an LSTM with scattered weights.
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

struct ProcessGpuState {
  std::recursive_mutex turns;  // recursive, since a teacher predicts within its student's turn
  WarningsOnce warnings;
  bool allows_tf32 = false;
  std::atomic<bool> trains_strictly = false;
};

ProcessGpuState& process_gpu_state() {
  static ProcessGpuState gpu;
  return gpu;
}

void replace_tensors(const Model& model, const std::vector<at::Tensor>& by) {
  for (std::size_t i = 0; i < by.size(); ++i) {
    const at::Tensor& tensor = model.tensors()[i];
    if (tensor.requires_grad()) tensor.mutable_grad().reset();
    tensor.set_data(by[i]);
  }
}

// Sets the process-wide TF32 flag, and returns its old value. Call it only in the thread's turn at the GPU.
bool allow_tf32(bool allows) {
  at::globalContext().setAllowTF32CuDNN(allows);
  at::globalContext().setAllowTF32CuBLAS(allows);
  return std::exchange(process_gpu_state().allows_tf32, allows);
}

// Sets the process-wide strict deterministic mode during the thread's turn, and returns its old value.
bool use_strict_mode(bool is_strict) {
  const bool was_strict = !at::globalContext().deterministicAlgorithmsWarnOnly();
  at::globalContext().setDeterministicAlgorithms(true, /*warn_only=*/!is_strict);
  return was_strict;
}

void set_autocast(bool casts) {
  // Turns off TorchScript's own autocast pass, which would replace the operators' casts but misses optional
  // tensors and lists.
  if (torch::jit::autocastEnabled()) torch::jit::setAutocastMode(false);
#if TORCH_VERSION_MAJOR * 100 + TORCH_VERSION_MINOR < 204
  at::autocast::set_autocast_gpu_dtype(at::kBFloat16);
  at::autocast::set_enabled(casts);
#else
  at::autocast::set_autocast_dtype(at::kCUDA, at::kBFloat16);
  at::autocast::set_autocast_enabled(at::kCUDA, casts);
#endif
  at::autocast::clear_cache();  // drops the cached casts of weights
}

// Allocates pinned host memory, which libtorch keeps for the next call once its copy has finished.
at::Tensor allocate_pinned_floats(std::int64_t count, at::Device device) {
  return at::empty({count}, at::dtype(at::kFloat).pinned_memory(!device.is_cpu()));
}

std::int64_t aligned_float_count(const at::Tensor& tensor) { return (tensor.numel() + 63) / 64 * 64; }

// Moves the tensors to the host in one transfer. At least one must be defined.
void move_to_host(std::vector<at::Tensor>& tensors) {
  std::vector<at::Tensor> parts;
  for (const at::Tensor& tensor : tensors) {
    if (tensor.defined()) parts.push_back(tensor.detach().reshape(-1));
  }
  const at::Tensor flat = at::cat(parts),
                   host = allocate_pinned_floats(flat.numel(), flat.device()).copy_(flat);
  std::int64_t begin = 0;
  for (at::Tensor& tensor : tensors) {
    if (!tensor.defined()) continue;
    tensor = host.narrow(0, begin, tensor.numel()).view(tensor.sizes());
    begin += tensor.numel();
  }
}

bool is_buffer_of(const Model& model, std::size_t tensor) {
  return model.layout()->tensors()[tensor].role == TensorRole::buffer;
}

}  // namespace

class OnDevice::Turn {
 public:
  Turn(at::Device device, std::optional<Precision> training)
      : device_(device),
        allowed_tf32_(allow_tf32(training.value_or(Precision::float32) != Precision::float32)),
        was_strict_(use_strict_mode(training && process_gpu_state().trains_strictly)) {}
  ~Turn() {
    allow_tf32(allowed_tf32_);
    use_strict_mode(was_strict_);
  }

 private:
  std::scoped_lock<std::recursive_mutex> lock_{process_gpu_state().turns};
  WarningsOnce::Guard warnings_{&process_gpu_state().warnings};
  c10::DeviceGuard device_;
  bool allowed_tf32_, was_strict_;
};

void set_strict_determinism(bool is_strict) { process_gpu_state().trains_strictly = is_strict; }

OnDevice::OnDevice(Model& model, at::Device device, std::optional<Precision> training)
    : model_(model), turn_(device.is_cpu() ? nullptr : std::make_unique<Turn>(device, training)) {
  std::vector<std::int64_t> begins{0};
  std::int64_t weights = 0;
  for (std::size_t i = 0; i < model.tensors().size(); ++i) {
    host_.push_back(model.tensors()[i].variable_data());
    begins.push_back(begins.back() + aligned_float_count(host_[i]));
    if (!is_buffer_of(model, i)) weights = begins.back();
  }
  at::Tensor flat = allocate_pinned_floats(begins.back(), device);
  const auto part = [&](std::size_t i) {
    return flat.narrow(0, begins[i], host_[i].numel()).view(host_[i].sizes());
  };
  for (std::size_t i = 0; i < host_.size(); ++i) {
    part(i).copy_(host_[i]);
    flat.slice(0, begins[i] + host_[i].numel(), begins[i + 1]).zero_();
  }
  flat = flat.to(device, /*non_blocking=*/true);
  weights_ = flat.narrow(0, 0, weights);
  std::vector<at::Tensor> copies(host_.size());
  for (std::size_t i = 0; i < copies.size(); ++i) copies[i] = part(i);
  replace_tensors(model_, copies);
}

OnDevice::~OnDevice() { replace_tensors(model_, host_); }

std::vector<at::Tensor> OnDevice::copy_to_host(std::vector<at::Tensor> tensors,
                                               const at::Tensor& before) const {
  const std::size_t asked = tensors.size();
  for (std::size_t i = 0; i < host_.size(); ++i)
    tensors.push_back(is_buffer_of(model_, i) ? model_.tensors()[i] : at::Tensor());
  tensors.push_back(weights_.ne(before).any().to(at::kFloat));
  move_to_host(tensors);
  std::vector<at::Tensor> own(tensors.begin() + static_cast<std::ptrdiff_t>(asked), tensors.end());
  // Copies all tensors if the weights have changed, or if a module in C++ has replaced a tensor's memory.
  const auto has_moved = [&](const at::Tensor& tensor) { return !tensor.is_alias_of(weights_); };
  if (tensors.back().item<float>() != 0 || std::ranges::any_of(model_.tensors(), has_moved)) {
    own = model_.tensors();
    move_to_host(own);
  }
  for (std::size_t i = 0; i < host_.size(); ++i) {
    if (own[i].defined()) host_[i].copy_(own[i]);
  }
  tensors.resize(asked);
  return tensors;
}

Autocast::Autocast(Precision precision) : casts_(precision == Precision::bfloat16) {
  if (casts_) set_autocast(true);
}

Autocast::~Autocast() {
  if (casts_) set_autocast(false);
}

at::Tensor loss_in(Precision precision, Model& model, const at::Tensor& features, const at::Tensor& labels) {
  const Autocast autocast(precision);
  return model.loss(model.forward(features), labels);
}

void seed_gpu(at::Device device, std::uint64_t seed) {
  at::Generator generator = at::globalContext().defaultGenerator(device);
  const std::scoped_lock lock(generator.mutex());
  generator.set_current_seed(seed);
}

at::Tensor forward_on_device(at::Device device, Model& model, const at::Tensor& features) {
  const at::NoGradGuard no_grad;
  if (device.is_cpu()) return model.forward(features);
  const OnDevice there(model, device);
  return model.forward(features.to(device));
}

}  // namespace gossamer
