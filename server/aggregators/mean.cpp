// Weighted mean over the cohort that answered: sum of (n_k / m_t) * update_k with m_t the sum of the n_k that
// took part, not of the whole population (the renormalisation that McMahan et al.'s erratum makes).
#include <algorithm>
#include <utility>

#include "core/simd.h"
#include "server/aggregators/methods.h"

namespace gossamer {
namespace {

// `is_first`: the sum is zero, whatever its memory holds.
GOSSAMER_MULTIVERSION
void add_weighted(const float* values, float weight, bool is_first, float* __restrict sum, std::size_t size) {
  for (std::size_t i = 0; i < size; ++i) sum[i] = (is_first ? 0.0F : sum[i]) + weight * values[i];
}

// A quotient of two floats has the same bits in either precision.
GOSSAMER_MULTIVERSION
void divide_sum(float* sum, std::size_t size, double divisor) {
  if (const auto single = static_cast<float>(divisor); static_cast<double>(single) == divisor) {
    for (std::size_t i = 0; i < size; ++i) sum[i] /= single;
  } else {
    for (std::size_t i = 0; i < size; ++i) sum[i] = static_cast<float>(static_cast<double>(sum[i]) / divisor);
  }
}

class Mean final : public Aggregator {
 public:
  AggregatorTraits traits() const noexcept override { return {.elementwise = true, .linear = true}; }
  void begin(std::size_t size) override {
    sum_.resize(size);
    is_empty_ = true;
    total_ = 0;
  }

  Result<std::monostate> accumulate(const Compressed& update, double weight,
                                    const Compressor& compressor) override {
    const auto factor = static_cast<float>(weight);
    if (std::exchange(is_empty_, false)) std::ranges::fill(sum_, 0.0F);
    auto added = compressor.decompress_add(update, factor, sum_);
    if (!added) return added;
    total_ += weight;
    return added;
  }

  void accumulate(std::span<const float> update, double weight) override {
    add_weighted(update.data(), static_cast<float>(weight), is_empty_, sum_.data(), sum_.size());
    is_empty_ = false;
    total_ += weight;
  }

  void accumulate_ranges(const UpdateRanges& update, double weight) override {
    update.for_each([&](std::size_t first, std::span<const float> range) {
      add_weighted(range.data(), static_cast<float>(weight), is_empty_, &sum_[first], range.size());
    });
    is_empty_ = false;
    total_ += weight;
  }

  void finish(std::span<float> pseudo_gradient, std::optional<double> denominator) override {
    std::ranges::copy(take_result(sum_.size(), denominator), pseudo_gradient.begin());
  }

  FloatBuffer take_result(std::size_t, std::optional<double> denominator) override {
    divide_sum(sum_.data(), sum_.size(), denominator.value_or(total_));
    return std::exchange(sum_, FloatBuffer());
  }

 private:
  FloatBuffer sum_;
  bool is_empty_ = true;
  double total_ = 0;
};

}  // namespace

std::unique_ptr<Aggregator> make_mean(const Options&) { return std::make_unique<Mean>(); }

}  // namespace gossamer
