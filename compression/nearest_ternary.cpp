#include "compression/nearest_ternary.h"

#include <cmath>

#include "compression/methods.h"

namespace gossamer {
namespace {

class NearestTernary final : public Method {
 public:
  explicit NearestTernary(const Options& unclipped) : terngrad_(make_terngrad(unclipped)) {}

  CompressorTraits traits() const noexcept override { return {.norm_nonincreasing = true}; }
  bool by_tensor() const noexcept override { return true; }
  std::size_t most_bytes(std::size_t floats) const noexcept override { return terngrad_->most_bytes(floats); }
  std::size_t scratch_bytes(std::size_t floats) const noexcept override {
    return alignof(float) + floats * sizeof(float);
  }

  std::optional<std::size_t> encode(std::span<const float> values, std::span<float> state,
                                    EncodeContext context, std::span<std::byte> payload) const override {
    constexpr double kThreshold = 0.75;  // times the mean magnitude; the best for normal values
    const std::size_t n = values.size();
    double all = 0, of_large = 0, large = 0;
    for (const float x : values) all += static_cast<double>(std::abs(x));
    if (!std::isfinite(all)) return std::nullopt;
    const auto threshold = static_cast<float>(kThreshold * all / static_cast<double>(n));
    for (const float x : values) {
      const double is_large = std::abs(x) > threshold ? 1 : 0;
      of_large += is_large * static_cast<double>(std::abs(x));
      large += is_large;
    }
    const auto scale = static_cast<float>(large > 0 ? of_large / large : 0);
    void* behind = payload.data() + most_bytes(n);
    std::size_t room = payload.size() - most_bytes(n);
    auto* const rounded = static_cast<float*>(std::align(alignof(float), n * sizeof(float), behind, room));
    for (std::size_t i = 0; i < n; ++i)
      rounded[i] = std::abs(values[i]) > threshold ? std::copysign(scale, values[i]) : 0;
    return terngrad_->encode({rounded, n}, state, context, payload.first(most_bytes(n)));
  }

  bool is_valid(std::span<const std::byte> payload, std::size_t floats) const noexcept override {
    return terngrad_->is_valid(payload, floats);
  }
  void add(std::span<const std::byte> payload, float weight, std::span<float> sum) const noexcept override {
    terngrad_->add(payload, weight, sum);
  }

 private:
  const std::unique_ptr<Method> terngrad_;
};

}  // namespace

bool rounds_to_nearest(const Options& options) {
  const char* const key = "topology.gossip.trains_from";
  return options.text("compression.down") == "terngrad" && !options.changed("compression.terngrad.clip") &&
         options.schema().find(key) != nullptr && options.text(key) == "shared";
}

std::unique_ptr<Method> make_nearest_ternary(Options options) {
  options.set("compression.terngrad.clip", "0");
  return std::make_unique<NearestTernary>(options);
}

}  // namespace gossamer
