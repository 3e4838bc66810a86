#include "client/trainers/gradients/loss_value.h"

namespace gossamer {

LossValue::LossValue(const at::Tensor& loss) {
  if (loss.is_cpu()) {
    on_host_ = loss.item<float>();
  } else {
    on_gpu_ = loss.detach();
  }
}

LossValue LossValue::operator*(double factor) const {
  LossValue product = *this;
  product.on_host_ *= factor;
  product.factor_ *= factor;
  return product;
}

LossValue& LossValue::operator+=(const LossValue& other) {
  on_host_ += other.on_host_;
  if (!other.on_gpu_.defined()) return *this;
  if (!on_gpu_.defined()) on_gpu_ = other.on_gpu_.new_zeros({}, at::kDouble);
  on_gpu_ = (factor_ == 1 ? on_gpu_ : on_gpu_.mul(factor_)).add(other.on_gpu_, other.factor_);
  factor_ = 1;
  return *this;
}

double LossValue::read() const {
  return on_gpu_.defined() ? on_host_ + factor_ * on_gpu_.item<double>() : on_host_;
}

}  // namespace gossamer
