#include "gpu/libtorch/autocast.h"

#include <ATen/ATen.h>
#include <ATen/autocast_mode.h>
#include <ATen/core/dispatch/Dispatcher.h>
#include <torch/csrc/jit/passes/autocast.h>
#include <torch/library.h>
#include <torch/version.h>

#include <span>

namespace gossamer {
namespace {

c10::IValue widened(const c10::IValue& value) {
  if (value.isTensor() && value.toTensor().scalar_type() == at::kBFloat16)
    return value.toTensor().to(at::kFloat);
  if (!value.isTensorList()) return value;
  c10::List<at::Tensor> list;
  for (const at::Tensor& tensor : value.toTensorVector()) list.push_back(widened(tensor).toTensor());
  return list;
}

void call_in_float32(const c10::OperatorHandle& op, torch::jit::Stack* stack) {
  const c10::impl::ExcludeDispatchKeyGuard without_casts(c10::DispatchKey::AutocastCUDA);
  for (c10::IValue& argument : std::span(*stack).last(op.schema().arguments().size()))
    argument = widened(argument);
  op.callBoxed(stack);
}

// PyTorch 2.11 runs cuDNN's recurrent layers in float16 whatever the autocast's type, and without a loss
// scale their small gradients vanish.
torch::Library keep_recurrent_layers_wide() {
  torch::Library library(torch::Library::IMPL, "aten", c10::DispatchKey::AutocastCUDA, __FILE__, __LINE__);
  for (const char* const name : {"lstm.input", "lstm.data", "gru.input", "gru.data", "rnn_tanh.input",
                                 "rnn_tanh.data", "rnn_relu.input", "rnn_relu.data"})
    library.impl(name, torch::CppFunction::makeFromBoxedFunction<call_in_float32>());
  return library;
}

void set_autocast(bool casts) {
  static const torch::Library recurrent_layers = keep_recurrent_layers_wide();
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

}  // namespace

Autocast::Autocast(Precision precision) : casts_(precision == Precision::bfloat16) {
  if (casts_) set_autocast(true);
}

Autocast::~Autocast() {
  if (casts_) set_autocast(false);
}

}  // namespace gossamer
