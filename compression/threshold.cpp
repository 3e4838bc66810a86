// Threshold quantization (Strom: "Scalable distributed DNN training using commodity GPU cloud computing",
// Interspeech 2015): of each value that is at least compression.threshold.tau away from zero that very tau,
// with its sign; what is more, and all that is less, is left to the residual. The payload is their signs
// (sparse_signs.h).
#include <memory>

#include "compression/large_values.h"
#include "compression/methods.h"
#include "compression/sparse_signs.h"

namespace gossamer {
namespace {

class Threshold final : public FusedMethod {
 public:
  explicit Threshold(float tau) : tau_(tau) {}

  CompressorTraits traits() const noexcept override { return {.norm_nonincreasing = true}; }
  bool has_fixed_length() const noexcept override { return false; }
  std::size_t most_bytes(std::size_t floats) const noexcept override { return most_sign_bytes(floats); }
  std::size_t scratch_bytes(std::size_t floats) const noexcept override {
    return alignof(float) + 2 * (floats + kListPadding) * sizeof(float);
  }

  bool is_valid(std::span<const std::byte> payload, std::size_t floats) const noexcept override {
    return is_valid_sparse_signs(payload, floats);
  }
  void add(std::span<const std::byte> payload, float weight, std::span<float> sum) const noexcept override {
    add_sparse_signs(payload, weight * tau_, sum);
  }

 private:
  std::optional<std::size_t> write(std::span<const float> values, float* residual, EncodeContext,
                                   std::span<std::byte> payload) const override {
    const std::size_t n = values.size();
    void* behind = payload.data() + most_bytes(n);
    std::size_t room = payload.size() - most_bytes(n);
    const std::size_t list = n + kListPadding;
    auto* const listed =
        static_cast<float*>(std::align(alignof(float), 2 * list * sizeof(float), behind, room));
    auto* const indices = reinterpret_cast<std::uint32_t*>(listed + list);
    const std::size_t count = list_large_values(values.data(), residual, n, tau_, indices, listed);
    if (count == SIZE_MAX) return std::nullopt;
    return write_sparse_signs({{indices, count}, {listed, count}}, n, tau_, residual, payload.data());
  }

  const float tau_;
};

}  // namespace

std::unique_ptr<Method> make_threshold(const Options& options) {
  return std::make_unique<Threshold>(static_cast<float>(options.real("compression.threshold.tau")));
}

}  // namespace gossamer
