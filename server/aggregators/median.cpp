// Yin, Chen, Ramchandran, Bartlett: "Byzantine-robust distributed learning: towards optimal statistical
// rates", ICML 2018. Each float of the result is the median of that float in the updates; of an even number
// of them, the mean of the two in the middle.
#include "server/aggregators/methods.h"
#include "server/aggregators/sorted_values.h"

namespace gossamer {
namespace {

class Median final : public WholeRounds {
 public:
  AggregatorTraits traits() const noexcept override { return {.elementwise = true, .whole_rounds = true}; }

 private:
  void combine(RoundUpdates updates, std::span<float> result) override {
    median_of_each_float(updates, result);
  }
};

}  // namespace

std::unique_ptr<Aggregator> make_median(const Options&) { return std::make_unique<Median>(); }

}  // namespace gossamer
