#include "models/model.h"

#include <ATen/core/grad_mode.h>
#include <ATen/ops/from_blob.h>

#include <algorithm>
#include <cstring>

#include "core/error.h"

namespace gossamer {

void Model::adopt(const NamedTensors& parameters, const NamedTensors& buffers, const NamedTensors& frozen) {
  std::vector<TensorSpec> specs;
  FloatBuffer constants;
  const auto add = [&](const NamedTensors& tensors, TensorRole role) {
    for (const auto& [name, tensor] : tensors) {
      specs.push_back({name, tensor.sizes().vec(), 0, 0, role});
      tensors_.push_back(tensor);
      if (role != TensorRole::frozen) continue;
      const at::Tensor values = tensor.detach().contiguous();
      constants.insert(constants.end(), values.data_ptr<float>(), values.data_ptr<float>() + values.numel());
    }
  };
  add(parameters, TensorRole::parameter);
  add(frozen, TensorRole::frozen);
  add(buffers, TensorRole::buffer);
  layout_ = std::make_shared<const ParameterLayout>(std::move(specs), std::move(constants));
  values_.resize(layout_->size());

  const at::NoGradGuard no_grad;
  for (std::size_t i = 0; i < tensors_.size(); ++i) {
    const TensorSpec& spec = layout_->tensors()[i];
    const at::Tensor original = tensors_[i].detach().contiguous();
    if (spec.size > 0)
      std::memcpy(values_.data() + spec.offset, original.data_ptr<float>(), spec.size * sizeof(float));
    if (spec.role == TensorRole::parameter) parameters_.push_back(tensors_[i]);
  }
  return_to_values();
}

void Model::add_companions(std::vector<TensorSpec> companions) {
  std::vector<TensorSpec> tensors = layout_->tensors();
  tensors.insert(tensors.end(), companions.begin(), companions.end());
  layout_ = std::make_shared<const ParameterLayout>(
      std::move(tensors), FloatBuffer(layout_->frozen().begin(), layout_->frozen().end()));
  values_.resize(layout_->size(), 0.0F);
  return_to_values();
}

void Model::set_personal(const std::vector<std::string>& prefixes) {
  std::vector<TensorSpec> tensors = layout_->tensors();
  for (const std::string& prefix : prefixes) {
    std::string names;
    bool found = false;
    for (TensorSpec& tensor : tensors) {
      names += (names.empty() ? "" : ", ") + tensor.name;
      if (tensor.role == TensorRole::frozen || ('.' + tensor.name).find('.' + prefix) == std::string::npos) continue;
      found = tensor.personal = true;
    }
    if (!found) throw ConfigError("model.personal: no tensor's name, nor a part of it, begins with '" + prefix + "'; there are " +
                        names);
  }
  if (std::ranges::none_of(tensors, &TensorSpec::travels))
    throw ConfigError("model.personal: nothing is left that the clients could share");
  layout_ = std::make_shared<const ParameterLayout>(
      std::move(tensors), FloatBuffer(layout_->frozen().begin(), layout_->frozen().end()));
}

void Model::return_to_values() {
  for (const at::Tensor& tensor : tensors_) {
    if (tensor.requires_grad()) tensor.mutable_grad().reset();
  }
  view_into(values_);
}

void Model::view_into(std::span<float> values) {
  const at::NoGradGuard no_grad;
  for (std::size_t i = 0; i < tensors_.size(); ++i) {
    const TensorSpec& spec = layout_->tensors()[i];
    tensors_[i].set_data(at::from_blob(values.data() + spec.offset, spec.shape, at::kFloat));
  }
}

void Model::show(std::span<const float> values) {
  view_into({const_cast<float*>(values.data()), values.size()});
  const at::NoGradGuard no_grad;
  for (std::size_t i = 0; i < tensors_.size(); ++i) {
    if (layout_->tensors()[i].role == TensorRole::buffer) tensors_[i].set_data(tensors_[i].detach().clone());
  }
}

void Model::drop_values() { values_ = FloatBuffer(); }

}  // namespace gossamer
