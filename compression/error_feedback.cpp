#include <utility>

#include "compression/methods.h"
#include "compression/one_bit_matrix.h"
#include "core/simd.h"

namespace gossamer {

std::optional<std::size_t> Method::encode_with_residual(std::span<const float> values, std::span<float> state,
                                                        EncodeContext context,
                                                        std::span<std::byte> payload) const {
  const auto residual = state.first(values.size());
  for (std::size_t i = 0; i < values.size(); ++i) residual[i] = values[i] + residual[i];
  const auto length = encode(residual, state.subspan(values.size()), context, payload);
  if (length) add(payload.first(*length), -1, residual);
  return length;
}

namespace {

GOSSAMER_MULTIVERSION void fade(std::span<float> residual, float share) {
  for (float& x : residual) x *= share;
}

class ErrorFeedback final : public Method {
 public:
  ErrorFeedback(std::unique_ptr<Method> inner, float share) : inner_(std::move(inner)), share_(share) {}

  // What is sent is what was left over, too.
  CompressorTraits traits() const noexcept override {
    return {.telescopes = share_ == 1, .fades = share_ < 1};
  }
  bool by_tensor() const noexcept override { return inner_->by_tensor(); }
  std::size_t state_floats(std::size_t floats) const noexcept override {
    return floats + inner_->state_floats(floats);
  }
  bool has_residual() const noexcept override { return true; }
  std::size_t most_bytes(std::size_t floats) const noexcept override { return inner_->most_bytes(floats); }
  bool has_fixed_length() const noexcept override { return inner_->has_fixed_length(); }
  std::size_t scratch_bytes(std::size_t floats) const noexcept override {
    return inner_->scratch_bytes(floats);
  }
  std::optional<std::size_t> encode(std::span<const float> values, std::span<float> state,
                                    EncodeContext context, std::span<std::byte> payload) const override {
    if (share_ < 1) fade(state.first(values.size()), share_);
    return inner_->encode_with_residual(values, state, context, payload);
  }
  std::optional<EncodedVelocity> encode_velocity(std::span<const float> values, const Momentum& momentum,
                                                 std::span<float> state, EncodeContext context,
                                                 std::span<std::byte> payload) const override {
    if (share_ < 1) fade(state.first(values.size()), share_);
    return inner_->encode_velocity_with_residual(values, momentum, state, context, payload);
  }
  bool is_valid(std::span<const std::byte> payload, std::size_t floats) const noexcept override {
    return inner_->is_valid(payload, floats);
  }
  void add(std::span<const std::byte> payload, float weight, std::span<float> sum) const noexcept override {
    inner_->add(payload, weight, sum);
  }

 private:
  std::unique_ptr<Method> inner_;
  const float share_;
};

}  // namespace

std::unique_ptr<Method> make_error_feedback(std::unique_ptr<Method> inner) {
  return std::make_unique<ErrorFeedback>(std::move(inner), 1.0F);
}

std::unique_ptr<Method> make_fading_feedback(std::unique_ptr<Method> inner, float share) {
  return std::make_unique<ErrorFeedback>(std::move(inner), share);
}

}  // namespace gossamer
