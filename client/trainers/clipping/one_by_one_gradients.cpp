// Clipped gradients by batches of one example each: for models that cannot trace their layers.
#include <torch/torch.h>

#include <algorithm>
#include <cmath>
#include <cstring>
#include <optional>
#include <utility>

#include "client/trainers/clipping/clipped_gradients.h"
#include "client/trainers/clipping/example_kernels.h"
#include "client/trainers/gradients/gradients.h"
#include "core/vectors.h"
#include "core/buffers.h"
#include "core/error.h"
#include "core/logging.h"
#include "models/torch_reason.h"

namespace gossamer {
namespace {

class OneByOneGradients final : public ClippedGradients {
 public:
  explicit OneByOneGradients(Model& model) : ClippedGradients(model, 1), gradients_(make_gradients(model)) {}
  bool one_by_one() const noexcept override { return true; }

 private:
  ClippedSum compute_part(const at::Tensor& features, const at::Tensor& labels,
                          std::span<const double> bounds, bool add, std::span<float> sum,
                          std::span<double> norms) override {
    const std::span<float> buffers = model_.values().subspan(sum.size());
    buffers_.assign(buffers.begin(), buffers.end());
    model_.reset_local_state();  // a module's attributes must not carry one example into the next
    const std::optional<float> loss = loss_of(features, labels);
    if (!loss) {
      std::ranges::copy(buffers_, buffers.begin());
      std::ranges::fill(norms, NAN);
      if (!add) std::ranges::fill(sum, 0.0F);
      return {0, 1};
    }
    check(buffers);
    const std::vector<TensorSpec>& tensors = model_.layout()->tensors();
    std::ranges::fill(norms, 0.0);
    for (std::size_t i = 0; i < model_.parameters().size(); ++i) {
      double square = 0;
      row_squares(gradients_->of(i).host(), {&square, 1});
      norms[bound_of(tensors[i].offset, bounds.size())] += square;
    }
    factors_.resize(bounds.size());
    bad_.clear();
    make_factors(bounds, norms, factors_, bad_);
    if (!add) std::ranges::fill(sum, 0.0F);
    if (!bad_.empty()) return {0, 1};
    for (std::size_t i = 0; i < model_.parameters().size(); ++i) {
      const std::span<const float> gradient =
          gradients_->of(i).host();  // empty where the loss does not depend on it
      add_scaled(sum.subspan(tensors[i].offset, gradient.size()),
                 factors_[bound_of(tensors[i].offset, bounds.size())], gradient);
    }
    return {*loss, 0};
  }

  // Not set if the model fails on the example. It then adds nothing, since an end of the steps would end
  // their noise too.
  std::optional<float> loss_of(const at::Tensor& features, const at::Tensor& labels) {
    try {
      return static_cast<float>(gradients_->compute(features, labels, 1, false).read());
    } catch (const Error&) {
      throw;
    } catch (const std::exception& error) {
      if (!std::exchange(has_failed_, true))
        log_warning("an example counts as 0, since the model fails on it: " + torch_reason(error));
      return std::nullopt;
    }
  }

  void check(std::span<float> buffers) const {
    if (buffers.empty() || std::memcmp(buffers.data(), buffers_.data(), buffers.size_bytes()) == 0) return;
    std::ranges::copy(buffers_, buffers.begin());
    throw RunError(
        "gradients of single examples: the model's buffers change with the examples that it trains on, which "
        "would leak data past the clipping; take a model without batch norm or other statistics");
  }

  std::unique_ptr<Gradients> gradients_;
  FloatBuffer buffers_;  // as they were before the example
  std::vector<float> factors_;
  std::vector<std::int64_t> bad_;
  bool has_failed_ = false;
};

}  // namespace

std::unique_ptr<ClippedGradients> make_one_by_one_gradients(Model& model) {
  if (model.smallest_batch() > 1)
    throw ConfigError(
        "gradients of single examples: the model cannot train on one, as with batch norm; take one without");
  return std::make_unique<OneByOneGradients>(model);
}

}  // namespace gossamer
