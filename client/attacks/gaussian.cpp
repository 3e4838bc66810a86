// Blanchard, El Mhamdi, Guerraoui, Stainer: "Machine learning with adversaries: Byzantine tolerant gradient
// descent", NeurIPS 2017. Replaces the update by Gaussian noise whose norm is a multiple of the update's.
#include <cmath>

#include "client/attacks/forgery.h"

namespace gossamer {
namespace {

class GaussianAttack final : public Attack {
 public:
  explicit GaussianAttack(double scale) : scale_(scale) {}
  void forge(std::span<float> update, const Estimate&, Rng& rng) const override {
    double squares = 0;
    for (const float value : update) squares += static_cast<double>(value) * static_cast<double>(value);
    const double deviation = scale_ * std::sqrt(squares / static_cast<double>(update.size()));
    for (float& value : update) value = static_cast<float>(deviation * rng.normal());
  }

 private:
  double scale_;
};

}  // namespace

std::unique_ptr<Attack> make_gaussian_attack(const Options& options) {
  return std::make_unique<GaussianAttack>(options.real("attack.gaussian.scale"));
}

}  // namespace gossamer
