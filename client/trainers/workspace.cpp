#include "client/trainers/workspace.h"

#include <ATen/ATen.h>

#include <utility>

#include "core/vectors.h"
#include "gpu/kernels.h"
#include "gpu/libtorch/device.h"
#include "gpu/libtorch/gpu_model.h"
#include "gpu/libtorch/torch_gpu.h"
#include "gpu/libtorch/turn.h"

namespace gossamer {
namespace {

FloatVector upload_padded(const at::Tensor& padded, Gpu* gpu) {
  FloatVector vector({static_cast<std::size_t>(padded.numel()), gpu});
  tensor_of(vector.floats()).copy_(padded, /*non_blocking=*/true);
  return vector;
}

at::Tensor download_padded(ConstFloats floats) {
  return pinned_floats(floats.size()).copy_(tensor_of(floats));
}

}  // namespace

// The turn ends last, so that the next trainer finds the memory free.
struct Workspace::OnGpu {
  std::optional<GpuTurn> turn;
  std::optional<GpuModel> model;
  FloatVector gradient, start;
  std::vector<at::Tensor> gradient_tensors;
  std::vector<FloatVector> placed;
};

Workspace::Workspace(const Options& options, Model& model)
    : model_(model),
      device_(device_of(options)),
      precision_(precision_of(options)),
      gpu_(gpu_of(device_)),
      compresses_on_gpu_(gpu_ != nullptr && has_compression_kernels(options)),
      layout_(gpu_ == nullptr ? nullptr : std::make_shared<PaddedLayout>(model.layout()->tensors())) {}

Workspace::~Workspace() = default;

std::span<const TensorSpec> Workspace::tensors() const noexcept {
  return layout_ ? layout_->tensors() : model_.layout()->tensors();
}

void Workspace::open(std::span<const float> weights, bool waits_for_peers) {
  if (gpu_ == nullptr || waits_for_peers) copy_floats(weights, model_.values());
  if (gpu_ == nullptr) return;
  const at::Tensor padded = layout_->pad(weights);  // while another trainer has its turn
  open_ = std::make_unique<OnGpu>();
  if (!waits_for_peers) open_->turn.emplace(device_, precision_);
  open_->model.emplace(model_.tensors(), layout_, upload_padded(padded, gpu_));
  open_->gradient = FloatVector({layout_->range(0, model_.layout()->parameter_count()).size, gpu_});
  fill_floats(gradient(), 0);
  const at::Tensor flat = tensor_of(gradient());
  for (std::size_t i = 0; i < model_.parameters().size(); ++i)
    open_->gradient_tensors.push_back(layout_->view(flat, i));
  if (!compresses_on_gpu_ || waits_for_peers) return;
  open_->start = FloatVector({weights.size(), gpu_});
  at::Tensor start = tensor_of(open_->start.floats());
  at::cat_out(start, flat_tensors());
}

void Workspace::close() noexcept { open_.reset(); }

void Workspace::close_with_weights() {
  if (!open_) return;
  const at::Tensor padded = download_padded(weights());
  close();
  layout_->unpad(padded, model_.values());
}

bool Workspace::keeps_change() const noexcept { return open_ && !open_->start.empty(); }

FloatVector Workspace::close_with_change() {
  FloatVector change = open_->start;
  at::Tensor values = tensor_of(change.floats());
  at::sub_out(values, at::cat(flat_tensors()), values);
  close();
  return change;
}

std::vector<at::Tensor> Workspace::flat_tensors() const {
  const at::Tensor flat = tensor_of(weights());
  std::vector<at::Tensor> parts(tensors().size());
  for (std::size_t i = 0; i < parts.size(); ++i) parts[i] = layout_->view(flat, i).view(-1);
  return parts;
}

Floats Workspace::weights() const { return open_ ? open_->model->values() : model_.values(); }

Workspace::Staged Workspace::stage(std::span<const float> values) const {
  return {values, gpu_ == nullptr || values.empty() ? at::Tensor() : layout_->pad(values)};
}

ConstFloats Workspace::place(const Staged& staged) {
  if (!staged.padded.defined()) return staged.values;
  return open_->placed.emplace_back(upload_padded(staged.padded, gpu_)).floats();
}

Floats Workspace::place_to_change(std::span<float> values) {
  const ConstFloats placed = place(stage(values));
  return {const_cast<float*>(placed.data()), placed.size(), placed.gpu()};
}

ConstFloats Workspace::place_weights(std::span<const float> weights) {
  if (gpu_ == nullptr) return weights;
  const Floats own = this->weights(), copy = open_->placed.emplace_back(FloatRoom(own.size(), gpu_)).floats();
  copy_floats(own, copy);
  return copy;
}

Floats Workspace::part(Floats vector, std::size_t offset, std::size_t count) const {
  if (vector.gpu() == nullptr) return vector.subspan(offset, count);
  const PaddedLayout::Range range = layout_->range(offset, count);
  return vector.subspan(range.offset, range.size);
}

void Workspace::put(std::span<const float> values, Floats vector, std::size_t offset) const {
  const Floats to = part(vector, offset, values.size());
  if (to.gpu() == nullptr || to.empty()) return copy_floats(values, to);
  tensor_of(to).copy_(layout_->pad(values, offset), /*non_blocking=*/true);
}

void Workspace::fetch(Floats vector, std::span<float> values, std::size_t offset) const {
  const Floats from = part(vector, offset, values.size());
  if (from.gpu() == nullptr || from.empty()) return copy_floats(from, values);
  layout_->unpad(download_padded(from), values, offset);
}

void Workspace::view_into(Floats values) {
  open_ ? open_->model->view_into(values) : model_.view_into(values.host());
}

Floats Workspace::gradient() const { return open_->gradient.floats(); }

const std::vector<at::Tensor>& Workspace::gradient_tensors() const { return open_->gradient_tensors; }

void Workspace::collect_strays() { open_->model->collect_strays(); }

}  // namespace gossamer
