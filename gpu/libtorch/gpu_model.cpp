#include "gpu/libtorch/gpu_model.h"

#include <ATen/ATen.h>

#include <utility>

#include "gpu/libtorch/torch_gpu.h"

namespace gossamer {
namespace {

FloatVector copy_of_tensors(const std::vector<at::Tensor>& tensors, const PaddedLayout& layout,
                            at::Device device) {
  const TensorSpec& last = layout.tensors()[tensors.size() - 1];
  const at::Tensor padded = pinned_floats(last.offset + last.size);
  for (std::size_t i = 0; i < tensors.size(); ++i) layout.view(padded, i).copy_(tensors[i].detach());
  FloatVector values({last.offset + last.size, gpu_of(device)});
  tensor_of(values.floats()).copy_(padded, /*non_blocking=*/true);
  return values;
}

// A module may keep views of its tensors for longer than the GpuModel lives.
at::Tensor owning_tensor_of(const FloatVector& values) {
  const at::Tensor view = tensor_of(values.floats());
  return at::for_blob(view.data_ptr(), view.sizes())
      .deleter([values](void*) {})
      .options(view.options())
      .target_device(view.device())
      .make_tensor();
}

}  // namespace

GpuModel::GpuModel(std::vector<at::Tensor> tensors, std::shared_ptr<const PaddedLayout> layout,
                   FloatVector values)
    : tensors_(std::move(tensors)), layout_(std::move(layout)), values_(std::move(values)) {
  const at::Tensor flat = owning_tensor_of(values_);
  for (std::size_t i = 0; i < tensors_.size(); ++i) {
    on_host_.push_back(tensors_[i].variable_data());
    on_gpu_.push_back(layout_->view(flat, i));
  }
  replace_memory(on_gpu_);
}

GpuModel::GpuModel(const std::vector<at::Tensor>& tensors, const ParameterLayout& layout, at::Device device)
    : GpuModel(tensors, std::make_shared<PaddedLayout>(layout.tensors()),
               copy_of_tensors(tensors, PaddedLayout(layout.tensors()), device)) {}

GpuModel::~GpuModel() { replace_memory(on_host_); }

void GpuModel::view_into(Floats values) {
  if (values.data() == values_.floats().data()) return replace_memory(on_gpu_);
  const at::Tensor flat = tensor_of(values);
  for (std::size_t i = 0; i < tensors_.size(); ++i) tensors_[i].set_data(layout_->view(flat, i));
}

void GpuModel::collect_strays() {
  for (std::size_t i = 0; i < tensors_.size(); ++i) {
    if (tensors_[i].data_ptr() == on_gpu_[i].data_ptr()) continue;
    on_gpu_[i].copy_(tensors_[i].detach());
    tensors_[i].set_data(on_gpu_[i]);
  }
}

void GpuModel::replace_memory(const std::vector<at::Tensor>& by) {
  for (std::size_t i = 0; i < by.size(); ++i) {
    if (tensors_[i].requires_grad()) tensors_[i].mutable_grad().reset();
    tensors_[i].set_data(by[i]);
  }
}

}  // namespace gossamer
