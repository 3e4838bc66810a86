// Li, Xu, Chen, Giannakis, Ling: "RSA: Byzantine-robust stochastic aggregation methods for distributed
// learning from heterogeneous datasets", AAAI 2019. The honest update times a negative number.
#include "client/attacks/forgery.h"

namespace gossamer {
namespace {

class SignFlip final : public Attack {
 public:
  explicit SignFlip(double scale) : scale_(static_cast<float>(scale)) {}
  void forge(std::span<float> update, const Estimate&, Rng&) const override {
    for (float& value : update) value *= -scale_;
  }

 private:
  float scale_;
};

}  // namespace

std::unique_ptr<Attack> make_sign_flip(const Options& options) {
  return std::make_unique<SignFlip>(options.real("attack.sign_flip.scale"));
}

}  // namespace gossamer
