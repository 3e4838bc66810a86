// Weighted mean over the cohort that answered: sum of (n_k / m_t) * update_k with m_t the sum of the n_k that
// took part, not of the whole population (the renormalisation that McMahan et al.'s erratum makes).
#include <algorithm>
#include <utility>

#include "server/aggregators/methods.h"

namespace gossamer {
namespace {

class Mean final : public Aggregator {
 public:
  AggregatorTraits traits() const noexcept override { return {.elementwise = true, .linear = true}; }
  void begin(std::size_t size) override {
    sum_.resize(size);
    std::ranges::fill(sum_, 0.0F);
    total_ = 0;
  }

  Result<std::monostate> accumulate(const Compressed& update, double weight,
                                    const Compressor& compressor) override {
    const auto factor = static_cast<float>(weight);
    auto added = compressor.decompress_add(update, factor, sum_);
    if (!added) return added;
    total_ += weight;
    return added;
  }

  void accumulate(std::span<const float> update, double weight) override {
    const auto factor = static_cast<float>(weight);
    for (std::size_t i = 0; i < sum_.size(); ++i) sum_[i] += factor * update[i];
    total_ += weight;
  }

  void finish(std::span<float> pseudo_gradient, std::optional<double> denominator) override {
    std::ranges::copy(take_result(sum_.size(), denominator), pseudo_gradient.begin());
  }

  FloatBuffer take_result(std::size_t, std::optional<double> denominator) override {
    const double divisor = denominator.value_or(total_);
    for (float& value : sum_) value = static_cast<float>(static_cast<double>(value) / divisor);
    return std::exchange(sum_, FloatBuffer());
  }

 private:
  FloatBuffer sum_;
  double total_ = 0;
};

}  // namespace

std::unique_ptr<Aggregator> make_mean(const Options&) { return std::make_unique<Mean>(); }

}  // namespace gossamer
